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
     * @param array<string, mixed>|null $problem The problem document of the last response, if Stockade sent one.
     * @param bool $unknown Whether the request may have taken effect. If so, repeat the call with the same key to
     *     learn the outcome. Otherwise, this call changed nothing.
     * @param ?string $key The idempotency key that was sent.
     * @param ?string $requestId The Request-Id of the last response, to find the request in the node's log.
     */
    public function __construct(
        string $message,
        public readonly ?array $problem = null,
        public readonly bool $unknown = false,
        public readonly ?string $key = null,
        public readonly ?string $requestId = null,
    ) {
        $again = $unknown && $key !== null ? "; outcome unknown: retry with idempotency key $key" : '';
        parent::__construct($message . $again);
        $this->code = $problem['code'] ?? '';
    }
}
