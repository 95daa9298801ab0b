<?php

declare(strict_types=1);

namespace Stockade;

/** Why a call failed. getCode() has the reason, for programs, such as 'insufficient-stock'; '' if no node has answered. */
final class StockadeError extends \RuntimeException
{
    /**
     * @param array<string, mixed>|null $problem The last answer, with more about the reason.
     * @param bool $unknown True: the request may have been carried out; repeat the call with this key to find out.
     *                      False: this call has done nothing.
     * @param ?string $key The key that was sent.
     * @param ?string $requestId Of the last answer, as the log of its node has it.
     */
    public function __construct(
        string $message,
        public readonly ?array $problem = null,
        public readonly bool $unknown = false,
        public readonly ?string $key = null,
        public readonly ?string $requestId = null,
    ) {
        $again = $unknown && $key !== null ? "; it may have been done: repeat it with the key $key" : '';
        parent::__construct($message . $again);
        $this->code = $problem['code'] ?? '';
    }
}
