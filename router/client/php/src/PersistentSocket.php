<?php

declare(strict_types=1);

namespace Stockade;

/**
 * The loan of a persistent socket, which PHP keeps open when a web request ends.
 *
 * A web request can die at any moment, without running destructors or finally blocks, and leave a response on its
 * socket. Each socket therefore carries a mark. The mark is IN_USE from before the first byte is sent until release
 * confirms a complete response, and borrow closes any socket that it finds with that mark.
 *
 * No PHP variable outlives the web request, so the mark is stored as the chunk size of the stream. The sockets are
 * unbuffered, so their chunk size has no other effect.
 *
 * @internal
 */
final class PersistentSocket
{
    /** The mark of a new socket is PHP's default chunk size. */
    private const NEW = 8192;
    private const IN_USE = 8193;
    /** The mark of an idle socket is IDLE plus the monotonic time of its release, in seconds. */
    private const IDLE = 8194;
    /** A firewall may have silently dropped a connection that was idle for longer. */
    private const MAX_IDLE_SECONDS = 60;
    /** Limits the idle sockets of a long-running script that connects to many addresses. */
    private const MAX_IDLE_SOCKETS = 64;

    /** @var array<string, resource> The sockets that this script has released, by name, with the oldest first. */
    private static array $idle = [];
    /** @var array<string, true> The names of the sockets that the calls of this script are using. */
    private static array $lent = [];

    /** @var resource A non-blocking socket, which belongs to the borrower until release. */
    public readonly mixed $stream;
    /** Whether nothing has been sent on the socket yet, not even a TLS handshake. */
    public readonly bool $isNew;
    private int $markBeforeLoan;

    private function __construct(private readonly string $name, private readonly bool $forProbes)
    {
        self::$lent[$name] = true;
    }

    /**
     * Borrows an idle socket, or connects a new one. Returns null if that fails.
     *
     * @param string $address The host and the port.
     * @param string $settings Identifies the TLS settings. Only borrowers with equal settings share a socket.
     * @param bool $forProbes Selects a socket that calls never use. It connects in the background, and it can have
     *     unread responses to earlier probes.
     */
    public static function borrow(string $address, string $settings, float $connectTimeout, bool $forProbes): ?self
    {
        // PHP finds a persistent socket by its name, and ignores the path when it connects. The process ID keeps a
        // forked child off its parent's sockets. The slot separates calls that overlap, such as in a signal handler.
        $prefix = "tcp://$address/stockade-$settings-" . getmypid() . ($forProbes ? '-probes' : '');
        $slot = 0;
        while (isset(self::$lent["$prefix-$slot"])) {
            $slot++;
        }
        $loan = new self("$prefix-$slot", $forProbes);
        $socket = self::$idle[$loan->name] ?? $loan->open($connectTimeout);
        unset(self::$idle[$loan->name]);
        if ($socket && ($loan->claim($socket) || $loan->claim($loan->open($connectTimeout)))) {
            return $loan;
        }
        unset(self::$lent[$loan->name]);
        return null;
    }

    /**
     * Ends the loan. The socket stays open only if it is ready for another request.
     *
     * @param bool $hasReceived Whether the loan has shown that the connection works. Otherwise, it counts as idle time.
     */
    public function release(bool $reusable, bool $hasReceived = true): void
    {
        if ($reusable) {
            $mark = $hasReceived || $this->isNew ? self::idleMark() : $this->markBeforeLoan;
            stream_set_chunk_size($this->stream, $mark);
            self::$idle[$this->name] = $this->stream;
        } else {
            fclose($this->stream);
        }
        unset(self::$lent[$this->name]);
        if (count(self::$idle) > self::MAX_IDLE_SOCKETS) {
            fclose(array_shift(self::$idle));
        }
    }

    /** @return resource|false The socket that PHP has kept under the name, or else a new one. */
    private function open(float $timeout): mixed
    {
        // The default context would bring in the application's TLS options.
        $context = stream_context_create(['socket' => ['tcp_nodelay' => true]]);
        $flags = STREAM_CLIENT_CONNECT | STREAM_CLIENT_PERSISTENT | ($this->forProbes ? STREAM_CLIENT_ASYNC_CONNECT : 0);
        return stream_socket_client($this->name, $errorCode, $errorMessage, $timeout, $flags, $context);
    }

    /**
     * Marks a socket as in use. If the socket is unusable, closes it and returns false.
     *
     * @param resource|false $socket
     */
    private function claim(mixed $socket): bool
    {
        if (!is_resource($socket)) {
            return false;
        }
        $mark = stream_set_chunk_size($socket, self::IN_USE);
        if (!($mark === self::NEW ? $this->prepare($socket) : $this->isReusable($socket, $mark))) {
            fclose($socket);
            return false;
        }
        $this->stream = $socket;
        $this->isNew = $mark === self::NEW;
        $this->markBeforeLoan = $mark;
        return true;
    }

    /**
     * Configures a new socket. Returns false if its file descriptor is too high for stream_select.
     *
     * @param resource $socket
     */
    private function prepare(mixed $socket): bool
    {
        stream_set_blocking($socket, false);
        stream_set_read_buffer($socket, 0);
        $writable = [$socket];
        try {
            return stream_select($none, $writable, $none, 0) === 1 || $this->forProbes;
        } catch (\ValueError) {
            return false;
        }
    }

    /** @param resource $socket */
    private function isReusable(mixed $socket, int $mark): bool
    {
        if ($mark < self::IDLE || self::idleMark() - $mark > self::MAX_IDLE_SECONDS) {
            return false;
        }
        // An idle socket is readable if the server has closed it, or has sent something that no request asked for.
        $readable = [$socket];
        return $this->forProbes || stream_select($readable, $none, $none, 0) === 0;
    }

    private static function idleMark(): int
    {
        return self::IDLE + hrtime()[0];
    }
}
