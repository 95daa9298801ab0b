<?php

declare(strict_types=1);

namespace Stockade;

/**
 * Sends requests to one node over persistent sockets, because the connections of cURL end with the web request.
 *
 * The transport handles only direct connections. It declines a request that needs anything else, such as a proxy, and
 * a request for which it cannot set up a verified connection. The client then sends that request with cURL.
 *
 * @internal
 */
final class SocketTransport
{
    /** Matches the addresses that need none of cURL's URL handling, such as passwords or international names. */
    private const PLAIN_ADDRESS = '~^(?:(https?)://)?([\w.-]+|\[[0-9a-f:]+\])(?::(\d{1,5}))?((?:/[\w-][\w.-]*)*)$~iD';
    /** A TLS record has at most this many bytes, so a read leaves no decrypted data that stream_select would miss. */
    private const BLOCK_BYTES = 16384;

    private string $host;
    /** The host and the port to connect to. It is null once the transport declines all requests. */
    private ?string $address = null;
    private string $hostHeader;
    private string $basePath;
    private bool $isSecure;
    private ?TlsSettings $tls = null;

    public function __construct(string $node, private readonly ?string $ca, private readonly float $probeDelay)
    {
        if (!self::hasRequiredFunctions() || !\preg_match(self::PLAIN_ADDRESS, $node, $parts)) {
            return;
        }
        [, $scheme, $host, $port, $this->basePath] = $parts;
        $this->isSecure = \strtolower($scheme) === 'https';
        $defaultPort = $this->isSecure ? '443' : '80';
        $port = $port === '' ? $defaultPort : $port;
        $this->host = \strtolower(\trim($host, '[]'));
        $this->hostHeader = $port === $defaultPort ? $host : "$host:$port";
        if ((int) $port <= 65535 && (!$this->isSecure || \extension_loaded('openssl'))) {
            $this->address = "$host:$port";
        }
    }

    /**
     * Hosting providers can disable these functions, which a request with cURL does not need. The names are literals, so
     * that OPcache evaluates the checks only once.
     */
    private static function hasRequiredFunctions(): bool
    {
        return \function_exists('getenv')
            && \function_exists('getmypid')
            && \function_exists('inet_pton')
            && \function_exists('ini_get')
            && \function_exists('stream_context_create')
            && \function_exists('stream_select')
            && \function_exists('stream_set_blocking')
            && \function_exists('stream_set_chunk_size')
            && \function_exists('stream_socket_client')
            && \function_exists('stream_socket_enable_crypto');
    }

    /**
     * Sends a request and returns its response. Returns null if the transport declines the request, which is then
     * unsent. Throws a TransportError if no complete response arrives.
     *
     * @param array{string, list<string>, string} $request The path with the query, the header lines, and the body.
     *     A header line must not contain a line break, or the server could see two requests.
     * @param float $deadline The end of the attempt, in the seconds of microtime.
     * @param \Closure(): NodeMonitor $newMonitor A prompt response on an open connection needs no monitor.
     */
    public function send(
        string $method,
        array $request,
        float $deadline,
        \Closure $newMonitor,
        bool $isAction,
    ): ?ResponseParser {
        if ($this->address === null || $this->mayNeedProxy()) {
            return null;
        }
        [$path, $headers, $body] = $request;
        $message = "$method $this->basePath$path HTTP/1.1\r\nHost: $this->hostHeader\r\nAccept: */*\r\n"
            . \implode("\r\n", $headers) . "\r\nContent-Length: " . \strlen($body) . "\r\n\r\n$body";
        $socket = null;
        $monitor = null;
        $response = new ResponseParser();
        $isSent = false;
        // Socket functions report failures as warnings, which the application's handler might turn into exceptions.
        \set_error_handler(static fn (): bool => true);
        try {
            do {
                $socket?->release(false);
                $socket = $this->borrowSocket();
                $isReady = $socket?->isNew
                    ? $this->secure($socket->stream, $deadline, $monitor ??= $newMonitor(), $isAction)
                    : $socket !== null;
            } while ($isReady === null);
            if (!$isReady) {
                $this->address = null;
                return null;
            }
            $written = (int) \fwrite($socket->stream, \substr($message, 0, self::BLOCK_BYTES));
            $isSent = $written === \strlen($message)
                || self::write($socket->stream, \substr($message, $written), $response, $deadline, $monitor ??= $newMonitor());
            $waited = 0.0;
            if ($monitor === null) {
                $waited = self::select($socket->stream, \min($deadline - \microtime(true), $this->probeDelay));
                self::read($socket->stream, $response);
            }
            if (!$response->isComplete) {
                $monitor ??= $newMonitor();
                $monitor->countWait($waited);
                self::readRest($socket->stream, $response, $deadline, $monitor);
            }
            return $response;
        } finally {
            $socket?->release($isSent && $response->allowsReuse());
            $monitor?->stop();
            \restore_error_handler();
        }
    }

    /** Starts a probe without waiting for the connection. Returns null if the transport declines it. */
    public function startProbe(string $path): ?SocketProbe
    {
        if ($this->address === null || $this->mayNeedProxy()) {
            return null;
        }
        $socket = $this->borrowSocket(forProbe: true);
        $message = "HEAD $this->basePath$path HTTP/1.1\r\nHost: $this->hostHeader\r\n\r\n";
        return $socket === null ? null : new SocketProbe($socket, $message, $this->tls, $this->probeDelay);
    }

    /** Reports whether cURL might use a proxy. Only the plain forms of no_proxy are recognized as exceptions. */
    private function mayNeedProxy(): bool
    {
        $proxy = $this->isSecure
            ? \getenv('https_proxy', true) . \getenv('HTTPS_PROXY', true)
            : \getenv('http_proxy', true);
        if ($proxy . \getenv('all_proxy', true) . \getenv('ALL_PROXY', true) === '') {
            return false;
        }
        $exceptions = \strtolower(\getenv('no_proxy', true) ?: \getenv('NO_PROXY', true) ?: '');
        $isName = \inet_pton($this->host) === false;
        foreach (\explode(',', $exceptions) as $exception) {
            $exception = \ltrim(\trim($exception), '.');
            $isInDomain = $isName && $exception !== '' && \str_ends_with($this->host, ".$exception");
            if ($exception === $this->host || $isInDomain) {
                return false;
            }
        }
        return $exceptions !== '*';
    }

    /** Connecting for a call blocks, so it gets only the time until the monitor would start to check the node. */
    private function borrowSocket(bool $forProbe = false): ?PersistentSocket
    {
        $settings = 'plain';
        if ($this->isSecure) {
            $this->tls ??= new TlsSettings($this->host, $this->ca);
            $settings = $this->tls->fingerprint;
        }
        if ($settings === null) {
            return null;
        }
        return PersistentSocket::borrow($this->address, $settings, $this->probeDelay, $forProbe);
    }

    /**
     * Performs the TLS handshake of a new socket, if the address needs one. Returns false if the handshake fails.
     * Returns null if a probe has connected first, so that the call should take its socket. A busy node serves the
     * newest handshake first.
     *
     * @param resource $stream
     */
    private function secure(mixed $stream, float $deadline, NodeMonitor $monitor, bool $isAction): ?bool
    {
        if ($this->tls === null) {
            return true;
        }
        $this->tls->configure($stream, $isAction);
        $socketResponses = $monitor->socketResponses;
        try {
            while (($isVerified = $this->tls->advanceHandshake($stream, $this->probeDelay)) === null) {
                if ($monitor->socketResponses > $socketResponses) {
                    return null;
                }
                self::await($stream, $deadline, $monitor);
            }
            return $isVerified;
        } catch (TransportError $error) {
            throw new TransportError($error->getMessage(), unsent: true, replacement: $error->replacement);
        }
    }

    /**
     * Sends the rest of a request. Returns false if the server responds before it has read the whole request.
     *
     * @param resource $stream
     */
    private static function write(
        mixed $stream,
        string $message,
        ResponseParser $response,
        float $deadline,
        NodeMonitor $monitor,
    ): bool {
        for ($offset = 0; $offset < \strlen($message); $offset += $written) {
            $written = (int) \fwrite($stream, \substr($message, $offset, self::BLOCK_BYTES));
            if ($written === 0) {
                self::await($stream, $deadline, $monitor, orWritable: true);
                self::read($stream, $response);
                if ($response->isComplete) {
                    return false;
                }
            }
        }
        return true;
    }

    /** @param resource $stream */
    private static function readRest(mixed $stream, ResponseParser $response, float $deadline, NodeMonitor $monitor): void
    {
        while (!$response->isComplete) {
            self::await($stream, $deadline, $monitor);
            self::read($stream, $response);
        }
    }

    /**
     * Passes the available bytes to the parser, without waiting.
     *
     * @param resource $stream
     */
    private static function read(mixed $stream, ResponseParser $response): void
    {
        $bytes = (string) \fread($stream, self::BLOCK_BYTES);
        if ($bytes !== '') {
            $response->feed($bytes);
        } elseif (\feof($stream)) {
            $response->finish();
        }
    }

    /**
     * Waits until the socket is readable, or the monitor is due. Throws a TransportError if the attempt must end.
     *
     * @param resource $stream
     */
    private static function await(mixed $stream, float $deadline, NodeMonitor $monitor, bool $orWritable = false): void
    {
        $remaining = $deadline - \microtime(true);
        if ($remaining <= 0) {
            throw new TransportError('the attempt timed out');
        }
        $socketResponses = $monitor->socketResponses;
        $replacement = $monitor->check();
        if ($replacement !== null) {
            throw new TransportError(NodeMonitor::UNRESPONSIVE, replacement: $replacement);
        }
        if ($monitor->socketResponses > $socketResponses) {
            return; // The caller may prefer the socket of the probe.
        }
        $monitor->countWait(self::select($stream, \min($remaining, $monitor->timeToNextCheck()), $orWritable));
    }

    /**
     * Waits for at most the given time until the socket is readable. Returns the seconds that it has waited.
     *
     * @param resource $stream
     */
    private static function select(mixed $stream, float $seconds, bool $orWritable = false): float
    {
        $readable = [$stream];
        $writable = $orWritable ? [$stream] : null;
        $started = \microtime(true);
        \stream_select($readable, $writable, $none, 0, $seconds > 0 ? (int) ($seconds * 1e6) + 1 : 0);
        return \microtime(true) - $started;
    }
}
