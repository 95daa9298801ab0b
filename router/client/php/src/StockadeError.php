<?php

declare(strict_types=1);

namespace Stockade;

/**
 * The error of a failed call or webhook verification.
 *
 * getCode() returns the machine-readable error code as a string, such as 'insufficient-stock'. It returns '' if
 * Stockade sent no error response.
 */
final class StockadeError extends \RuntimeException
{
    /**
     * What the error means for an order. Only 'rejected' may end the order. After 'temporary' or 'unknown', repeat the
     * call later with the same key. After 'invalid', correct the request, token, address or cluster first.
     *
     * @var 'rejected'|'temporary'|'unknown'|'invalid'
     */
    public readonly string $kind;

    /**
     * @param array<string, mixed>|null $problem The problem document of the last response, if Stockade sent one.
     * @param bool $unknown Whether the request may have taken effect. If so, repeat the call with the same key to
     *     learn the outcome. Otherwise, this call changed nothing.
     * @param ?string $key The idempotency key that was sent.
     * @param ?string $requestId The Request-Id of the last response, to find the request in the node's log.
     * @param bool $retryable Whether the client retries such a failure.
     */
    public function __construct(
        string $message,
        public readonly ?array $problem = null,
        public readonly bool $unknown = false,
        public readonly ?string $key = null,
        public readonly ?string $requestId = null,
        bool $retryable = false,
    ) {
        $again = $unknown && $key !== null ? "; outcome unknown: retry with idempotency key $key" : '';
        parent::__construct($message . $again);
        $this->code = $problem['code'] ?? '';
        $stated = $problem['kind'] ?? null; // A gateway's error has no kind, so it never ends an order.
        $isKindKnown = in_array($stated, ['rejected', 'temporary', 'unknown'], true);
        $this->kind = match (true) {
            $stated === 'invalid', !$isKindKnown && !$retryable => 'invalid',
            $unknown => 'unknown',
            $stated === 'rejected' => 'rejected',
            default => 'temporary', // This includes a stated 'unknown', because a read has no unknown outcome.
        };
    }
}
