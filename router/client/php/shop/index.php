<?php

// A sample storefront that reserves, sells and refunds orders. It shows each buyer the correct order status even if
// requests or responses are lost.
// Start "stockade dev", and then run: php -S 127.0.0.1:8080 -t router/client/php/shop
// To use another cluster, set STOCKADE_URL (data port) and STOCKADE_OPS_URL (admin port).

declare(strict_types=1);

use Stockade\Stockade;
use Stockade\StockadeError;

spl_autoload_register(fn (string $class) => require __DIR__ . '/../src/' . basename(strtr($class, '\\', '/')) . '.php');

const PRODUCTS = ['mug', 'tee'];
const MESSAGES = [
    'ordering' => 'We are processing your order. Please reload the page.',
    'reserved' => 'Your items are reserved.',
    'paying' => 'We are processing your payment. Please reload the page.',
    'paid' => 'Paid. Thank you!',
    'refunding' => 'We are processing your refund. Please reload the page.',
    'refunded' => 'Your order was refunded.',
    'refund_rejected' => 'This order can no longer be refunded.',
    'rejected' => 'These items are not available. You were not charged.',
];
/** Maps an order's status to the action that the buyer can take and the status that follows. */
const BUTTONS = ['reserved' => ['pay', 'paying'], 'paid' => ['refund', 'refunding']];

/**
 * Performs the order's pending step. If the outcome is unknown or Stockade is unavailable, the order keeps its
 * status, and the next page load repeats the same call.
 */
function advance(Stockade $stockade, string $buyer, string $key, array &$order): void
{
    try {
        if ($order['status'] === 'ordering') {
            $reservation = $stockade->reserve(lines: $order['lines'], buyer_id: $buyer, ttl_seconds: 1800, key: $key);
            [$order['id'], $order['status']] = [$reservation['id'], 'reserved'];
        }
        if ($order['status'] === 'reserved') {
            // Read the current state, because the reservation may have expired.
            if ($stockade->getReservation($order['id'])['status'] !== 'reserved') {
                $order['status'] = 'rejected';
            }
        } elseif ($order['status'] === 'paying') {
            $stockade->confirm($order['id']); // Capture the payment after this succeeds.
            $order['status'] = 'paid';
        } elseif ($order['status'] === 'refunding') {
            $stockade->return($order['id'], lines: $order['lines'], key: "refund-$key");
            $order['status'] = 'refunded';
        }
    } catch (StockadeError $error) {
        if (!$error->unknown && in_array($error->problem['status'] ?? 0, [400, 404, 409, 410], true)) {
            $order['status'] = $order['status'] === 'refunding' ? 'refund_rejected' : 'rejected';
        }
    }
}

/**
 * Records the buyer's action. The form contains the order's idempotency key, so a double click does not
 * create a second order.
 */
function act(array &$orders, array $form): void
{
    [$key, $do] = [(string) ($form['order'] ?? ''), $form['do'] ?? ''];
    $lines = array_map(fn (string $sku) => ['sku' => $sku, 'quantity' => (int) ($form[$sku] ?? 0)], PRODUCTS);
    $lines = array_values(array_filter($lines, fn (array $line) => $line['quantity'] > 0));
    [$button, $next] = BUTTONS[$orders[$key]['status'] ?? ''] ?? [null, null];
    if ($do === 'order' && $lines && preg_match('/^[\w-]{36}$/D', $key)) {
        $orders[$key] ??= ['lines' => $lines, 'status' => 'ordering'];
    } elseif ($do === $button) {
        $orders[$key]['status'] = $next;
    }
}

/** Returns the number of available units. If the SKU does not exist, it is created with five units. */
function left(Stockade $stockade, string $sku): string
{
    try {
        return (string) $stockade->availability($sku)['available'];
    } catch (StockadeError $error) {
        if ($error->getCode() !== 'sku-not-found') {
            return 'some';
        }
    }
    $stock = new Stockade(getenv('STOCKADE_OPS_URL') ?: 'http://127.0.0.1:8401');
    $stock->putSku($sku, on_hand: 5, if_none_match: '*', key: "shop-$sku");
    return '5';
}

$stockade = new Stockade(getenv('STOCKADE_URL') ?: 'http://127.0.0.1:8400');
session_start(['name' => 'buyer', 'cookie_samesite' => 'Lax', 'cookie_httponly' => true]);
$_SESSION['orders'] ??= []; // A real shop saves each order in its database before it calls Stockade.
if ($_SERVER['REQUEST_METHOD'] === 'POST') {
    act($_SESSION['orders'], $_POST);
    header('Location: /', response_code: 303);
    exit;
}
foreach (array_keys($_SESSION['orders']) as $key) {
    advance($stockade, hash('sha256', session_id()), $key, $_SESSION['orders'][$key]);
}
?>
<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Shop</title>
<h1>Shop</h1>
<form method="post">
<?php foreach (PRODUCTS as $sku) : ?>
  <p><label><input type="number" name="<?= $sku ?>" value="0" min="0"> × <?= $sku ?>, <?= left($stockade, $sku) ?> left</label></p>
<?php endforeach ?>
  <input type="hidden" name="order" value="<?= Stockade::newKey() ?>"><button name="do" value="order">order</button>
</form>
<h2>Orders</h2>
<?php foreach ($_SESSION['orders'] as $key => $order) : ?>
<form method="post"><p>
    <?= implode(', ', array_map(fn (array $line) => "$line[quantity] × $line[sku]", $order['lines'])) ?>:
  <b><?= MESSAGES[$order['status']] ?></b><input type="hidden" name="order" value="<?= $key ?>">
    <?php if ([$button] = BUTTONS[$order['status']] ?? null) : ?>
  <button name="do" value="<?= $button ?>"><?= $button ?></button>
    <?php endif ?>
</p></form>
<?php endforeach ?>
