<?php

declare(strict_types=1);

namespace Stockade;

/**
 * Sends requests, and retries them according to the API's retry rules.
 *
 * A Call is the retry state of one call: its deadline, how long a request may wait for units, the time beyond the
 * deadline that retries can use, the number of retries, the node and the start of the latest attempt, whether the call
 * is a read, whether it has stayed with a busy node after a failure other than overload, and the nodes at which a proxy
 * has returned 404. Times are in seconds.
 *
 * The client writes global functions and constants with a leading backslash. PHP would otherwise look for each of them
 * in this namespace first, and do so again in every web request.
 *
 * @phpstan-type Call array{end: float, wait: float, grace: float, retries: int, node: int, isRead: bool,
 *     isAction: bool, sentAt?: float, hasExcusedNode?: bool, deadRoutes?: array<int, true>}
 * @phpstan-type Answer array{status: int, text: string, body: mixed, retryAfter: int, unsent: bool,
 *     unresponsive?: bool, unbuildable?: bool, id?: ?string}
 */
abstract class Client
{
    /** @var array<string, true> The methods and paths of the operations whose class in openapi.json is read. */
    protected const READS = [];
    /** @var array<string, true> The same for the class action. */
    protected const ACTIONS = [];
    /** The deadline of one attempt, and the extra time for its response to arrive, in seconds. */
    private const ATTEMPT = 2.0;
    private const SLACK = 0.5;
    /** A stream tries an address this often if the certificate is untrusted, because it can stand for several nodes. */
    private const CERTIFICATE_TRIES = 10;
    /** The part of SLACK that a call can use for retries after it has lost time on an unresponsive node. */
    private const FAILOVER_GRACE = 0.4;
    /** Nodes send a checkpoint every 15 seconds, so a stream that is silent for this long is dead. */
    private const SILENCE = 45;
    /** A snapshot counts as complete after this many seconds without one of its events. */
    private const MAX_SNAPSHOT_PAUSE = 5.0;
    /** The statuses with which a node asks for a retry of a request that it did not execute. */
    private const RETRY_LATER_STATUSES = [408, 429, 503];
    /** Items have no Retry-After header. Nodes send this number of seconds to a single request. */
    private const ITEM_RETRY_AFTER = 1;
    /** These actions are idempotent, and accept no key. */
    private const KEYLESS_ACTIONS = ['confirm', 'cancel', 'extend'];
    private const HEADERS = ['key' => 'Idempotency-Key', 'if_match' => 'If-Match', 'if_none_match' => 'If-None-Match'];
    /** Unlike a probe, this read fails at a node that cannot reach the leaders. The SKU need not exist. */
    private const RECOVERY_CHECK_PATH = '/v1/skus/stockade-probe/availability';
    /** The probe delay is the timeout divided by PROBE_DELAY_DIVISOR, and at most MAX_PROBE_DELAY seconds. */
    private const PROBE_DELAY_DIVISOR = 5;
    private const MAX_PROBE_DELAY = 0.25;

    /** @var list<string> */
    private array $nodes = [];
    private NodeSelector $selector;
    private float $probeDelay;
    /** @var array<int, true> The nodes whose addresses cURL has rejected. */
    private array $malformed = [];
    private bool $hasLoggedKeyOfBatch = false;
    /** @var array<int, SocketTransport> The transports of the nodes that the client has used, by node. */
    private array $sockets = [];
    /** Sends the requests that a SocketTransport declines. */
    private ?\CurlHandle $curl = null;
    /** Runs the monitored cURL attempts, and keeps their connections open. */
    private ?\CurlMultiHandle $transfers = null;

    /**
     * @param string|list<string> $nodes The address of a node or load balancer, such as http://10.0.0.1:8400, or a
     *     list of addresses.
     * @param ?string $token The API token to send as a bearer token.
     * @param ?string $ca The path of the cluster's CA certificate, ca.crt. By default, the system's CAs are trusted.
     * @param float $timeout The time limit of a call in seconds, including retries. If a request has wait_ms, that
     *     time is added.
     * @param bool $randomStart Whether each process starts at a random address instead of the first one.
     */
    final public function __construct(
        string|array $nodes,
        #[\SensitiveParameter] private ?string $token = null,
        private ?string $ca = null,
        private float $timeout = 10,
        bool $randomStart = false,
    ) {
        foreach ((array) $nodes as $node) {
            $address = \rtrim($node, '/');
            if (!\in_array($address, $this->nodes, true)) {
                $this->nodes[] = $address;
            }
        }
        self::load('NodeSelector', 'PersistentSocket', 'ResponseParser', 'SocketTransport', 'TlsSettings', 'TransportError');
        $this->selector = new NodeSelector($this->nodes, $randomStart);
        $this->probeDelay = \min($timeout / self::PROBE_DELAY_DIVISOR, self::MAX_PROBE_DELAY);
    }

    /** Loads internal classes, so that an application without an autoloader need not know them. */
    private static function load(string ...$names): void
    {
        foreach ($names as $name) {
            if (!\class_exists(__NAMESPACE__ . "\\$name", false)) {
                require __DIR__ . "/$name.php";
            }
        }
    }

    /**
     * Returns a new idempotency key, which is a UUIDv7.
     *
     * Store the key before you send the request, so that you can retry after a crash. By default, Stockade retains
     * the key of a sale or stock movement for 60 days, and of a canceled or expired reservation for 15 minutes.
     */
    final public static function newKey(): string
    {
        $hex = \sprintf('%012x7%s', (int) (\microtime(true) * 1000), \bin2hex(\random_bytes(10)));
        $hex[16] = '89ab'[\hexdec($hex[16]) & 3];
        return \vsprintf('%s%s-%s-%s-%s-%s%s%s', \str_split($hex, 4));
    }

    /**
     * Verifies a webhook request and returns its event.
     *
     * Throws a StockadeError if the secret is invalid, a header is missing, the signature is wrong, or the
     * timestamp differs from the local clock by more than five minutes.
     *
     * @param string $secret The webhook secret, which starts with whsec_.
     * @param array<string, string> $headers The request headers, for example from getallheaders().
     * @param string $body The raw request body, for example from file_get_contents('php://input').
     * @return array<string, mixed>
     */
    final public static function webhookEvent(string $secret, array $headers, string $body): array
    {
        $headers = \array_change_key_case($headers);
        [$id, $time] = [$headers['webhook-id'] ?? '', $headers['webhook-timestamp'] ?? ''];
        $right = self::signature($secret, $id, $time, $body);
        $signatures = \array_filter(\explode(' ', $headers['webhook-signature'] ?? ''));
        $wrong = match (true) {
            $id === '' || $time === '' || !$signatures
                => 'invalid webhook: the webhook-id, webhook-timestamp or webhook-signature header is missing',
            !\array_filter($signatures, fn (string $one): bool => \hash_equals($right, $one))
                => 'invalid webhook signature: check the secret, and pass the raw request body',
            \abs(\time() - (int) $time) >= 300
                => 'invalid webhook timestamp: it differs from the local clock by more than five minutes',
            default => null,
        };
        return $wrong ? throw new StockadeError($wrong) : \json_decode($body, true, flags: \JSON_THROW_ON_ERROR);
    }

    /** Generates a random webhook secret, for use with "stockade events --secrets" and webhookEvent. */
    final public static function newWebhookSecret(): string
    {
        return 'whsec_' . \base64_encode(\random_bytes(32));
    }

    /**
     * Returns the headers of a signed webhook request with the given body. Use it to test your webhook handler.
     *
     * @return array<string, string>
     */
    final public static function signWebhook(string $secret, string $body): array
    {
        [$id, $time] = [self::newKey(), (string) \time()];
        $signature = self::signature($secret, $id, $time, $body);
        return ['webhook-id' => $id, 'webhook-timestamp' => $time, 'webhook-signature' => $signature];
    }

    private static function signature(string $secret, string $id, string $time, string $body): string
    {
        $key = (string) \base64_decode(\str_replace('whsec_', '', \trim($secret)), true);
        if (\strlen($key) < 24) { // Anyone could sign with an empty key.
            throw new StockadeError('invalid webhook secret: expected whsec_ followed by at least 24 base64-encoded bytes');
        }
        return 'v1,' . \base64_encode(\hash_hmac('sha256', "$id.$time.$body", $key, true));
    }

    /** Returns the caller's key, or a new key if it is missing or empty. A retry without a key could be applied twice. */
    final protected static function keyOrNewKey(?string $key): string
    {
        return $key === null || \trim($key, ' ') === '' ? self::newKey() : $key;
    }

    /**
     * @param array<string, mixed> $given The fields of the request. Null means that a field is omitted.
     * @param array<string, mixed> $changes Additional body fields, whose null values are sent.
     * @param list<string>|null $responseFields The fields that the response must have. Null means that the response
     *     must have no content.
     * @param list<string> $query The fields that go into the query of a request with a body.
     */
    final protected function send(
        string $method,
        string $path,
        array $given,
        array $changes = [],
        ?array $responseFields = [],
        array $query = [],
    ): mixed {
        $request = $this->compose($method, $path, $given, $changes, $query);
        $call = $this->startCall("$method $path", $given['wait_ms'] ?? 0);
        $unknown = false;
        while (true) {
            $answer = $this->attempt($call, $method, $request);
            $hasDocument = $responseFields !== null && self::hasFields($answer['body'], $responseFields);
            $succeeded = $answer['status'] === 204
                ? !$responseFields
                : \intdiv($answer['status'], 100) === 2 && $hasDocument;
            if ($succeeded || self::isRejectionByStockade($answer)) {
                $this->selector->recordSuccess($call['node']);
            }
            if ($succeeded) {
                return $answer['body'];
            }
            $unknown = !$call['isRead'] && self::leavesUnknown($method, $path, $answer, $unknown);
            if ($this->isFinal($call, $answer) || !$this->prepareRetry($call, $answer)) {
                throw self::error($answer, $unknown, $given['key'] ?? null);
            }
        }
    }

    /**
     * Logs once that a batch method ignores a key after its items. That is no error, because array_walk passes one too.
     *
     * @param list<mixed> $arguments
     */
    final protected function logKeyOfBatch(array $arguments): void
    {
        if (\is_string($arguments[1] ?? null) && !$this->hasLoggedKeyOfBatch) {
            $this->hasLoggedKeyOfBatch = true;
            \error_log('stockade: a batch ignores its second argument. To set keys, give each item an idempotency_key.');
        }
    }

    /**
     * Makes a batch call, and retries only the items that need it.
     *
     * @param array<array<string, mixed>> $items
     * @param string $resultField The field of a successful result that has the item's value. If it is empty, the
     *     value is the whole result.
     * @param list<string> $valueFields The fields that the value must have.
     * @return list<BatchOutcome<mixed>>
     */
    final protected function sendBatch(
        string $path,
        string $itemsField,
        array $items,
        string $resultField,
        array $valueFields,
    ): array {
        $pending = \array_map(self::keyedItem(...), \array_values($items)); // An item keeps its index in retries.
        $waits = \array_filter(\array_column($pending, 'wait_ms'), \is_int(...));
        $call = $this->startCall("POST $path", \max([0, ...$waits]));
        $outcomes = [];
        while ($pending) {
            $request = $this->compose('POST', $path, [$itemsField => \array_values($pending)]);
            $answer = $this->attempt($call, 'POST', $request);
            $results = self::resultsOf($answer, \count($pending));
            if ($results || self::isRejectionByStockade($answer)) {
                $this->selector->recordSuccess($call['node']);
            }
            $overloads = [];
            foreach (\array_keys($pending) as $position => $index) {
                $result = $results[$position] ?? [];
                $key = $pending[$index]['idempotency_key'] ?? null;
                $value = $resultField === '' ? $result : ($result[$resultField] ?? null);
                if (\in_array($result['status'] ?? 0, [200, 201], true) && self::hasFields($value, $valueFields)) {
                    $outcomes[$index] = new BatchOutcome($value, key: $key, replayed: $result['replayed'] ?? false);
                    unset($pending[$index]);
                    continue;
                }
                $failure = $answer; // Without a result of its own, the item shares the failure of the whole request.
                if (isset($result['status'], $result['problem'])) {
                    $failure = ['status' => $result['status'], 'body' => $result['problem']] + $answer;
                    if (self::isOverload($failure)) {
                        $overloads[] = ['retryAfter' => self::ITEM_RETRY_AFTER] + $failure;
                    }
                }
                $unknown = self::leavesUnknown('POST', $path, $failure, $outcomes[$index]->error->unknown ?? false);
                $outcomes[$index] = new BatchOutcome(error: self::error($failure, $unknown, $key), key: $key);
                if ($this->isFinal($call, $failure)) {
                    unset($pending[$index]);
                }
            }
            $isOverload = \count($overloads) === \count($pending);
            if ($pending && !$this->prepareRetry($call, $isOverload ? $overloads[0] : $answer)) {
                break;
            }
        }
        return $outcomes;
    }

    /**
     * Returns an item of a batch without its null fields, and with a generated idempotency key if it needs one.
     *
     * @param array<string, mixed> $item
     * @return array<string, mixed>
     */
    private static function keyedItem(array $item): array
    {
        $item = \array_filter($item, fn (mixed $value): bool => $value !== null);
        $key = $item['idempotency_key'] ?? '';
        $isNumber = \is_int($key) || \is_float($key) && \is_finite($key);
        if ($key === false || $isNumber || $key instanceof \Stringable) {
            $key = (string) $key;
        }
        if (!\is_string($key)) {
            throw new \InvalidArgumentException('invalid idempotency_key: expected a string, but got ' . \get_debug_type($key));
        }
        if ($key === '' && \in_array($item['op'] ?? null, self::KEYLESS_ACTIONS, true)) {
            return $item;
        }
        return ['idempotency_key' => $key === '' ? self::newKey() : $key] + $item;
    }

    /**
     * Returns the results in a batch response. The list is empty unless the response has one result for each item.
     *
     * @param Answer $answer
     * @return array<mixed>
     */
    private static function resultsOf(array $answer, int $count): array
    {
        $results = $answer['body']['results'] ?? null;
        return $answer['status'] === 200 && \is_array($results) && \count($results) === $count ? $results : [];
    }

    /** @return Call */
    private function startCall(string $operation, int $waitMilliseconds): array
    {
        $wait = $waitMilliseconds / 1000.0;
        return [
            'end' => \microtime(true) + $this->timeout + $wait,
            'wait' => $wait,
            'grace' => 0.0,
            'retries' => 0,
            'node' => $this->selector->current(),
            'isRead' => isset(static::READS[$operation]),
            'isAction' => isset(static::ACTIONS[$operation]),
        ];
    }

    /**
     * Makes one attempt of a call.
     *
     * @param Call $call
     * @param array{string, list<string>, string} $request The result of compose.
     * @return Answer
     */
    private function attempt(array &$call, string $method, array $request): array
    {
        [$url, $headers, $body] = $request;
        $this->returnIfRecovered();
        $mayPrefer = $method === 'POST' && !$call['isRead'] && $call['retries'] === 0 && $call['wait'] <= 0;
        $node = $mayPrefer ? $this->selector->preferred() : $this->selector->current();
        $now = \microtime(true);
        $call['node'] = $node;
        $call['sentAt'] = $now;
        $remaining = $call['end'] - $now;
        $limit = \max(0.001, \min($remaining + $call['grace'], self::ATTEMPT + $call['wait'], 30));
        $headers[] = 'X-Timeout-Ms: ' . (int) ($limit * 1000);
        $deadline = $now + \max(0.001, \min($limit, $remaining) + self::SLACK);
        try {
            $answer = $this->roundTrip($node, $method, [$url, $headers, $body], $deadline, $call['isAction']);
        } catch (TransportError $error) {
            if ($error->replacement !== null) {
                $this->selector->leave($node, $error->replacement);
            }
            return [
                'status' => 0,
                'text' => $this->unanswered($node, $error->getMessage()),
                'body' => null,
                'retryAfter' => 0,
                'unsent' => $error->unsent,
                'unresponsive' => $error->replacement !== null,
                'unbuildable' => $error->malformedAddress && $this->recordMalformed($node),
            ];
        }
        if (self::showsService($url, $answer)) {
            // A node signs some purchase tokens without asking a leader.
            $this->selector->recordService($node, hasReachedLeader: !\str_ends_with($url, '/v1/tokens'));
        }
        return $answer;
    }

    /** Returns to the starting node if it serves calls again. It never waits for that node. */
    private function returnIfRecovered(): void
    {
        $node = $this->selector->claimRecoveryCheck();
        if ($node !== null) {
            $this->startRecoveryCheck($node);
        }
        if (\class_exists(RecoveryCheck::class, false)) { // Otherwise, this script has started no check.
            RecoveryCheck::advanceAll();
        }
    }

    private function startRecoveryCheck(int $node): void
    {
        self::load('RecoveryCheck');
        if (!RecoveryCheck::isSupported()) {
            $this->selector->tryAgain($node);
            return;
        }
        [$url, $headers] = $this->compose('GET', self::RECOVERY_CHECK_PATH, ['consistency' => 'strong']);
        $options = $this->options($node, $url) + [\CURLOPT_HTTPHEADER => $headers];
        RecoveryCheck::start($options, function (int $status, string $text, bool $wasTooSlow) use ($node): void {
            if (self::passesRecoveryCheck(self::answer($status, $text))) {
                $this->selector->returnTo($node);
            } elseif ($wasTooSlow) { // A script that calls rarely cannot finish a TLS handshake in time.
                $this->selector->tryAgain($node);
            }
        });
    }

    /**
     * Reports whether Stockade itself has served or rejected a recovery check. A proxy's response proves nothing.
     *
     * @param Answer $answer
     */
    private static function passesRecoveryCheck(array $answer): bool
    {
        if ($answer['status'] === 200) {
            return self::hasFields($answer['body'], ['sku', 'status']);
        }
        return self::isRejectionByStockade($answer);
    }

    /**
     * Reports whether a failure ends a call. Some proxies return 404 for an address without a working backend, so that
     * response ends the call only once every address has returned it.
     *
     * @param Call $call
     * @param Answer $answer
     */
    private function isFinal(array &$call, array $answer): bool
    {
        if ($answer['status'] !== 404 || self::problem($answer) !== null) {
            return self::isRejection($answer);
        }
        $call['deadRoutes'][$call['node']] = true;
        return \count($call['deadRoutes']) === \count($this->nodes);
    }

    /**
     * Leaves the node of a failed attempt unless it is only busy, and pauses. Returns false if the call has no time
     * for a retry.
     *
     * @param Call $call
     * @param Answer $answer
     */
    private function prepareRetry(array &$call, array $answer): bool
    {
        if (!self::isOverload($answer)) {
            $this->leaveUnlessBusy($call);
        }
        if ($answer['unresponsive'] ?? false) {
            $call['grace'] = self::FAILOVER_GRACE;
        }
        $pause = \max(0, $answer['retryAfter']) * \random_int(100, 150) / 100 ?: self::backoff($call['retries']);
        if (\microtime(true) + $pause > $call['end'] + $call['grace']) {
            return false;
        }
        $call['retries']++;
        \usleep((int) ($pause * 1e6));
        return true;
    }

    /**
     * Leaves the node of a failed attempt, unless the node served other workers while the attempt was late. That
     * excuses the node only once per call, because it may lack just the leader of this call's shard.
     *
     * @param Call $call
     */
    private function leaveUnlessBusy(array &$call): void
    {
        $lateAt = ($call['sentAt'] ?? \INF) + $this->probeDelay;
        $isBusy = $this->selector->lastLeaderAccess($call['node']) > $lateAt;
        if ($isBusy && !isset($call['hasExcusedNode'])) {
            $call['hasExcusedNode'] = true;
        } else {
            $this->selector->leave($call['node'], isBusy: $isBusy);
        }
    }

    /** @param Answer $answer */
    private static function isOverload(array $answer): bool
    {
        return $answer['status'] === 429 || (self::problem($answer)['code'] ?? '') === 'overloaded';
    }

    /**
     * Reports whether a response shows that its node serves calls. A batch has status 200 even if no item reached a
     * leader.
     *
     * @param Answer $answer
     */
    private static function showsService(string $url, array $answer): bool
    {
        if (\str_ends_with($url, '/batch')) {
            return $answer['status'] === 200 && \preg_match('/"status":(20[01]|409)\b/', $answer['text']);
        }
        return \intdiv($answer['status'], 100) === 2 || $answer['status'] === 409;
    }

    /**
     * Reports whether a failure is final, so that a retry is pointless.
     *
     * @param Answer $answer
     */
    private static function isRejection(array $answer): bool
    {
        if ($answer['unbuildable'] ?? false) {
            return true;
        }
        $status = $answer['status'];
        return $status >= 300 && $status < 500 && !\in_array($status, self::RETRY_LATER_STATUSES, true);
    }

    /** @param Answer $answer */
    private static function isRejectionByStockade(array $answer): bool
    {
        return self::isRejection($answer) && self::problem($answer) !== null;
    }

    /**
     * Reports whether the outcome of a write is unknown after a failed attempt, given whether it was unknown before.
     *
     * @param Answer $answer
     */
    private static function leavesUnknown(string $method, string $path, array $answer, bool $unknownBefore): bool
    {
        if ($answer['unsent']) {
            return $unknownBefore;
        }
        if (self::problem($answer) === null) { // A proxy may have forwarded the request despite its error.
            return true;
        }
        if (\in_array($answer['status'], self::RETRY_LATER_STATUSES, true)) {
            return $unknownBefore;
        }
        if (!self::isRejection($answer)) {
            return true;
        }
        // A rejection also settles earlier attempts, unless it concerns the token or an earlier attempt caused it.
        return $unknownBefore && (\in_array($answer['status'], [401, 403], true) || self::mayRejectRetry($method, $path));
    }

    /** Reports whether a success can cause the rejection of its retry, because the cluster may store no key for it. */
    private static function mayRejectRetry(string $method, string $path): bool
    {
        return \in_array($method, ['PATCH', 'DELETE'], true) || \str_ends_with($path, '/resume');
    }

    /**
     * Reads the event stream, and resumes from the last cursor when a node fails.
     *
     * @param array<string, mixed> $given
     */
    final protected function follow(string $method, string $path, array $given): \Generator
    {
        $hasSeenSnapshot = false;
        for ($failures = 0, $began = false;; $failures++) {
            $node = $this->selector->current();
            [$url, $headers] = $this->compose($method, $path, $given + ['full' => 'true']);
            $events = $this->stream($url, $headers);
            foreach ($hasSeenSnapshot ? self::spoolSnapshot($events) : $events as $event) {
                if ($event instanceof StockadeError) {
                    $refused = ($event->problem['status'] ?? 500) < 500;
                    if (!$refused) {
                        $this->selector->leave($node);
                    }
                    if ($refused || !$began && $failures + 1 >= \count($this->nodes)) {
                        throw $event;
                    }
                    break;
                }
                [$began, $failures] = [true, 0];
                $hasSeenSnapshot = $hasSeenSnapshot || self::isSnapshotEvent($event);
                yield $event;
                $given['after'] = $event['cursor'];
            }
            \usleep((int) (self::backoff($failures) * 1e6));
        }
    }

    /**
     * Distributes the fields of a request over the path, the query, the headers and the body.
     *
     * @param array<string, mixed> $given
     * @param array<string, mixed> $changes
     * @param list<string> $query
     * @return array{string, list<string>, string}
     */
    private function compose(string $method, string $path, array $given, array $changes = [], array $query = []): array
    {
        $rest = [];
        foreach ($given as $name => $value) {
            if ($value === null) {
                continue;
            }
            if (\str_contains($path, "{{$name}}")) {
                $path = \str_replace("{{$name}}", self::segment($name, $value), $path);
            } else {
                $rest[$name] = $value;
            }
        }
        $rest += $changes;
        $headers = ['Content-Type: application/json'];
        if ($this->token !== null) {
            if (\preg_match('/[[:cntrl:]]/', \trim($this->token))) {
                $reason = 'invalid API token: it must be a single line without control characters';
                throw new StockadeError($reason, key: $given['key'] ?? null);
            }
            $headers[] = 'Authorization: Bearer ' . \trim($this->token);
        }
        if ($method === 'GET') {
            return [$path . '?' . \http_build_query($rest), $headers, ''];
        }
        $parameters = $query ? \array_intersect_key($rest, \array_flip($query)) : [];
        if ($parameters) {
            $path .= '?' . \http_build_query($parameters);
            $rest = \array_diff_key($rest, $parameters);
        }
        foreach (self::HEADERS as $name => $header) {
            if (!\array_key_exists($name, $rest)) {
                continue;
            }
            if (\preg_match('/[[:cntrl:]]/', $rest[$name])) {
                throw new \InvalidArgumentException("invalid $name: it must not contain control characters");
            }
            if (\trim($rest[$name]) === '') { // cURL would omit the header, and with it the precondition.
                throw new \InvalidArgumentException("invalid $name: it is empty, so pass a value, or null to omit it");
            }
            $headers[] = "$header: $rest[$name]";
            unset($rest[$name]);
        }
        if (($rest['metadata'] ?? null) === []) { // An empty array would be encoded as a JSON list.
            $rest['metadata'] = new \stdClass();
        }
        $body = \json_encode((object) $rest, \JSON_THROW_ON_ERROR);
        if ($rest && \str_contains($body, '{}')) {
            self::rejectOpaqueObjects($rest);
        }
        return [$path, $headers, $body];
    }

    /**
     * Throws if the fields contain an object whose content JSON drops, such as a closure or a generator.
     *
     * @param array<mixed> $fields
     */
    private static function rejectOpaqueObjects(array $fields): void
    {
        foreach ($fields as $name => $value) {
            if ($value instanceof \JsonSerializable) {
                $data = $value->jsonSerialize();
                self::rejectOpaqueObjects($data === $value ? \get_object_vars($value) : [$name => $data]);
            } elseif (\is_array($value) || $value instanceof \stdClass || $value instanceof \ArrayObject) {
                self::rejectOpaqueObjects((array) $value);
            } elseif (\is_object($value) && \json_encode($value) === '{}' && !self::hasPublicProperties($value)) {
                $type = \get_debug_type($value);
                throw new \InvalidArgumentException("invalid $name: JSON cannot express a value of type $type, so pass an array");
            } elseif (\is_object($value)) {
                self::rejectOpaqueObjects(\get_object_vars($value));
            }
        }
    }

    private static function hasPublicProperties(object $value): bool
    {
        return (new \ReflectionObject($value))->getProperties(\ReflectionProperty::IS_PUBLIC) !== [];
    }

    /** Encodes a path segment. SKU names that a proxy might change are encoded in base64url. */
    private static function segment(string $name, string $value): string
    {
        if ($name === 'sku' && !\preg_match('/^(?!\.+$)[\w.:-]+$/D', $value)) {
            return '~' . \strtr(\base64_encode($value), '+/', '-_');
        }
        if (\trim($value, '.') === '') { // It would change the path.
            throw new \InvalidArgumentException("invalid $name '$value': it must not be empty or consist only of dots");
        }
        return \rawurlencode($value);
    }

    /**
     * Sends a request to a node. Throws a TransportError if no complete response arrives.
     *
     * @param array{string, list<string>, string} $request
     * @return Answer
     */
    private function roundTrip(int $node, string $method, array $request, float $deadline, bool $isAction): array
    {
        $started = \microtime(true);
        $newMonitor = fn (): NodeMonitor => $this->monitor($node, $started, $this->socketTransport(...));
        $response = $this->socketTransport($node)->send($method, $request, $deadline, $newMonitor, $isAction);
        if ($method === 'POST') { // With cURL, a second node would cost each web request another connection.
            $this->selector->prefer($response->preferredNode ?? '');
        }
        if ($response !== null) {
            return self::answer($response->status, $response->body, $response->requestId, $response->retryAfter);
        }
        $monitor = $this->monitor($node, \microtime(true));
        $monitor->countWait(\min(\microtime(true) - $started, $this->probeDelay));
        return $this->roundTripWithCurl($node, $method, $request, $deadline, $monitor);
    }

    private function socketTransport(int $node): SocketTransport
    {
        return $this->sockets[$node] ??= new SocketTransport($this->nodes[$node], $this->ca, $this->probeDelay);
    }

    /** @return Answer */
    private static function answer(int $status, string $text, ?string $requestId = null, int $retryAfter = 0): array
    {
        return [
            'status' => $status,
            'text' => $text,
            'body' => \json_decode($text, true),
            'id' => $requestId,
            'retryAfter' => $retryAfter,
            'unsent' => false,
        ];
    }

    /**
     * @param array{string, list<string>, string} $request
     * @return Answer
     */
    private function roundTripWithCurl(
        int $node,
        string $method,
        array $request,
        float $deadline,
        NodeMonitor $monitor,
    ): array {
        [$url, $headers, $body] = $request;
        $received = [];
        $this->curl ??= \curl_init();
        \curl_setopt_array($this->curl, $this->options($node, $url) + [
            \CURLOPT_CUSTOMREQUEST => $method,
            \CURLOPT_POSTFIELDS => $body,
            \CURLOPT_HTTPHEADER => [...$headers, 'Expect:'],
            \CURLOPT_RETURNTRANSFER => true,
            \CURLOPT_TIMEOUT_MS => \max(1, (int) \ceil(($deadline - \microtime(true)) * 1000)),
            \CURLOPT_HEADERFUNCTION => static function (\CurlHandle $curl, string $line) use (&$received): int {
                if (\preg_match('/^([\w-]+): *(\S+)/', $line, $found)) {
                    $received[\strtolower($found[1])] = $found[2];
                }
                return \strlen($line);
            },
        ]);
        $this->execute($this->curl, $monitor);
        $status = \curl_getinfo($this->curl, \CURLINFO_RESPONSE_CODE);
        $text = (string) \curl_multi_getcontent($this->curl);
        return self::answer($status, $text, $received['request-id'] ?? null, (int) ($received['retry-after'] ?? 0));
    }

    /** Runs a prepared cURL request. Throws a TransportError if no complete response arrives. */
    private function execute(\CurlHandle $curl, NodeMonitor $monitor): void
    {
        if (\count($this->nodes) === 1) {
            if (\curl_exec($curl) === false) {
                throw self::curlError($curl);
            }
            return;
        }
        $this->transfers ??= \curl_multi_init();
        \curl_multi_add_handle($this->transfers, $curl);
        $monitor->join($this->transfers);
        try {
            while (($result = self::advance($this->transfers, $curl)) === null) {
                $replacement = self::waitForTransfers($this->transfers, $monitor);
                if ($replacement !== null) {
                    throw self::curlError($curl, $replacement);
                }
            }
            if ($result !== \CURLE_OK) {
                throw self::curlError($curl);
            }
        } finally {
            $monitor->stop();
            \curl_multi_remove_handle($this->transfers, $curl);
        }
    }

    private static function curlError(\CurlHandle $curl, ?int $replacement = null): TransportError
    {
        $reason = $replacement === null ? \curl_error($curl) : NodeMonitor::UNRESPONSIVE;
        $unsent = \curl_getinfo($curl, \CURLINFO_PRETRANSFER_TIME) == 0;
        $isMalformed = $unsent && $replacement === null
            && \in_array(\curl_errno($curl), [\CURLE_URL_MALFORMAT, \CURLE_UNSUPPORTED_PROTOCOL], true);
        return new TransportError($reason, $unsent, $replacement, $isMalformed);
    }

    /** Advances all transfers. Returns the cURL result code of the attempt if it has ended, and null otherwise. */
    private static function advance(\CurlMultiHandle $transfers, \CurlHandle $attempt): ?int
    {
        \curl_multi_exec($transfers, $running);
        while ($ended = \curl_multi_info_read($transfers)) {
            if ($ended['handle'] === $attempt) {
                return $ended['result'];
            }
        }
        return null;
    }

    /**
     * Returns a monitor for an attempt at a node.
     *
     * @param ?\Closure(int): SocketTransport $socketTransport Without it, the probes use cURL.
     */
    private function monitor(int $node, float $startedAt, ?\Closure $socketTransport = null): NodeMonitor
    {
        self::load('NodeMonitor', 'SocketProbe');
        return new NodeMonitor($this->selector, $node, $startedAt, $this->probeDelay, $this->curlOptions(), $socketTransport);
    }

    /** Waits briefly for a monitored cURL attempt. Returns the node to switch to if its node is unresponsive. */
    private static function waitForTransfers(\CurlMultiHandle $transfers, NodeMonitor $monitor): ?int
    {
        $replacement = $monitor->check();
        if ($replacement === null) {
            $started = \microtime(true);
            \curl_multi_select($transfers, $monitor->timeToNextCheck());
            $monitor->countWait(\microtime(true) - $started);
        }
        return $replacement;
    }

    /** Records that the address of a node is malformed, and reports whether all addresses are. */
    private function recordMalformed(int $node): bool
    {
        $this->malformed[$node] = true;
        return \count($this->malformed) === \count($this->nodes);
    }

    private function unanswered(int $node, string $reason): string
    {
        return "no response from {$this->nodes[$node]}: $reason";
    }

    /** @return array<int, mixed> */
    private function options(int $node, string $url): array
    {
        return [\CURLOPT_URL => $this->nodes[$node] . $url] + $this->curlOptions();
    }

    /** @return array<int, mixed> The options of every cURL connection. Nodes serve HTTP/1.1 faster than HTTP/2. */
    private function curlOptions(): array
    {
        return [\CURLOPT_HTTP_VERSION => \CURL_HTTP_VERSION_1_1] + ($this->ca === null ? [] : [\CURLOPT_CAINFO => $this->ca]);
    }

    private static function isSnapshotEvent(mixed $event): bool
    {
        return \is_array($event) && \in_array($event['type'] ?? null, ['reservation.present', 'sku.present'], true);
    }

    /**
     * Yields the lines of a stream, but downloads a snapshot before it yields the first event. Nodes and proxies close
     * the connection of a slow reader, so the snapshot would otherwise restart every time.
     */
    private static function spoolSnapshot(\Generator $events): \Generator
    {
        for (; $events->valid(); $events->next()) {
            $spool = self::isSnapshotEvent($events->current()) ? \tmpfile() : false;
            if ($spool !== false) {
                // The events contain buyer IDs, which must not outlive a crash. Windows removes the file on closing.
                if (\PHP_OS_FAMILY !== 'Windows') {
                    \unlink(\stream_get_meta_data($spool)['uri'] ?? '');
                }
                $lines = self::downloadSnapshot($events, $spool);
                \rewind($spool);
                for (; $lines > 0; $lines--) {
                    yield \json_decode((string) \fgets($spool), true, flags: \JSON_THROW_ON_ERROR);
                }
                \fclose($spool);
            }
            yield $events->current();
        }
    }

    /**
     * Writes the lines of a stream to a file until the snapshot ends or a write fails, and returns their number. The
     * current element of the stream is then the first one that is not in the file.
     *
     * @param resource $spool
     */
    private static function downloadSnapshot(\Generator $events, mixed $spool): int
    {
        $lastSnapshotEventAt = \microtime(true);
        for ($lines = 0; \is_array($event = $events->current()); $events->next()) {
            if (self::isSnapshotEvent($event)) {
                $lastSnapshotEventAt = \microtime(true);
            }
            $isUpToDate = !isset($event['type']) && !isset($event['behind_since']);
            if ($isUpToDate || \microtime(true) - $lastSnapshotEventAt > self::MAX_SNAPSHOT_PAUSE) {
                break;
            }
            $line = \json_encode($event, \JSON_PRESERVE_ZERO_FRACTION) . "\n";
            if (@\fwrite($spool, $line) !== \strlen($line)) {
                break;
            }
            $lines++;
        }
        return $lines;
    }

    /** Yields the lines of a stream, followed by a StockadeError that describes why the stream ended. */
    private function stream(string $url, array $headers, int $tries = self::CERTIFICATE_TRIES): \Generator
    {
        $text = '';
        $node = $this->selector->current();
        $curl = \curl_init();
        \curl_setopt_array($curl, $this->options($node, $url) + [
            \CURLOPT_HTTPHEADER => $headers,
            \CURLOPT_CONNECTTIMEOUT_MS => (int) (1000 * (self::ATTEMPT + self::SLACK)),
            \CURLOPT_LOW_SPEED_LIMIT => 1,
            \CURLOPT_LOW_SPEED_TIME => self::SILENCE,
            \CURLOPT_WRITEFUNCTION => function (\CurlHandle $curl, string $part) use (&$text): int {
                $text .= $part;
                return \strlen($part);
            },
        ]);
        $transfer = \curl_multi_init();
        \curl_multi_add_handle($transfer, $curl);
        $monitor = \count($this->nodes) > 1 ? $this->monitor($node, \microtime(true)) : null;
        $monitor?->join($transfer);
        do {
            $running = self::advance($transfer, $curl) === null;
            $status = \curl_getinfo($curl, \CURLINFO_RESPONSE_CODE);
            while ($status === 200 && ($end = \strpos($text, "\n")) !== false) {
                $line = \substr($text, 0, $end);
                $text = \substr($text, $end + 1);
                $event = \json_decode($line, true);
                if (!self::hasFields($event, ['cursor'])) {
                    yield self::error(['status' => $status, 'text' => $line, 'body' => null], false, null);
                    return;
                }
                yield $event;
            }
            if ($status !== 0 || !$running || $monitor === null) {
                $monitor?->stop();
                \curl_multi_select($transfer);
            } elseif (($replacement = self::waitForTransfers($transfer, $monitor)) !== null) {
                $this->selector->leave($node, $replacement);
                yield new StockadeError($this->unanswered($node, NodeMonitor::UNRESPONSIVE), retryable: true);
                return;
            }
        } while ($running);
        if ($tries > 1 && \curl_errno($curl) === \CURLE_SSL_CACERT) {
            yield from $this->stream($url, $headers, $tries - 1);
            return;
        }
        $reason = $text ?: $this->unanswered($node, \curl_error($curl) ?: 'the event stream ended');
        $answer = ['status' => $status, 'text' => $reason, 'body' => \json_decode($text, true)];
        $answer['unbuildable'] = self::curlError($curl)->malformedAddress && $this->recordMalformed($node);
        yield self::error($answer, false, null);
    }

    /**
     * Reports whether a decoded body is an object with the given fields, rather than a proxy's login page, for example.
     *
     * @param list<string> $fields
     */
    private static function hasFields(mixed $body, array $fields): bool
    {
        if (!\is_array($body)) {
            return false;
        }
        foreach ($fields as $field) {
            if (!\array_key_exists($field, $body)) {
                return false;
            }
        }
        return true;
    }

    /** @param array{status: int, text: string, body: mixed, ...} $answer */
    private static function error(array $answer, bool $unknown, ?string $key): StockadeError
    {
        $problem = self::problem($answer);
        $reason = ($answer['status'] ? "unexpected response with HTTP status $answer[status]: " : '')
            . \substr($answer['text'], 0, 200);
        if ($problem) {
            $reason = "$problem[code]: $problem[detail]";
        }
        return new StockadeError($reason, $problem, $unknown, $key, $answer['id'] ?? null, !self::isRejection($answer));
    }

    /**
     * Returns the body of a response if it is a problem document from Stockade, and null otherwise.
     *
     * @param array{status: int, body: mixed, ...} $answer
     * @return array<string, mixed>|null
     */
    private static function problem(array $answer): ?array
    {
        $body = $answer['body'];
        $ours = \is_string($body['code'] ?? null) && \is_string($body['detail'] ?? null);
        return $ours && ($body['status'] ?? 0) === $answer['status'] ? $body : null;
    }

    private static function backoff(int $attempt): float
    {
        return \random_int(0, 1000) / 1000 * \min(1, 0.02 * 2 ** \min($attempt, 9));
    }
}
