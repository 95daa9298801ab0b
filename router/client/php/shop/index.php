<?php

// A small shop that tells no lie, whatever is lost on the way.
// Beside "stockade dev": php -S 127.0.0.1:8080 -t router/client/php/shop
// STOCKADE_URL and STOCKADE_OPS_URL name another cluster.

declare(strict_types=1);

use Stockade\Stockade;
use Stockade\StockadeError;

spl_autoload_register(fn (string $class) => require __DIR__ . '/../src/' . basename(strtr($class, '\\', '/')) . '.php');

const PRODUCTS = ['mug', 'tee'];
const WORDS = [
    'ordering' => 'We are looking for your order. Please reload the page.',
    'held' => 'It is held for you.',
    'paying' => 'We are finishing your payment. Please reload the page.',
    'paid' => 'Paid. Thank you!',
    'refunding' => 'We are taking it back. Please reload the page.',
    'refunded' => 'You have your money back.',
    'kept' => 'It is too late to give it back.',
    'refused' => 'It is not to be had. Nothing was paid.',
];
/** What a buyer can do with an order, and what it is then. */
const BUTTONS = ['held' => ['pay', 'paying'], 'paid' => ['refund', 'refunding']];

/** Does the step that an order waits for. Without a clear answer it goes on waiting, and the same call is made again. */
function advance(Stockade $stockade, string $buyer, string $key, array &$order): void
{
    try {
        if ($order['status'] === 'ordering') {
            $held = $stockade->reserve(lines: $order['lines'], buyer_id: $buyer, ttl_seconds: 1800, key: $key);
            [$order['id'], $order['status']] = [$held['id'], 'held'];
        }
        if ($order['status'] === 'held') {
            if ($stockade->getReservation($order['id'])['status'] !== 'reserved') { // its time is over
                $order['status'] = 'refused';
            }
        } elseif ($order['status'] === 'paying') {
            $stockade->confirm($order['id']); // take the money after this
            $order['status'] = 'paid';
        } elseif ($order['status'] === 'refunding') {
            $stockade->return($order['id'], lines: $order['lines'], key: "refund-$key");
            $order['status'] = 'refunded';
        }
    } catch (StockadeError $error) {
        if (!$error->unknown && in_array($error->problem['status'] ?? 0, [400, 404, 409, 410], true)) {
            $order['status'] = $order['status'] === 'refunding' ? 'kept' : 'refused';
        }
    }
}

/** Notes what a form asks for. The page has made the order's key, so a second click orders nothing more. */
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

/** How many units are for sale. A product that Stockade does not know gets five. */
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
$_SESSION['orders'] ??= []; // yours are in your database, before any call is made for them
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
  <b><?= WORDS[$order['status']] ?></b><input type="hidden" name="order" value="<?= $key ?>">
    <?php if ([$button] = BUTTONS[$order['status']] ?? null) : ?>
  <button name="do" value="<?= $button ?>"><?= $button ?></button>
    <?php endif ?>
</p></form>
<?php endforeach ?>
