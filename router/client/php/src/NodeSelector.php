<?php

declare(strict_types=1);

namespace Stockade;

/**
 * Chooses the node for each attempt, as docs/clients.md describes. A node is an index into the list of addresses.
 *
 * A client lasts for only one web request, so the selector shares what it learns about the nodes through APCu.
 *
 * @internal
 */
final class NodeSelector
{
    /** A node is neither preferred nor checked for recovery for this many seconds after a failure. */
    private const FAILURE_MEMORY = 60;
    /** The time of a node's last served call is renewed only after this many seconds. A write to APCu blocks all workers. */
    private const SERVICE_PRECISION = 0.01;

    /** The client returns to this node, because a rolling restart would otherwise gather all clients at one node. */
    private int $start;
    /** The node for all attempts that do not go to the preferred node. */
    private int $current;
    /** The ID of the process for which the current node was chosen. It is 0 without a random start. */
    private ?int $process = null;
    /** The HOST:PORT that the cluster has last named for writes, or ''. */
    private string $preferred = '';
    /** @var array<int, float> The time of the latest failure, by node. Use the method failedAt to read it. */
    private array $failedAt = [];
    /** The prefix of the keys in APCu, or null if nothing is shared. */
    private ?string $keyPrefix = null;

    /** @param list<string> $addresses */
    public function __construct(public readonly array $addresses, private readonly bool $randomStart)
    {
        if (\count($addresses) > 1 && self::hasApcu()) {
            \sort($addresses); // Applications may shuffle the list.
            $this->keyPrefix = 'stockade:' . \implode(',', $addresses);
            $this->preferred = (string) \apcu_fetch("$this->keyPrefix:preferred");
        }
    }

    /** Returns the current node. With a random start, a forked child chooses its own. */
    public function current(): int
    {
        $process = $this->randomStart && \function_exists('getmypid') ? (int) \getmypid() : 0;
        if ($process !== $this->process) {
            $this->process = $process;
            $this->start = ($this->randomStart ? self::randomNumberOf($process) : 0) % \count($this->addresses);
            $this->current = $this->firstWorkingNode();
        }
        return $this->current;
    }

    /**
     * Returns a number that is the same in all web requests of a process, so that the process needs only one
     * connection. The host name separates containers, whose process IDs are equal.
     */
    private static function randomNumberOf(int $process): int
    {
        $host = \function_exists('gethostname') ? \gethostname() : '';
        $process = $process ?: \random_int(1, \PHP_INT_MAX); // Without getmypid, no connection is persistent.
        return (int) \hexdec(\substr(\md5("$host:$process"), 0, 7));
    }

    /** Returns the starting node, unless it has not recovered from a failure and another node works. */
    private function firstWorkingNode(): int
    {
        if (!$this->hasFailed($this->start)) {
            return $this->start;
        }
        $successor = $this->successorOf($this->start);
        return $this->hasFailedRecently($successor) ? $this->start : $successor;
    }

    /**
     * Returns the starting node if the caller must check it, and null otherwise. The check counts as a failure until it
     * has passed, which keeps other workers from starting one.
     */
    public function claimRecoveryCheck(): ?int
    {
        if ($this->current() === $this->start) {
            return null;
        }
        if (isset($this->failedAt[$this->start]) && $this->hasFailedRecently($this->start)) {
            return null;
        }
        unset($this->failedAt[$this->start]); // Another worker may have started a check since this time was read.
        if ($this->hasFailedRecently($this->start)) {
            unset($this->failedAt[$this->start]); // The next call must see whether that check has passed.
            return null;
        }
        // A failure that only this client remembered must not drive the other workers away.
        if ($this->hasFailed($this->start)) {
            $this->setFailedAt($this->start, \microtime(true));
        } else {
            $this->failedAt[$this->start] = \microtime(true);
        }
        return $this->start;
    }

    /** Moves to a node that has passed its check. */
    public function returnTo(int $node): void
    {
        $this->recordSuccess($node);
        $this->current = $node;
    }

    /** Sends the next call to a node that cannot be checked. Other workers avoid the node until that call succeeds. */
    public function tryAgain(int $node): void
    {
        $this->current = $node;
    }

    /** Returns the preferred node, or the current node if no preferred node is usable. */
    public function preferred(): int
    {
        foreach ($this->addresses as $node => $address) {
            $hostAndPort = \explode('://', $address)[1] ?? $address;
            if (\strcasecmp($hostAndPort, $this->preferred) === 0 && !$this->hasFailedRecently($node)) {
                return $node;
            }
        }
        return $this->current();
    }

    /** Prefers the node that the response to a POST request names. Any other value ends the preference. */
    public function prefer(string $hostAndPort): void
    {
        // Without a memory of failures, every web request would wait for a leader that this machine cannot reach.
        $remembersFailures = $this->keyPrefix !== null || \PHP_SAPI === 'cli';
        if ($remembersFailures && $hostAndPort !== $this->preferred) {
            $this->preferred = $hostAndPort;
            $this->share('preferred', $hostAndPort);
        }
    }

    /**
     * Moves on from a node that failed, by default to the one whose last failure is the oldest. A client that has
     * already left the node stays where it is.
     *
     * Other clients keep using a node that is only busy, because they would otherwise overload the remaining nodes.
     */
    public function leave(int $node, ?int $next = null, bool $isBusy = false): void
    {
        if ($isBusy) {
            $this->failedAt[$node] = \microtime(true);
        } else {
            $this->setFailedAt($node, \microtime(true));
        }
        $this->prefer('');
        if ($this->current === $node) {
            $this->current = $next ?? $this->successorOf($node);
        }
    }

    /** Records for the other workers that a node has served a call. */
    public function recordService(int $node, bool $hasReachedLeader): void
    {
        $record = $hasReachedLeader ? 'reached-leader' : 'served-alone';
        $name = "$record:{$this->addresses[$node]}";
        $now = \microtime(true);
        if ($now - $this->sharedTime($name) >= self::SERVICE_PRECISION) {
            $this->share($name, $now);
        }
    }

    /** Returns when a node last served a call of any worker, in the seconds of microtime, or 0 if that is unknown. */
    public function lastService(int $node): float
    {
        return \max($this->lastLeaderAccess($node), $this->sharedTime("served-alone:{$this->addresses[$node]}"));
    }

    /** Like lastService, but ignores requests for purchase tokens. */
    public function lastLeaderAccess(int $node): float
    {
        return $this->sharedTime("reached-leader:{$this->addresses[$node]}");
    }

    private function sharedTime(string $name): float
    {
        $time = $this->keyPrefix === null ? 0.0 : (float) \apcu_fetch("$this->keyPrefix:$name");
        return $time <= \microtime(true) ? $time : 0.0; // The clock may have been set back.
    }

    private function successorOf(int $node): int
    {
        $count = \count($this->addresses);
        $best = ($node + 1) % $count;
        for ($step = 2; $step < $count; $step++) {
            $other = ($node + $step) % $count;
            if ($this->failedAt($other) < $this->failedAt($best)) {
                $best = $other;
            }
        }
        return $best;
    }

    /** Clears the failure of a node. All nodes can fail during an election, but new clients must find one that works. */
    public function recordSuccess(int $node): void
    {
        if ($this->hasFailed($node)) {
            $this->setFailedAt($node, 0);
        }
    }

    private function hasFailed(int $node): bool
    {
        return $this->failedAt($node) > 0;
    }

    private function hasFailedRecently(int $node): bool
    {
        return \microtime(true) - $this->failedAt($node) < self::FAILURE_MEMORY;
    }

    private function failedAt(int $node): float
    {
        return $this->failedAt[$node] ??= $this->sharedTime("failed:{$this->addresses[$node]}");
    }

    private function setFailedAt(int $node, float $time): void
    {
        $this->failedAt[$node] = $time;
        $this->share("failed:{$this->addresses[$node]}", $time, lifetime: 0); // Only a success ends a failure.
    }

    private function share(string $name, float|string $value, int $lifetime = self::FAILURE_MEMORY): void
    {
        if ($this->keyPrefix !== null) {
            \apcu_store("$this->keyPrefix:$name", $value, $lifetime);
        }
    }

    /** Checks each function, because hosting providers can disable them separately. */
    private static function hasApcu(): bool
    {
        return \function_exists('apcu_fetch') && \function_exists('apcu_store') && \function_exists('apcu_enabled')
            && \apcu_enabled();
    }
}
