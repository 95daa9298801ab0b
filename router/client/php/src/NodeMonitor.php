<?php

declare(strict_types=1);

namespace Stockade;

/**
 * Detects that the node of an attempt accepts connections but does not respond.
 *
 * All clients follow the same rule, which docs/client-failover.md describes. The client calls wait between its calls
 * of curl_multi_exec until the response arrives, and then calls stop.
 *
 * @internal
 */
final class NodeMonitor
{
    /** The probe delay is the timeout divided by PROBE_DELAY_DIVISOR, and at most MAX_PROBE_DELAY seconds. */
    private const PROBE_DELAY_DIVISOR = 5;
    private const MAX_PROBE_DELAY = 0.25;
    /** The time between the checks of a node during a long attempt, in seconds. */
    private const RECHECK_INTERVAL = 1.0;
    /** The time limit of a check in which no node responds, in seconds. */
    private const CHECK_TIMEOUT = 2.0;
    /** The time between polls while a check is running, in seconds. */
    private const POLL_INTERVAL = 0.005;
    /** Both ports serve this small static page without a token. */
    private const PROBE_PATH = '/problems/overloaded';

    private float $probeDelay;
    /**
     * The time since the current check started, which is negative until it starts. Only time spent waiting counts.
     * Otherwise, a process that lacks CPU time would make things worse with the TLS handshakes of needless probes.
     */
    private float $elapsed;
    /** @var array<int, \CurlHandle> The probes of the current check, by node. */
    private array $probes = [];

    /**
     * @param \CurlMultiHandle $transfers Runs the attempt. The probes join it, so that a retry reuses their connections.
     * @param list<string> $nodes The addresses of the nodes, without a trailing slash.
     * @param int $node The index of the attempt's node.
     * @param float $timeout The timeout of the call, in seconds.
     * @param array<int, mixed> $connectionOptions The cURL options that every connection needs.
     */
    public function __construct(
        private \CurlMultiHandle $transfers,
        private array $nodes,
        private int $node,
        float $timeout,
        private array $connectionOptions,
    ) {
        $this->probeDelay = min($timeout / self::PROBE_DELAY_DIVISOR, self::MAX_PROBE_DELAY);
        $this->elapsed = -$this->probeDelay;
    }

    /**
     * Advances the check, and waits briefly for activity on the connections.
     *
     * Returns the node to switch to if the attempt's node is unresponsive, and null otherwise.
     */
    public function wait(): ?int
    {
        $replacement = $this->elapsed >= 0 ? $this->check() : null;
        if ($replacement === null) {
            $started = microtime(true);
            curl_multi_select($this->transfers, max(self::POLL_INTERVAL, -$this->elapsed));
            $this->elapsed += microtime(true) - $started;
        }
        return $replacement;
    }

    /** Probes the attempt's node, and after the probe delay also the other nodes. Returns the replacement, if any. */
    private function check(): ?int
    {
        $targets = $this->elapsed < $this->probeDelay ? [$this->node] : array_keys($this->nodes);
        foreach (array_diff($targets, array_keys($this->probes)) as $target) {
            $this->probe($target);
        }
        if (self::hasResponded($this->probes[$this->node]) || $this->elapsed >= self::CHECK_TIMEOUT) {
            $this->stop();
            $this->elapsed = -self::RECHECK_INTERVAL;
            return null;
        }
        foreach ($this->probes as $target => $probe) {
            // The response time of another node counts twice, as a margin that grows when everything is slow.
            $decisionTime = $this->probeDelay + 2 * curl_getinfo($probe, CURLINFO_TOTAL_TIME);
            if (self::hasResponded($probe) && $this->elapsed >= $decisionTime) {
                return $target;
            }
        }
        return null;
    }

    private function probe(int $node): void
    {
        $probe = curl_init();
        $url = $this->nodes[$node] . self::PROBE_PATH;
        curl_setopt_array($probe, [CURLOPT_URL => $url, CURLOPT_NOBODY => true] + $this->connectionOptions);
        curl_multi_add_handle($this->transfers, $probe);
        $this->probes[$node] = $probe;
    }

    private static function hasResponded(\CurlHandle $probe): bool
    {
        return curl_getinfo($probe, CURLINFO_RESPONSE_CODE) !== 0;
    }

    /** Ends the current check. */
    public function stop(): void
    {
        foreach ($this->probes as $probe) {
            curl_multi_remove_handle($this->transfers, $probe);
        }
        $this->probes = [];
    }
}
