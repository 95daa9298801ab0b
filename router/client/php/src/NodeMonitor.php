<?php

declare(strict_types=1);

namespace Stockade;

/**
 * Detects that the node of an attempt accepts connections but does not respond.
 *
 * All clients follow the same rule, which router/client/DESIGN.md describes. Until the response arrives, a transport
 * calls check, waits for at most timeToNextCheck, and reports that wait to countWait. It then calls stop.
 * A transport may wait for one probe delay before it builds the monitor, and then reports that wait first.
 *
 * @internal
 */
final class NodeMonitor
{
    public const UNRESPONSIVE = 'the node is unresponsive';
    /** The time between the checks of a node during a long attempt, in seconds. */
    private const RECHECK_INTERVAL = 1.0;
    /** The time limit of a check in which no node responds, in seconds. */
    private const CHECK_TIMEOUT = 2.0;
    /** The time between polls while a check is running, in seconds. */
    private const POLL_INTERVAL = 0.005;
    /** Both ports serve this small static page without a token. */
    private const PROBE_PATH = '/problems/overloaded';

    /** How often the attempt's node has responded to a probe over a persistent socket. */
    public int $socketResponses = 0;
    /**
     * The time since the current check started, which is negative until it starts. Only time spent waiting counts.
     * Otherwise, a process that lacks CPU time would make things worse with the TLS handshakes of needless probes.
     */
    private float $elapsed;
    /** When the node last served a call, as far as the monitor has seen. Only later calls postpone a check. */
    private float $servedAt;
    /** @var array<int, SocketProbe|\CurlHandle> The probes of the current check, by node. */
    private array $probes = [];
    /** Runs the cURL probes. */
    private ?\CurlMultiHandle $transfers = null;
    /** Whether the transfers belong to a cURL attempt, which then advances them. */
    private bool $hasJoined = false;

    /**
     * @param int $node The index of the attempt's node.
     * @param float $startedAt The start of the attempt, in the seconds of microtime.
     * @param array<int, mixed> $curlOptions The options that every cURL connection needs.
     * @param ?\Closure(int): SocketTransport $socketTransport Returns the transport of a node. With it, probes use
     *     persistent sockets where possible, so that a slow call costs no TLS handshake.
     */
    public function __construct(
        private NodeSelector $selector,
        private int $node,
        float $startedAt,
        private float $probeDelay,
        private array $curlOptions,
        private ?\Closure $socketTransport,
    ) {
        $this->elapsed = -$probeDelay;
        $this->servedAt = $startedAt;
    }

    /** Makes the probes join the transfers of a cURL attempt, so that a retry reuses their connections. */
    public function join(\CurlMultiHandle $transfers): void
    {
        $this->transfers = $transfers;
        $this->hasJoined = true;
    }

    /** Returns how long the transport can wait for the response before it must call check, in seconds. */
    public function timeToNextCheck(): float
    {
        return \count($this->selector->addresses) === 1 ? \INF : \max(self::POLL_INTERVAL, -$this->elapsed);
    }

    public function countWait(float $seconds): void
    {
        $this->elapsed += $seconds;
    }

    /**
     * Probes the attempt's node when a check is due, and after the probe delay also the other nodes.
     *
     * Returns the node to switch to if the attempt's node is unresponsive, and null otherwise.
     */
    public function check(): ?int
    {
        if ($this->elapsed < 0 || \count($this->selector->addresses) === 1 || $this->postponeAfterService()) {
            return null;
        }
        $targets = $this->elapsed < $this->probeDelay ? [$this->node] : \array_keys($this->selector->addresses);
        foreach (\array_diff($targets, \array_keys($this->probes)) as $target) {
            $this->probes[$target] = $this->probeWithSocket($target) ?? $this->probeWithCurl($target);
        }
        $this->advanceProbes();
        $hasResponded = self::responseTime($this->probes[$this->node]) !== null;
        if ($hasResponded && $this->probes[$this->node] instanceof SocketProbe) {
            $this->socketResponses++;
        }
        if ($hasResponded || $this->elapsed >= self::CHECK_TIMEOUT) {
            $this->stop();
            $this->elapsed = -self::RECHECK_INTERVAL;
            return null;
        }
        foreach ($this->probes as $target => $probe) {
            // The response time of another node counts twice, as a margin that grows when everything is slow.
            if ($this->elapsed >= $this->probeDelay + 2 * (self::responseTime($probe) ?? \INF)) {
                return $target;
            }
        }
        return null;
    }

    /**
     * Reports whether the node has just served another worker, and therefore needs no probe. The next check is then due
     * a probe delay after that call.
     */
    private function postponeAfterService(): bool
    {
        $servedAt = $this->selector->lastService($this->node);
        $silentTime = \microtime(true) - $servedAt;
        if ($servedAt <= $this->servedAt || $silentTime >= $this->probeDelay) {
            return false;
        }
        $this->stop();
        $this->servedAt = $servedAt;
        $this->elapsed = $silentTime - $this->probeDelay;
        return true;
    }

    private function advanceProbes(): void
    {
        foreach ($this->probes as $target => $probe) {
            if ($probe instanceof SocketProbe && !$probe->advance()) {
                $probe->stop();
                $this->probes[$target] = $this->probeWithCurl($target);
            }
        }
        if ($this->transfers !== null && !$this->hasJoined) {
            \curl_multi_exec($this->transfers, $running);
        }
    }

    private function probeWithSocket(int $node): ?SocketProbe
    {
        $transport = $this->socketTransport?->__invoke($node);
        return $transport?->startProbe(self::PROBE_PATH);
    }

    private function probeWithCurl(int $node): \CurlHandle
    {
        $probe = \curl_init();
        $url = $this->selector->addresses[$node] . self::PROBE_PATH;
        \curl_setopt_array($probe, [\CURLOPT_URL => $url, \CURLOPT_NOBODY => true] + $this->curlOptions);
        $this->transfers ??= \curl_multi_init();
        \curl_multi_add_handle($this->transfers, $probe);
        return $probe;
    }

    /** Returns the seconds that a probe took, or null without a response. The 503 of a starting node does not count. */
    private static function responseTime(SocketProbe|\CurlHandle $probe): ?float
    {
        [$status, $time] = $probe instanceof SocketProbe
            ? [$probe->status, $probe->responseTime]
            : [\curl_getinfo($probe, \CURLINFO_RESPONSE_CODE), \curl_getinfo($probe, \CURLINFO_TOTAL_TIME)];
        return \in_array($status, [0, 503], true) ? null : $time;
    }

    /** Ends the current check. */
    public function stop(): void
    {
        foreach ($this->probes as $probe) {
            if ($probe instanceof SocketProbe) {
                $probe->stop();
            } else {
                \curl_multi_remove_handle($this->transfers, $probe);
            }
        }
        $this->probes = [];
    }
}
