<?php

declare(strict_types=1);

namespace Stockade;

/**
 * One probe over a persistent socket. It never blocks, because the response to the call can arrive at any moment.
 *
 * A handshake is expensive for a busy node, so the socket stays open for later probes and calls. If the call ends before
 * its probe, the response stays outstanding. The next probe discards that response if it has arrived, and otherwise
 * waits for it instead of sending another request.
 *
 * @internal
 */
final class SocketProbe
{
    private const MAX_RESPONSE_BYTES = 16384;

    /** The status of the response, or 0 while there is none. */
    public int $status = 0;
    /** The time until the response, in seconds. */
    public float $responseTime = 0.0;

    private readonly float $startedAt;
    private bool $isConnected;
    /** Whether a response is outstanding. */
    private bool $isWaiting;
    private bool $hasSent = false;
    private bool $hasFailed = false;
    private string $received = '';

    /** @param ?TlsSettings $tls It is null if the address needs no TLS. */
    public function __construct(
        private readonly PersistentSocket $socket,
        private readonly string $message,
        private readonly ?TlsSettings $tls,
        private readonly float $connectTimeout,
    ) {
        $this->startedAt = \microtime(true);
        $this->isConnected = !$socket->isNew;
        $this->isWaiting = $socket->awaitsProbe;
        if ($socket->isNew) {
            $tls?->configure($socket->stream);
        } elseif ($this->isWaiting) {
            $this->receive();
            $this->status = 0; // That response may be old.
        }
    }

    /** Does the work that needs no waiting. Returns false if the connection has failed without a response. */
    public function advance(): bool
    {
        if (!$this->isConnected) {
            $this->connect();
        }
        if ($this->isConnected && $this->status === 0 && !$this->hasFailed) {
            if ($this->isWaiting) {
                $this->receive();
            } else {
                $this->send();
            }
        }
        return !$this->hasFailed || $this->status !== 0;
    }

    /** Returns the socket. */
    public function stop(): void
    {
        $isIntact = $this->isConnected && !$this->hasFailed && $this->received === '';
        if ($isIntact && $this->isWaiting) {
            $this->socket->releaseAwaitingProbe(isEarlierProbe: !$this->hasSent);
        } else {
            $this->socket->release($isIntact);
        }
    }

    private function connect(): void
    {
        $writable = [$this->socket->stream];
        if (\stream_select($none, $writable, $none, 0) !== 1) {
            return;
        }
        $isReady = $this->tls ? $this->tls->advanceHandshake($this->socket->stream, $this->connectTimeout) : true;
        $this->isConnected = $isReady === true;
        $this->hasFailed = $isReady === false;
    }

    private function send(): void
    {
        $this->hasSent = true;
        $this->isWaiting = true;
        $this->hasFailed = \fwrite($this->socket->stream, $this->message) !== \strlen($this->message);
    }

    private function receive(): void
    {
        $this->received .= \fread($this->socket->stream, self::MAX_RESPONSE_BYTES);
        $parts = \explode("\r\n\r\n", $this->received, 2);
        if (\count($parts) < 2 || !\preg_match('~^HTTP/1\.(\d) ([2-5]\d\d)~', $this->received, $found)) {
            $isInvalid = \count($parts) === 2 || \strlen($this->received) > self::MAX_RESPONSE_BYTES;
            $this->hasFailed = $isInvalid || \feof($this->socket->stream);
            return;
        }
        $this->status = (int) $found[2];
        $this->responseTime = \microtime(true) - $this->startedAt;
        $this->isWaiting = false;
        $this->received = '';
        $endsConnection = $found[1] === '0' || \preg_match('/^Connection:.*close/mi', $parts[0]);
        $this->hasFailed = $endsConnection || $parts[1] !== '';
    }
}
