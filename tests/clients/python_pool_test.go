package clients

import (
	"net/http"
	"testing"

	"stockade/internal/certs"
)

// pythonPoolPrelude replaces the clock, the threads and the connections of a pool. The script runs each handshake itself.
const pythonPoolPrelude = `
import itertools, time, stockade
from unittest.mock import Mock
from stockade.pool import Claim, Pool

now = 0.0
time.monotonic = lambda: now
handshakes = []
stockade.pool.start_job = lambda job: handshakes.append(job) or True
pool = Pool(lambda hints: Mock(hints=hints))
stockade.pool.is_reusable = lambda socket: True

def add_claims(use, count):
    claims = [Claim(use, 2.5) for _ in range(count)]
    pool._claims[use] += claims
    pool._start_handshakes(use)
    return claims

def expect_handshakes(want):
    assert len(handshakes) == want, f"the pool started {len(handshakes)} handshakes, want {want}"

def advance(seconds):
    global now
    now += seconds
    for use in pool._claims:
        pool._start_handshakes(use)
`

func TestPythonPool(t *testing.T) {
	t.Parallel()
	scripts := map[string]string{
		"a burst opens two connections at a time": `
add_claims("combined", 100)
expect_handshakes(2)
handshakes[0]()
expect_handshakes(3)`,
		"all uses of a crowd open two additional connections at a time": `
for use in "combined", "single", "wait":
    add_claims(use, 1)
    handshakes.pop()()
    add_claims(use, 100)
advance(3)
expect_handshakes(2)
add_claims("action", 100)
expect_handshakes(4)`,
		"a connection is additional while the first one is open": `
def connect():
    (claim,) = add_claims("wait", 1)
    handshakes.pop()()
    return claim.connection
first, second = connect(), connect()
first.sock = None
hints = [first.hints, second.hints, connect().hints]
assert hints == [(), ("` + certs.AdditionalHint + `",), ()], f"got the hints {hints}, want one for the second connection"`,
		"a silent address gets two more handshakes after a second": `
add_claims("wait", 100)
advance(1)
expect_handshakes(4)`,
		"a slow handshake keeps its turn while the address responds": `
add_claims("wait", 100)
advance(0.9)
pool.keep(Mock(use="action"))
advance(0.9)
expect_handshakes(2)`,
		"stuck handshakes hold up actions for only a second while the address responds": `
add_claims("action", 100)
advance(0.9)
pool.keep(Mock(use="wait"))
advance(0.2)
expect_handshakes(4)`,
		"a waiting call notices that the handshakes have stopped counting": `
add_claims("wait", 2)
time.monotonic = itertools.count(step=0.3).__next__
stockade.pool.start_job = lambda job: job() or True
assert pool.take(Claim("wait", 60))`,
		"an action does not wait for the handshakes of the crowd": `
for use in "combined", "single", "wait":
    add_claims(use, 100)
(action,) = add_claims("action", 1)
handshakes[-1]()
assert action.connection, "the action has no handshake of its own"`,
		"an action gets the next connection of the crowd": `
add_claims("single", 100)
(action,) = add_claims("action", 1)
pool.keep(Mock(use="single"))
assert action.connection, "a token took the connection"`,
		"the crowd does not take the connection of an action": `
pool.keep(Mock(use="action"))
for use in "combined", "single", "wait":
    assert not add_claims(use, 1)[0].connection, f"the use {use} took the connection"`,
		"shared reads and tokens keep their own connections": `
tokens, reads = add_claims("single", 100), add_claims("combined", 100)
pool.keep(Mock(use="single"))
assert tokens[0].connection, "a read took the connection of the tokens"
pool.keep(Mock(use="combined"))
assert reads[0].connection, "a token took the connection of the reads"`,
		"a lone caller needs one connection": `
connection = Mock(use="combined")
for use in "single", "combined", "action":
    pool.keep(connection)
    assert pool.take(Claim(use, 0)) is connection`,
		"a call gets the result of its own handshake": `
first, second, third = add_claims("combined", 3)
handshakes[1]()
assert second.connection, "another call took the connection"
pool._new_connection = Mock(side_effect=ConnectionRefusedError())
handshakes[2]()
assert third.error and first.wakeup.empty(), "another call got the error"`,
	}
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) { runPython(t, pythonPoolPrelude+script, http.NotFound) })
	}
}

// TestPythonLoadsSystemCAsOnce keeps that slow step out of the handshake of a confirmation.
func TestPythonLoadsSystemCAsOnce(t *testing.T) {
	t.Parallel()
	runPython(t, `
from stockade.connection import URGENT_HINT, Trust
trust = Trust(None)
assert trust.context((URGENT_HINT,)) is trust.context(()), "an urgent connection loaded the system's CAs again"`, http.NotFound)
}
