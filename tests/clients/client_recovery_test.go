package clients

// These tests check that a client returns to its starting address. queue.test.mjs does so for TypeScript.

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/tests/harness/proctest"
)

// failedChecks are the responses to a recovery check after which a client must not return. All but the first come from a
// proxy. They are written like the faults of faultyProxy.
var failedChecks = []string{"503 as shard-unavailable", "404", "late 404 as no-route", "late 401", "403", "late 429", "302", "200"}

// recoveringNodes serves two nodes under the paths /start and /other, which respond with their name as the reservation's
// ID. The node "start" fails all calls until it has responded to recovery checks with all of failedChecks.
type recoveringNodes struct {
	checks      atomic.Int64
	failedCalls atomic.Int64
}

// ServeHTTP implements http.Handler.
func (n *recoveringNodes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.Split(r.URL.Path, "/")[1]
	switch {
	case r.Method == http.MethodHead: // After a stall of the machine, a probe that succeeds could move the client.
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.Header.Get("Authorization") != "Bearer secret":
		writeErrorResponse(w, "401", false)
	case r.Method == http.MethodGet:
		n.serveCheck(w)
	case name == "start" && int(n.checks.Load()) <= len(failedChecks):
		n.failedCalls.Add(1)
		writeErrorResponse(w, "503 as shard-unavailable", false)
	default:
		fmt.Fprintf(w, `{"id":%q,"status":"canceled"}`, name)
	}
}

func (n *recoveringNodes) serveCheck(w http.ResponseWriter) {
	earlier := int(n.checks.Add(1)) - 1
	if earlier >= len(failedChecks) {
		writeErrorResponse(w, "404 as sku-not-found", false)
		return
	}
	fault, byProxy := strings.CutPrefix(failedChecks[earlier], "late ")
	writeErrorResponse(w, fault, byProxy)
}

func (n *recoveringNodes) expectOneFailedCall(t *testing.T) {
	t.Helper()
	if got := n.failedCalls.Load(); got != 1 {
		t.Errorf("%d calls failed at the starting node, want only the first", got)
	}
}

// TestPythonReturnsToStartingAddress advances the clock, and runs the background checks itself.
func TestPythonReturnsToStartingAddress(t *testing.T) {
	t.Parallel()
	nodes := &recoveringNodes{}
	runPython(t, fmt.Sprintf("failed_checks = %d", len(failedChecks))+`
import os, time, stockade
now = 0.0
time.monotonic = lambda: now
checks = []
stockade.transport.start_job = checks.append
client = stockade.Stockade(os.environ["NODE"] + "/start", os.environ["NODE"] + "/other", token="secret")

def expect(node, pending_checks):
    got = client.cancel("r")["id"], len(checks)
    assert got == (node, pending_checks), f"the node and the checks at {now} s are {got}, want {node} and {pending_checks}"

expect("other", 0)
for node_after_check in ["other"] * failed_checks + ["start"]:
    now += 59
    expect("other", 0)
    now += 1
    expect("other", 1)
    expect("other", 1)
    checks.pop()()
    expect(node_after_check, 0)
`, nodes.ServeHTTP)
	nodes.expectOneFailedCall(t)
}

// phpRecoveryPrelude defines passMinute, which ages the failures in APCu.
const phpRecoveryPrelude = phpPrelude + `
function newClient(): Stockade\Stockade {
    return new Stockade\Stockade([getenv('NODE') . '/start', getenv('NODE') . '/other'], token: 'secret', timeout: 60);
}

function passMinute(): void {
    foreach (new APCUIterator('/:failed:/') as $key => ['value' => $time]) {
        apcu_store($key, max(0, $time - 60));
    }
}
`

func startRecoveringNodes(t *testing.T) (nodes *recoveringNodes, phpEnv []string) {
	nodes = &recoveringNodes{}
	server := httptest.NewServer(nodes)
	t.Cleanup(server.Close)
	return nodes, phpEnvironment(&phpNode{Server: server})
}

// TestPHPWebRequestsReturnToStartingAddress makes one call in each web request, so a check outlasts the calls.
func TestPHPWebRequestsReturnToStartingAddress(t *testing.T) {
	t.Parallel()
	pool := startPHPFPM(t, "apc.enabled=1")
	nodes, env := startRecoveringNodes(t)
	await.Eventually(t, "a web request uses the starting node", func() error {
		if got := pool.request(phpRecoveryPrelude+`echo cancel('r', newClient()); passMinute();`, env); got != "start" {
			return fmt.Errorf("the web request printed %q", got)
		}
		return nil
	})
	nodes.expectOneFailedCall(t)
}

// TestPHPScriptReturnsToStartingAddress keeps one client, whose calls must advance the check.
func TestPHPScriptReturnsToStartingAddress(t *testing.T) {
	t.Parallel()
	needClients(t)
	nodes, env := startRecoveringNodes(t)
	earlierChecks := int64(len(failedChecks))
	nodes.checks.Store(earlierChecks) // The next check passes.
	const script = phpRecoveryPrelude + `
cancel('r', newClient());
passMinute();
$client = newClient();
for ($calls = 0; $calls < 3000 && cancel('r', $client) !== 'start'; $calls++) {
    usleep(10000);
}
echo cancel('r', $client);`
	shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: env}
	got := string(shell.Run("php -d apc.enable_cli=1", []byte(script)))
	if checks := nodes.checks.Load() - earlierChecks; got != "start" || checks != 1 {
		t.Errorf("the client uses the node %q after %d checks, want start after 1", got, checks)
	}
	nodes.expectOneFailedCall(t)
}

// TestPHPFailureEndsOnlyWithResponseOfStockade counts the failures that the workers share. Without curl_multi_exec, a
// client cannot check its starting address, and tries it with a call.
func TestPHPFailureEndsOnlyWithResponseOfStockade(t *testing.T) {
	t.Parallel()
	needClients(t)
	const script = phpRecoveryPrelude + `
require "$source/NodeSelector.php";
$worker = new Stockade\NodeSelector([getenv('NODE') . '/start', getenv('NODE') . '/other'], false);
$worker->leave($worker->current());
passMinute();
try {
    newClient()->cancel('r');
} catch (Stockade\StockadeError) {
}
echo count(array_filter(array_column(iterator_to_array(new APCUIterator('/:failed:.*start$/')), 'value')));`
	for response, want := range map[string]string{"403": "1", "404 as reservation-not-found": "0"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			writeErrorResponse(w, response, false)
		}))
		t.Cleanup(server.Close)
		shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: phpEnvironment(&phpNode{Server: server})}
		if got := string(shell.Run("php -d apc.enable_cli=1 -d disable_functions=curl_multi_exec", []byte(script))); got != want {
			t.Errorf("after the response %q, the workers remember %s failures, want %s", response, got, want)
		}
	}
}

// TestPHPWorkersShareOneRecoveryCheck uses two workers that have both read the failure before a check was due. The
// second worker must wait only until the check of the first has passed.
func TestPHPWorkersShareOneRecoveryCheck(t *testing.T) {
	t.Parallel()
	needClients(t)
	_, env := startRecoveringNodes(t)
	const script = phpRecoveryPrelude + `
require "$source/NodeSelector.php";
function newWorker(): Stockade\NodeSelector {
    $selector = new Stockade\NodeSelector(['start.invalid', 'other.invalid'], false);
    $selector->current();
    return $selector;
}
newWorker()->leave(0);
passMinute();
[$first, $second] = [newWorker(), newWorker()];
$duringCheck = [$first->claimRecoveryCheck(), $second->claimRecoveryCheck(), $second->claimRecoveryCheck()];
$first->returnTo(0);
echo json_encode([...$duringCheck, $second->claimRecoveryCheck()]);`
	shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: env}
	if got, want := string(shell.Run("php -d apc.enable_cli=1", []byte(script))), "[0,null,null,0]"; got != want {
		t.Errorf("the workers check the nodes %s, want %s", got, want)
	}
}

func TestPHPChildLeavesRecoveryCheckToParent(t *testing.T) {
	t.Parallel()
	needPHPSignals(t)
	_, env := startRecoveringNodes(t)
	const script = phpPrelude + `
require "$source/RecoveryCheck.php";
$process = 'parent';
// Without a URL, the check ends in its first step.
Stockade\RecoveryCheck::start([], function () use (&$process): void {
    echo $process;
});
if (pcntl_fork() === 0) {
    $process = 'child';
    exit;
}
pcntl_wait($status);`
	shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: env}
	if got := string(shell.Run("php", []byte(script))); got != "parent" {
		t.Errorf("the check ended in %q, want only in the parent", got)
	}
}

// TestPHPRecoveryCheckOfRareCaller lets a node give up on a TLS handshake that the script does not advance.
func TestPHPRecoveryCheckOfRareCaller(t *testing.T) {
	t.Parallel()
	needClients(t)
	_, env := startRecoveringNodes(t)
	const script = phpPrelude + `
require "$source/RecoveryCheck.php";
$node = stream_socket_server('tcp://127.0.0.1:0');
$options = [CURLOPT_URL => 'https://' . stream_socket_get_name($node, false), CURLOPT_PROXY => ''];
$result = null;
Stockade\RecoveryCheck::start($options, function (...$arguments) use (&$result): void {
    $result = $arguments;
});
Stockade\RecoveryCheck::advanceAll();
fclose(stream_socket_accept($node));
while ($result === null) {
    sleep(3);
    Stockade\RecoveryCheck::advanceAll();
}
echo json_encode($result);`
	shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: env}
	if got, want := string(shell.Run("php", []byte(script))), `[0,"",true]`; got != want {
		t.Errorf("the check ended with %s, want %s, which blames the script's pause", got, want)
	}
}
