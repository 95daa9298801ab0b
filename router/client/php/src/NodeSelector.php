<?php

declare(strict_types=1);

namespace Stockade;

/**
 * Chooses the node for each attempt, as docs/clients.md describes. A node is an index into the list of addresses.
 *
 * A client lasts for only one web request, so the selector shares the failed nodes and the preferred node through APCu.
 *
 * @internal
 */
final class NodeSelector
{
    /** A failure counts for this many seconds. */
    private const FAILURE_MEMORY = 60;

    /** The node for all attempts that do not go to the preferred node. */
    private int $current = 0;
    /** The HOST:PORT that the cluster has last named for writes, or ''. */
    private string $preferred = '';
    /** @var array<int, int> The time of the latest failure, by node. */
    private array $failedAt = [];
    /** The prefix of the keys in APCu, or null if nothing is shared. */
    private ?string $keyPrefix = null;

    /** @param list<string> $addresses */
    public function __construct(private readonly array $addresses)
    {
        if (count($addresses) < 2 || !self::hasApcu()) {
            return;
        }
        sort($addresses); // Applications may shuffle the list.
        $this->keyPrefix = 'stockade:' . implode(',', $addresses);
        $this->preferred = (string) apcu_fetch("$this->keyPrefix:preferred");
        $working = [];
        foreach (array_keys($this->addresses) as $node) {
            $this->failedAt[$node] = (int) apcu_fetch("$this->keyPrefix:failed:{$this->addresses[$node]}");
            if (!$this->hasFailedRecently($node)) {
                $working[] = $node;
            }
        }
        $this->current = $working[0] ?? 0;
    }

    public function current(): int
    {
        return $this->current;
    }

    /** Returns the preferred node, or the current node if no preferred node is usable. */
    public function preferred(): int
    {
        foreach ($this->addresses as $node => $address) {
            $hostAndPort = explode('://', $address)[1] ?? $address;
            if (strcasecmp($hostAndPort, $this->preferred) === 0 && !$this->hasFailedRecently($node)) {
                return $node;
            }
        }
        return $this->current;
    }

    /** Prefers the node that the response to a POST request names. Any other value ends the preference. */
    public function prefer(string $hostAndPort): void
    {
        // Without a memory of failures, every web request would wait for a leader that this machine cannot reach.
        $remembersFailures = $this->keyPrefix !== null || PHP_SAPI === 'cli';
        if ($remembersFailures && $hostAndPort !== $this->preferred) {
            $this->preferred = $hostAndPort;
            $this->share('preferred', $hostAndPort);
        }
    }

    /**
     * Moves on from a node that failed, by default to the next one, unless the client has already left that node.
     *
     * Other clients keep using a node that is only busy, because they would otherwise overload the remaining nodes.
     */
    public function leave(int $node, ?int $next = null, bool $isBusy = false): void
    {
        if ($isBusy) {
            $this->failedAt[$node] = time();
        } else {
            $this->setFailedAt($node, time());
        }
        $this->prefer('');
        if ($this->current === $node) {
            $this->current = $next ?? ($node + 1) % count($this->addresses);
        }
    }

    /** Clears the failure of a node. All nodes can fail during an election, but new clients must find one that works. */
    public function recordSuccess(int $node): void
    {
        if ($this->hasFailedRecently($node)) {
            $this->setFailedAt($node, 0);
        }
    }

    private function hasFailedRecently(int $node): bool
    {
        return time() - ($this->failedAt[$node] ?? 0) < self::FAILURE_MEMORY;
    }

    private function setFailedAt(int $node, int $time): void
    {
        $this->failedAt[$node] = $time;
        $this->share("failed:{$this->addresses[$node]}", $time);
    }

    private function share(string $name, int|string $value): void
    {
        if ($this->keyPrefix !== null) {
            apcu_store("$this->keyPrefix:$name", $value, self::FAILURE_MEMORY);
        }
    }

    /** Checks each function, because hosting providers can disable them separately. */
    private static function hasApcu(): bool
    {
        return function_exists('apcu_fetch') && function_exists('apcu_store') && function_exists('apcu_enabled')
            && apcu_enabled();
    }
}
