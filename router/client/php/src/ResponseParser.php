<?php

declare(strict_types=1);

namespace Stockade;

/**
 * Parses one HTTP/1.1 response as its bytes arrive. Its methods throw a TransportError if the response is malformed.
 *
 * @internal
 */
final class ResponseParser
{
    /** The size limit of the header section, and of a line in a chunked body. */
    private const MAX_HEADER_BYTES = 300 * 1024;

    /** Matches the lines of the headers that the parser and the client use. */
    private const USED_HEADERS
        = '/^(connection|content-length|transfer-encoding|request-id|retry-after|x-preferred-node):(.*)/im';

    /** The status is 0 until the header section is complete. */
    public int $status = 0;
    /** @var array<string, string> The used headers, with their names in lower case. */
    public array $headers = [];
    public string $body = '';
    public bool $isComplete = false;

    /** The bytes that have arrived and are not parsed yet. */
    private string $buffer = '';
    private bool $keepAlive = false;
    private bool $isChunked = false;
    private bool $inTrailer = false;
    /** The length of a body that is not chunked. It is null if the body ends with the connection. */
    private ?int $length = null;

    public function feed(string $bytes): void
    {
        $this->buffer .= $bytes;
        while ($this->status < 200) { // Interim responses, such as 100 Continue, are skipped.
            if (!$this->parseHeaderSection()) {
                return;
            }
        }
        if ($this->isChunked) {
            $this->parseChunks();
        } elseif ($this->length !== null && \strlen($this->buffer) >= $this->length) {
            $this->body = \substr($this->buffer, 0, $this->length);
            $this->buffer = \substr($this->buffer, $this->length);
            $this->isComplete = true;
        }
    }

    /** Handles the end of the connection. */
    public function finish(): void
    {
        if ($this->status < 200 || $this->isChunked || $this->length !== null) {
            throw new TransportError('the connection was closed before the response was complete');
        }
        $this->body = $this->buffer;
        $this->keepAlive = false;
        $this->isComplete = true;
    }

    /** Reports whether the connection can carry another request. */
    public function allowsReuse(): bool
    {
        return $this->isComplete && $this->keepAlive && $this->buffer === '';
    }

    /** Returns false if the header section is incomplete. */
    private function parseHeaderSection(): bool
    {
        $parts = \preg_split('/\n\r?\n/', $this->buffer, 2);
        self::limitSize(\strlen($parts[0]));
        if (\count($parts) < 2) {
            return false;
        }
        $this->buffer = $parts[1];
        if (!\preg_match('~^HTTP/1\.([01]) ([1-9]\d\d)\b~', $parts[0], $statusLine)) {
            throw new TransportError('the response is not HTTP/1.1');
        }
        $headers = [];
        \preg_match_all(self::USED_HEADERS, $parts[0], $lines, \PREG_SET_ORDER);
        foreach ($lines as [, $name, $value]) {
            $name = \strtolower($name);
            $value = \trim($value);
            $headers[$name] = isset($headers[$name]) ? "$headers[$name], $value" : $value;
        }
        $this->status = (int) $statusLine[2];
        $this->headers = $headers;
        $this->keepAlive = $statusLine[1] === '1' && \stripos($headers['connection'] ?? '', 'close') === false;
        $this->isChunked = false;
        $this->length = null;
        if ($this->status < 200 || $this->status === 204 || $this->status === 304) {
            $this->length = 0;
        } elseif (isset($headers['transfer-encoding'])) {
            $this->isChunked = \stripos($headers['transfer-encoding'], 'chunked') !== false;
        } elseif (isset($headers['content-length'])) {
            if (!\preg_match('/^(\d{1,15})(?:, ?\1)*$/D', $headers['content-length'], $length)) {
                throw new TransportError('the response has an invalid Content-Length');
            }
            $this->length = (int) $length[1];
        }
        return true;
    }

    /** Moves all complete chunks from the buffer to the body. */
    private function parseChunks(): void
    {
        while (!$this->isComplete) {
            $lineEnd = \strpos($this->buffer, "\n");
            if ($lineEnd === false) {
                self::limitSize(\strlen($this->buffer));
                return;
            }
            $line = \rtrim(\substr($this->buffer, 0, $lineEnd), "\r");
            $size = 0;
            if ($this->inTrailer) {
                $this->isComplete = $line === '';
            } elseif (\preg_match('/^[0-9a-f]{1,15}\b/i', $line, $digits)) {
                $size = (int) \hexdec($digits[0]);
                $this->inTrailer = $size === 0;
            } elseif ($line !== '') { // An empty line is the line break that follows the data of a chunk.
                throw new TransportError('the response has an invalid chunk');
            }
            if (\strlen($this->buffer) < $lineEnd + 1 + $size) {
                return;
            }
            $this->body .= \substr($this->buffer, $lineEnd + 1, $size);
            $this->buffer = \substr($this->buffer, $lineEnd + 1 + $size);
        }
    }

    private static function limitSize(int $bytes): void
    {
        if ($bytes > self::MAX_HEADER_BYTES) {
            throw new TransportError('the headers of the response are too large');
        }
    }
}
