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
    /**
     * The mark of an idle socket is IDLE plus twice the monotonic time of its release, in seconds. It is one higher, and
     * therefore odd, if the response to a probe is outstanding.
     */
    private const IDLE = 8194;
    /** A firewall may have silently dropped a connection that was idle for longer. */
    private const MAX_IDLE_SECONDS = 60;
    /** Limits the idle sockets of a long-running script that connects to many addresses. */
    private const MAX_IDLE_SOCKETS = 64;
    /** A call and its probe need one socket each. */
    private const USUAL_SLOTS = 2;

    /** @var array<string, resource> The sockets that this script has released, by name, with the oldest first. */
    private static array $idle = [];
    /** @var array<string, true> The names of the sockets that the calls of this script are using. */
    private static array $lent = [];

    /** @var resource A non-blocking socket, which belongs to the borrower until release. */
    public readonly mixed $stream;
    /** Whether nothing has been sent on the socket yet, not even a TLS handshake. */
    public readonly bool $isNew;
    /** Whether the response to an earlier probe is outstanding. Only a probe can borrow such a socket. */
    public readonly bool $awaitsProbe;

    /** @param resource $socket */
    private function __construct(private readonly string $name, mixed $socket, private readonly int $mark)
    {
        self::$lent[$name] = true;
        $this->stream = $socket;
        $this->isNew = $mark === self::NEW;
        $this->awaitsProbe = self::awaitsProbe($mark);
    }

    /**
     * Borrows an idle socket, or connects a new one. Returns null if that fails.
     *
     * @param string $address The host and the port.
     * @param string $settings Identifies the TLS settings. Only borrowers with equal settings share a socket.
     * @param bool $forProbe A probe does not wait until a new socket is connected.
     */
    public static function borrow(string $address, string $settings, float $connectTimeout, bool $forProbe): ?self
    {
        // PHP finds a persistent socket by its name, and ignores the path when it connects. The process ID keeps a
        // forked child off its parent's sockets. The slot separates loans that overlap, such as in a signal handler.
        $prefix = "tcp://$address/stockade-$settings-" . \getmypid();
        $freeName = null;
        for ($slot = 0; $slot < self::USUAL_SLOTS || $freeName === null; $slot++) {
            $name = "$prefix-$slot";
            $loan = isset(self::$lent[$name]) ? false : self::borrowIdle($name, $forProbe);
            if ($loan) {
                return $loan;
            }
            if ($loan === null) {
                $freeName ??= $name;
            }
        }
        return self::connect($freeName, $connectTimeout, $forProbe);
    }

    /** Ends the loan. The socket stays open only if it is ready for another request. */
    public function release(bool $reusable): void
    {
        $this->endLoan($reusable ? self::idleMark() : null);
    }

    /**
     * Ends the loan of a socket on which the response to one probe is outstanding.
     *
     * @param bool $isEarlierProbe Whether that probe was sent before this loan. The socket then keeps its age.
     */
    public function releaseAwaitingProbe(bool $isEarlierProbe): void
    {
        $this->endLoan($isEarlierProbe ? $this->mark : self::idleMark() + 1);
    }

    /** Keeps the socket with the given mark, or closes it if the mark is null. */
    private function endLoan(?int $mark): void
    {
        if ($mark !== null) {
            \stream_set_chunk_size($this->stream, $mark);
            self::$idle[$this->name] = $this->stream;
        } else {
            \fclose($this->stream);
        }
        unset(self::$lent[$this->name]);
        if (\count(self::$idle) > self::MAX_IDLE_SOCKETS) {
            \fclose(\array_shift(self::$idle));
        }
    }

    /** Borrows the socket of a name. Returns null if the name is free now, and false if its socket suits only probes. */
    private static function borrowIdle(string $name, bool $forProbe): self|false|null
    {
        // Without a flag for connecting, PHP returns the socket that it has kept, or else an unconnected one.
        $socket = self::$idle[$name] ?? self::open($name, 0, 0);
        unset(self::$idle[$name]);
        if (!\is_resource($socket)) {
            return null;
        }
        $mark = \stream_set_chunk_size($socket, self::IN_USE);
        if (!self::isReusable($socket, $mark)) {
            \fclose($socket);
            return null;
        }
        $loan = new self($name, $socket, $mark);
        if ($loan->awaitsProbe && !$forProbe) {
            $loan->releaseAwaitingProbe(isEarlierProbe: true);
            return false;
        }
        return $loan;
    }

    private static function connect(string $name, float $timeout, bool $inBackground): ?self
    {
        $flags = \STREAM_CLIENT_CONNECT | ($inBackground ? \STREAM_CLIENT_ASYNC_CONNECT : 0);
        $socket = self::open($name, $timeout, $flags);
        if (!\is_resource($socket)) {
            return null;
        }
        if (\stream_set_chunk_size($socket, self::IN_USE) !== self::NEW || !self::prepare($socket)) {
            \fclose($socket);
            return null;
        }
        return new self($name, $socket, self::NEW);
    }

    /** @return resource|false The socket that PHP has kept under the name, or else a new one. */
    private static function open(string $name, float $timeout, int $flags): mixed
    {
        // The default context would bring in the application's TLS options.
        $context = \stream_context_create(['socket' => ['tcp_nodelay' => true]]);
        $flags |= \STREAM_CLIENT_PERSISTENT;
        return \stream_socket_client($name, $errorCode, $errorMessage, $timeout, $flags, $context);
    }

    /**
     * Configures a new socket. Returns false if its file descriptor is too high for stream_select.
     *
     * @param resource $socket
     */
    private static function prepare(mixed $socket): bool
    {
        \stream_set_blocking($socket, false);
        \stream_set_read_buffer($socket, 0);
        $writable = [$socket];
        try {
            return \stream_select($none, $writable, $none, 0) !== false;
        } catch (\ValueError) {
            return false;
        }
    }

    /** @param resource $socket */
    private static function isReusable(mixed $socket, int $mark): bool
    {
        if ($mark < self::IDLE || self::idleMark() - $mark > 2 * self::MAX_IDLE_SECONDS) {
            return false;
        }
        // An idle socket is readable if the server has closed it, or has sent something that no request asked for.
        $readable = [$socket];
        return self::awaitsProbe($mark) || \stream_select($readable, $none, $none, 0) === 0;
    }

    private static function awaitsProbe(int $mark): bool
    {
        return $mark % 2 === 1;
    }

    private static function idleMark(): int
    {
        return self::IDLE + 2 * \hrtime()[0];
    }
}
