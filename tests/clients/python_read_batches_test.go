package clients

import (
	"net/http"
	"testing"
)

// pythonReadBatchesPrelude extends pythonQueuePrelude with a client that sends batches. Its methods only queue their
// first attempt. The function drain sends all queued attempts, and returns the node and the request of each exchange.
const pythonReadBatchesPrelude = pythonQueuePrelude + `
import json
client = stockade.Stockade("first.invalid:1", "leader.invalid:1")
dispatcher = client._dispatcher.get()
dispatcher._batch_size = 256
lanes = []

def make(call):
    call.start(client._transport.failover, 10)
    lanes.append(enqueue_attempt(call)[0])
client._make = make

def drain(answer):
    sent = []
    client._transport.send = lambda node, exchange, request, limit: sent.append((node, request)) or answer
    while lanes:
        lanes.pop(0)._send_next()
    return sent

def read_turns():
    for buyer in "ann", "bob":
        client.availability("demo", buyer_id=buyer)
`

var pythonReadBatchScripts = map[string]string{
	"only a plain read for a buyer is a turn": `
for fields in {}, {"buyer_id": ""}, {"buyer_id": 7}, {"buyer_id": "ann", "consistency": "strong"}:
    client.availability("demo", **fields)
client.availability("~a/b", buyer_id="ann", consistency=None)
client.availability("demo", buyer_id="bob")
bodies = [request.body and json.loads(request.body) for _, request in drain(Answer(200))]
turns = [{"sku": "~a/b", "buyer_id": "ann"}, {"sku": "demo", "buyer_id": "bob"}]
assert bodies == [None] * 4 + [{"turns": turns}], bodies`,

	"reads ignore the preferred node": `
client._transport.failover.get().prefer("leader.invalid:1")
read_turns()
for _ in range(2):
    client.create_purchase_token(sku="demo")
    client.cancel("r-1")
sent = [(node, request.route.method, request.url) for node, request in drain(Answer(200, preferred_node="leader.invalid:1"))]
assert sent == [(0, "POST", "/v1/turns/batch"), (0, "POST", "/v1/tokens/batch"), (1, "POST", "/v1/actions/batch")], sent`,

	"a missing route affects nothing else, and is tried again after a minute": `
dispatcher._batch_size = 2  # The token has a rate limit.
read_turns()
drain(Answer(404, b'{"status":404,"code":"path-not-found","detail":"a test"}', request_id="1"))
for _ in range(4):
    client.cancel("r-1")
sizes = [len(json.loads(request.body).get("actions", ())) for _, request in drain(Answer(200))]
assert sizes == [2, 2], f"the batches of actions have {sizes} calls"
for now, want in (59, ["GET", "GET"]), (60, ["POST"]):
    read_turns()
    methods = [request.route.method for _, request in drain(Answer(200))]
    assert methods == want, f"the requests after {now} seconds are {methods}, want {want}"`,
}

func TestPythonBatchesReads(t *testing.T) {
	t.Parallel()
	for name, script := range pythonReadBatchScripts {
		t.Run(name, func(t *testing.T) { runPython(t, pythonReadBatchesPrelude+script, http.NotFound) })
	}
}
