package clients

import (
	"path/filepath"
	"testing"

	"stockade/tests/harness/proctest"
)

// TestPythonArgumentForms checks values that are not strings, but have a text that callers rely on.
func TestPythonArgumentForms(t *testing.T) {
	t.Parallel()
	needClients(t)
	const script = `
import enum, json, os, uuid
from stockade import Stockade, StockadeError
client = Stockade(os.environ["NODE"], timeout=60)

def sent(method, *subject, **fields):
    try:
        method(*subject, **fields)
    except StockadeError as error:
        return json.loads(error.problem["detail"])

class Sku(str, enum.Enum):
    MUG = "mug"

for key in b"order-1", ("order-1",), 4711, 0, uuid.uuid4(), Sku.MUG:
    assert sent(client.pause, "mug", key=key)["Headers"]["key"] == str(key), key
assert sent(client.availabilities, skus=["mug"], buyer_id=b"ann")["Query"] == {"buyer_id": ["ann"]}
assert sent(client.pause, Sku.MUG)["Path"] == "/v1/skus/mug/pause"
assert sent(client.find_reservations, sku=Sku.MUG)["Query"] == {"sku": ["mug"]}
assert sent(client.reserve, sku="mug", quantity=1, wait_ms=None)

class Plain(enum.Enum):
    MUG = "mug"

for call in lambda: client.pause(Plain.MUG), lambda: client.reserve_batch(reservations=[("mug", 1)]):
    try:
        call()
    except TypeError:
        continue
    raise AssertionError("a value without a form in the request was accepted")
`
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: []string{"NODE=" + startEchoStub(t)}}
	shell.Run("python3 -B -", []byte(script))
}

// TestPHPArgumentForms checks the keys of a batch, and an object whose public properties are unset.
func TestPHPArgumentForms(t *testing.T) {
	t.Parallel()
	needClients(t)
	const script = `<?php
spl_autoload_register(fn ($class) => require 'src/' . basename(strtr($class, '\\', '/')) . '.php');
$client = new Stockade\Stockade(getenv('NODE'), timeout: 60);
foreach ($client->reserveBatch([['idempotency_key' => 4711], ['idempotency_key' => 4712.0]]) as $outcome) {
    echo $outcome->key, ';';
}
ini_set('error_log', getenv('LOG'));
$batches = ['berlin' => [['sku' => 'mug']], 'paris' => [['sku' => 'mug']]];
array_walk($batches, $client->reserveBatch(...));
echo substr_count(file_get_contents(getenv('LOG')), 'ignores its second argument'), ' warning;';
class Metadata { public string $color; }
try {
    $client->patchSku('mug', metadata: new Metadata());
} catch (Stockade\StockadeError) {
    echo 'sent;';
}
`
	env := []string{"NODE=" + startEchoStub(t), "LOG=" + filepath.Join(t.TempDir(), "errors")}
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "php"), Env: env}
	if got, want := string(shell.Run("php", []byte(script))), "4711;4712;1 warning;sent;"; got != want {
		t.Errorf("the script printed %q, want %q", got, want)
	}
}

// TestPHPArgumentPositions checks the methods that have gained or lost an argument.
func TestPHPArgumentPositions(t *testing.T) {
	t.Parallel()
	needClients(t)
	const script = `<?php
spl_autoload_register(fn ($class) => require 'src/' . basename(strtr($class, '\\', '/')) . '.php');
$client = new Stockade\Stockade(getenv('NODE'), timeout: 60);
foreach ([
    fn () => $client->move('mug', 'cup', 1, null, 'move-1'),
    fn () => $client->move('mug', 'cup', 1, '2030-01-02T03:04:05Z'),
    fn () => $client->resume('mug', 'resume-1'),
    fn () => $client->patchSku('mug', '"7"', key: 'patch-1', low_at: 1),
] as $call) {
    try {
        $call();
    } catch (Stockade\StockadeError $error) {
        echo implode(' ', json_decode($error->problem['detail'], true)['Headers']), ';';
    } catch (InvalidArgumentException) {
        echo 'not sent;';
    }
}
`
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "php"), Env: []string{"NODE=" + startEchoStub(t)}}
	if got, want := string(shell.Run("php", []byte(script))), `move-1;not sent;resume-1;"7" patch-1;`; got != want {
		t.Errorf("the script printed %q, want %q", got, want)
	}
}
