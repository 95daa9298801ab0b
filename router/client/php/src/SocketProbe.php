<?php

declare(strict_types=1);

namespace Stockade;

/**
 * One probe over a persistent socket. It never blocks, because the response to the call can arrive at any moment.
 *
 * The call often ends before its probe does, and closing the socket would cost the next probe a handshake. The socket
 * therefore stays open with a response outstanding. The next probe discards what has arrived before its start. Any
 * response after that shows that the node is running, whichever probe it belongs to.
 *
 * @internal
 */
final class SocketProbe
{
    private const BLOCK_BYTES = 16384;

    /** The status of the response, or 0 while there is none. */
    public int $status = 0;
    /** The time until the response, in seconds. */
    public float $responseTime = 0.0;

    private readonly float $startedAt;
    private bool $isConnected;
    private bool $isSent = false;
    private bool $hasFailed = false;
    private bool $hasReceived = false;
    private string $received = '';

    /** @param ?TlsSettings $tls It is null if the address needs no TLS. */
    public function __construct(
        private readonly PersistentSocket $socket,
        private readonly string $message,
        private readonly ?TlsSettings $tls,
        private readonly float $connectTimeout,
    ) {
        $this->startedAt = microtime(true);
        $this->isConnected = !$socket->isNew;
        if ($socket->isNew) {
            $tls?->configure($socket->stream);
        }
    }

    /** Does the work that needs no waiting. Returns false if the connection has failed. */
    public function advance(): bool
    {
        if (!$this->isConnected) {
            $this->connect();
        }
        if ($this->isConnected && $this->status === 0) {
            $this->isSent ? $this->receive() : $this->send();
        }
        return !$this->hasFailed;
    }

    /** Returns the socket. */
    public function stop(): void
    {
        $this->socket->release($this->isConnected && !$this->hasFailed, $this->hasReceived);
    }

    private function connect(): void
    {
        $writable = [$this->socket->stream];
        if (stream_select($none, $writable, $none, 0) !== 1) {
            return;
        }
        $isReady = $this->tls ? $this->tls->advanceHandshake($this->socket->stream, $this->connectTimeout) : true;
        $this->isConnected = $isReady === true;
        $this->hasFailed = $isReady === false;
    }

    private function send(): void
    {
        $this->read();
        $this->isSent = true;
        if (fwrite($this->socket->stream, $this->message) !== strlen($this->message)) {
            $this->hasFailed = true;
        }
    }

    private function receive(): void
    {
        $this->received .= $this->read();
        if (preg_match('~^HTTP/1\.\d ([2-5]\d\d)~m', $this->received, $found)) {
            $this->status = (int) $found[1];
            $this->responseTime = microtime(true) - $this->startedAt;
        } elseif (feof($this->socket->stream) || strlen($this->received) > self::BLOCK_BYTES) {
            $this->hasFailed = true;
        }
    }

    /** Returns the bytes that have arrived, up to about BLOCK_BYTES. */
    private function read(): string
    {
        $bytes = '';
        do {
            $part = (string) fread($this->socket->stream, self::BLOCK_BYTES);
            $bytes .= $part;
        } while ($part !== '' && strlen($bytes) < self::BLOCK_BYTES);
        $this->hasReceived = $this->hasReceived || $bytes !== '';
        return $bytes;
    }
}
