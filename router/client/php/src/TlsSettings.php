<?php

declare(strict_types=1);

namespace Stockade;

/**
 * The TLS settings for the sockets to one host. They verify the server at least as strictly as cURL does.
 *
 * @internal
 */
final class TlsSettings
{
    /** Limits the retries of a step that always fails slowly, such as loading a large, invalid CA file. */
    private const MAX_STEP_RETRIES = 3;

    /** Identifies the trusted CAs. It is null if the CA file is unreadable, or if cURL might trust other CAs. */
    public readonly ?string $fingerprint;
    private readonly ?string $caFile;

    /** @param string $host A name or an IP address, in lower case and without brackets. */
    public function __construct(private readonly string $host, ?string $ca)
    {
        // The curl extension reads these two settings in the same order.
        $this->caFile = $ca ?? (\ini_get('openssl.cafile') ?: \ini_get('curl.cainfo') ?: null);
        $this->fingerprint = $this->readFingerprint();
    }

    /**
     * Sets the TLS options of a new socket.
     *
     * @param resource $socket
     * @param bool $isUrgent Asks a busy node to perform this handshake first. Other servers ignore the hint.
     */
    public function configure(mixed $socket, bool $isUrgent = false): void
    {
        $options = [
            'verify_peer' => true,
            'verify_peer_name' => true,
            'peer_name' => $this->host,
            'SNI_enabled' => \inet_pton($this->host) === false,
            'alpn_protocols' => $isUrgent ? 'http/1.1,stockade-urgent' : 'http/1.1',
            'capture_peer_cert' => true,
        ];
        if ($this->caFile !== null) {
            $options['cafile'] = $this->caFile;
        }
        foreach ($options as $name => $value) {
            \stream_context_set_option($socket, 'ssl', $name, $value);
        }
    }

    /**
     * Advances the handshake. Returns null while it needs more data, and then whether the server is verified.
     *
     * @param resource $socket
     * @param float $connectTimeout The timeout with which the socket was opened, in seconds.
     */
    public function advanceHandshake(mixed $socket, float $connectTimeout): ?bool
    {
        $result = self::handshakeStep($socket, $connectTimeout);
        if ($result === 0) {
            return null;
        }
        // If the CA file has changed, the socket was verified with other CAs than its fingerprint claims.
        return $result && $this->hasAlternativeName($socket) && $this->readFingerprint() === $this->fingerprint;
    }

    /**
     * Returns the result of stream_socket_enable_crypto.
     *
     * PHP also reports a failure if a step outlasts the connect timeout, which happens while a worker waits for a core.
     * A new connection would add to that load, so a slow step is retried. A real failure recurs, and the client then
     * uses cURL.
     *
     * @param resource $socket
     */
    private static function handshakeStep(mixed $socket, float $connectTimeout): int|bool
    {
        $versions = \STREAM_CRYPTO_METHOD_TLSv1_2_CLIENT | \STREAM_CRYPTO_METHOD_TLSv1_3_CLIENT;
        for ($retries = 0;; $retries++) {
            $started = \microtime(true);
            $result = \stream_socket_enable_crypto($socket, true, $versions);
            $mayHaveTimedOut = $result === false && \microtime(true) - $started >= $connectTimeout;
            if (!$mayHaveTimedOut || $retries === self::MAX_STEP_RETRIES) {
                return $result;
            }
        }
    }

    /** Hashes the contents of the CA file, because a path can refer to different files over time. */
    private function readFingerprint(): ?string
    {
        // PHP's streams trust the CAs in openssl.capath, SSL_CERT_FILE and SSL_CERT_DIR, which cURL can ignore.
        if (\ini_get('openssl.capath')) {
            return null;
        }
        if ($this->caFile === null) {
            return \getenv('SSL_CERT_FILE', true) || \getenv('SSL_CERT_DIR', true) ? null : 'system';
        }
        return $this->caFile === '' ? null : (\hash_file('xxh128', $this->caFile) ?: null);
    }

    /**
     * Reports whether the host is a subject alternative name of the server's certificate. PHP alone would also accept
     * the common name of a certificate that was issued for other hosts.
     *
     * @param resource $socket
     */
    private function hasAlternativeName(mixed $socket): bool
    {
        $certificate = \openssl_x509_parse(\stream_context_get_options($socket)['ssl']['peer_certificate'] ?? '');
        $names = \explode(', ', \strtolower($certificate['extensions']['subjectAltName'] ?? ''));
        $address = \inet_pton($this->host);
        if ($address === false) {
            $wildcard = '*' . \strstr($this->host, '.');
            $allowsWildcard = \substr_count(\rtrim($wildcard, '.'), '.') >= 2; // cURL rejects *.internal, for example.
            return \in_array("dns:$this->host", $names, true)
                || ($allowsWildcard && \in_array("dns:$wildcard", $names, true));
        }
        foreach ($names as $name) {
            if (\str_starts_with($name, 'ip address:') && \inet_pton(\trim(\explode(':', $name, 2)[1])) === $address) {
                return true;
            }
        }
        return false;
    }
}
