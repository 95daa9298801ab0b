<?php

declare(strict_types=1);

namespace Stockade;

/**
 * A request that finds out whether a failed node serves calls again. No call waits for its response.
 *
 * PHP has no background threads, so later calls advance the request. A check belongs to the script rather than to a
 * client, and therefore has until the end of the script.
 *
 * @internal
 */
final class RecoveryCheck
{
    /** The time limit in seconds. It is generous, because each step of the request waits for the next call. */
    private const TIMEOUT = 30;
    /** A script that ends during a check polls it for 250 ms. A short web request would otherwise never finish one. */
    private const FINAL_POLLS = 125;
    private const POLL_MICROSECONDS = 2000;
    /** After a pause of this many seconds between two steps, a healthy node may have given up on the connection. */
    private const LONG_PAUSE = 2;
    /** The results with which cURL reports that the node has closed the connection. A frozen node never does that. */
    private const CLOSED = [\CURLE_SSL_CONNECT_ERROR, \CURLE_GOT_NOTHING, \CURLE_SEND_ERROR, \CURLE_RECV_ERROR];

    /** @var array<int, self> */
    private static array $running = [];

    private readonly \CurlMultiHandle $transfer;
    private readonly int $process;
    private bool $hasEnded = false;
    private ?float $advancedAt = null;

    /** @param \Closure(int, string, bool): void $onEnd */
    private function __construct(private readonly \CurlHandle $request, private readonly \Closure $onEnd)
    {
        $this->process = self::currentProcess();
        $this->transfer = \curl_multi_init();
        \curl_multi_add_handle($this->transfer, $request);
    }

    /** Reports whether checks can run. Hosting providers can disable a function that they need. */
    public static function isSupported(): bool
    {
        return \function_exists('curl_multi_init') && \function_exists('curl_multi_exec');
    }

    /**
     * @param array<int, mixed> $curlOptions The options of the request.
     * @param \Closure(int, string, bool): void $onEnd Receives the status and the body of the response. The status is 0
     *     if the request has failed. The third argument is true if the node has closed the connection after a long pause
     *     of this script.
     */
    public static function start(array $curlOptions, \Closure $onEnd): void
    {
        $request = \curl_init();
        \curl_setopt_array($request, $curlOptions + [
            \CURLOPT_RETURNTRANSFER => true,
            \CURLOPT_TIMEOUT => self::TIMEOUT,
        ]);
        self::$running[] = new self($request, $onEnd);
    }

    /** Does the work of all checks that needs no waiting. */
    public static function advanceAll(): void
    {
        foreach (self::$running as $index => $check) {
            $check->advance();
            if ($check->hasEnded) {
                unset(self::$running[$index]);
            }
        }
    }

    public function __destruct()
    {
        for ($polls = 0; $polls < self::FINAL_POLLS && !$this->hasEnded; $polls++) {
            \usleep(self::POLL_MICROSECONDS);
            $this->advance();
        }
    }

    private static function currentProcess(): int
    {
        return \function_exists('getmypid') ? (int) \getmypid() : 0;
    }

    private function advance(): void
    {
        if ($this->process !== self::currentProcess()) {
            $this->hasEnded = true; // A forked child must neither take its parent's response nor wait for it.
            return;
        }
        $now = \microtime(true);
        $pause = $now - ($this->advancedAt ?? $now);
        $this->advancedAt = $now;
        \curl_multi_exec($this->transfer, $isRunning);
        if (!$isRunning) {
            $this->hasEnded = true;
            $result = \curl_multi_info_read($this->transfer)['result'] ?? null;
            $wasTooSlow = $pause >= self::LONG_PAUSE && \in_array($result, self::CLOSED, true);
            $status = \curl_getinfo($this->request, \CURLINFO_RESPONSE_CODE);
            ($this->onEnd)($status, (string) \curl_multi_getcontent($this->request), $wasTooSlow);
        }
    }
}
