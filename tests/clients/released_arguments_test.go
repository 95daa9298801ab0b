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

for key in b"order-1", ("order-1",), 4711, uuid.uuid4(), Sku.MUG:
    assert sent(client.pause, "mug", key=key)["Headers"]["key"] == str(key), key
assert sent(client.pause, "mug", key=0)["Headers"] != sent(client.pause, "mug", key=0)["Headers"], "two calls share the key 0"
assert sent(client.availabilities, skus=["mug"], buyer_id=b"ann")["Query"] == {"buyer_id": ["ann"]}
assert sent(client.pause, Sku.MUG)["Path"] == "/v1/skus/mug/pause"
assert sent(client.find_reservations, sku=Sku.MUG)["Query"] == {"sku": ["mug"]}
`
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "python"), Env: []string{"NODE=" + startEchoStub(t)}}
	shell.Run("python3 -B -", []byte(script))
}

// TestPHPArgumentForms checks that a number is the key of an item in a batch.
func TestPHPArgumentForms(t *testing.T) {
	t.Parallel()
	needClients(t)
	const script = `<?php
spl_autoload_register(fn ($class) => require 'src/' . basename(strtr($class, '\\', '/')) . '.php');
$client = new Stockade\Stockade(getenv('NODE'), timeout: 60);
foreach ($client->reserveBatch([['idempotency_key' => 4711], ['idempotency_key' => 4712.0]]) as $outcome) {
    echo $outcome->key, ';';
}
`
	shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "php"), Env: []string{"NODE=" + startEchoStub(t)}}
	if got, want := string(shell.Run("php", []byte(script))), "4711;4712;"; got != want {
		t.Errorf("the items had the keys %q, want %q", got, want)
	}
}
