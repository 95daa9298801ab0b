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

    /**
     * Matches a header section, and captures what the parser and the client use. One expression needs much less CPU time
     * than a loop over the lines. Repeated lengths must be equal.
     */
    private const HEADER_SECTION = <<<'REGEX'
        ~^HTTP/1\.([01])\ ([1-9]\d\d)\b.*\n
        (?i:(?:
            content-length:\h*(?(3)\3|(\d{1,15}))(?:,\ ?\3)*\h*\r?
            | connection:.*(close).*
            | (transfer-encoding):(?:.*(chunked))?.*
            | request-id:\h*(.*\S)?.*
            | retry-after:\h*(\d*).*
            | x-preferred-node:\h*(\S*).*
            | (?!content-length:|\r\n).+
        )\n)*+
        \r?\n~x
        REGEX;

    /** The status is 0 until the header section is complete. */
    public int $status = 0;
    public ?string $requestId = null;
    public int $retryAfter = 0;
    public string $preferredNode = '';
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
        if (!\preg_match(self::HEADER_SECTION, $this->buffer, $found, \PREG_UNMATCHED_AS_NULL)) {
            if (\preg_match('/\n\r?\n/', $this->buffer)) {
                throw new TransportError('the response is not valid HTTP/1.1');
            }
            self::limitSize(\strlen($this->buffer));
            return false;
        }
        [$section, $version, $status, $length, $close, $encoding, $chunked, $requestId, $retryAfter, $preferred] = $found;
        $this->buffer = \substr($this->buffer, \strlen($section));
        $this->status = (int) $status;
        $this->requestId = $requestId;
        $this->retryAfter = (int) $retryAfter;
        $this->preferredNode = (string) $preferred;
        $this->keepAlive = $version === '1' && $close === null;
        $hasBody = $this->status >= 200 && $this->status !== 204 && $this->status !== 304;
        $this->isChunked = $hasBody && $chunked !== null;
        $this->length = match (true) {
            !$hasBody => 0,
            $encoding === null && $length !== null => (int) $length,
            default => null,
        };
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
