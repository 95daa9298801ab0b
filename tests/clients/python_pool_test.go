package clients

import (
	"net/http"
	"testing"
)

// pythonPoolPrelude replaces the clock, the threads and the connections of a pool. The script runs each handshake itself.
const pythonPoolPrelude = `
import time, stockade
from unittest.mock import Mock
from stockade.pool import Claim, Pool

now = 0.0
time.monotonic = lambda: now
handshakes = []
stockade.pool.start_job = lambda job: handshakes.append(job) or True
stockade.timers.start_job = lambda job: True
connection = Mock()
pool = Pool(lambda: connection)

def add_claims(count):
    claims = [Claim(2.5) for _ in range(count)]
    for claim in claims:
        pool._add(claim, is_urgent=False)
    return claims

def abandon_handshakes(count):
    for claim in add_claims(count):
        pool._withdraw(claim)

def expect_handshakes(want):
    assert len(handshakes) == want, f"the pool started {len(handshakes)} handshakes, want {want}"
`

func TestPythonPacesHandshakes(t *testing.T) {
	t.Parallel()
	scripts := map[string]string{
		"a cold burst connects at once": `
add_claims(128)
expect_handshakes(128)`,
		"a call does not wait for an abandoned handshake": `
abandon_handshakes(2)
add_claims(1)
expect_handshakes(3)`,
		"two slow handshakes leave room for a burst": `
abandon_handshakes(2)
now += 1
add_claims(100)
expect_handshakes(2 + 40)`,
		"many slow handshakes leave room for two": `
abandon_handshakes(10)
now += 1
add_claims(100)
expect_handshakes(10 + 2)`,
		"a spare handshake serves a later call until it is slow": `
add_claims(1)
pool.keep(Mock())
add_claims(1)
expect_handshakes(1)
now += 1
stockade.timers.timers.get()._run_due()
handshakes.pop()()  # The timer has started this job.
expect_handshakes(2)`,
		"a call gets the result of its own handshake": `
first, second, third = add_claims(3)
handshakes[2]()
assert third.connection, "another call took the connection"
connection.connect.side_effect = ConnectionRefusedError()
handshakes[0]()
assert first.error and not second.error, "another call got the error"`,
	}
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) { runPython(t, pythonPoolPrelude+script, http.NotFound) })
	}
}
