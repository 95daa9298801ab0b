package clients

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/rounds"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/proctest"
)

// phpFPM is a pool that starts a new worker for each web request, so that only APCu can carry state between them.
type phpFPM struct {
	t      *testing.T
	socket string
}

func startPHPFPM(t *testing.T, setting string) *phpFPM {
	t.Helper()
	needClients(t)
	program := suite.RequireProgram(t, "/usr/sbin/php-fpm*")
	suite.RequireProgram(t, "cgi-fcgi")
	dir := t.TempDir()
	pool := &phpFPM{t: t, socket: filepath.Join(dir, "s")}
	const config = "[global]\nerror_log=%s/log\n[shop]\nlisten=%s\npm=static\npm.max_children=2\npm.max_requests=1\n"
	configFile := testfile.Write(t, "fpm.conf", fmt.Sprintf(config, dir, pool.socket))
	cmd := exec.CommandContext(t.Context(), program, "-F", "-R", "-y", configFile, "-d", setting)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // This stops the workers too.
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	await.Eventually(t, "PHP-FPM accepts connections", func() error {
		conn, err := net.Dial("unix", pool.socket)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return pool
}

// request runs a script in one web request, and returns its output.
func (p *phpFPM) request(script string, env []string) string {
	p.t.Helper()
	cmd := exec.CommandContext(p.t.Context(), "cgi-fcgi", "-bind", "-connect", p.socket)
	cmd.Env = append([]string{"REQUEST_METHOD=GET", "SCRIPT_FILENAME=" + testfile.Write(p.t, "index.php", script)}, env...)
	out, err := cmd.CombinedOutput()
	head, body, _ := strings.Cut(string(out), "\r\n\r\n")
	if err != nil || strings.Contains(head, "PHP message") {
		p.t.Fatalf("the web request returned %s (%v), want no error", out, err)
	}
	return body
}

// TestPHPRemembersNodes makes three web requests with two calls each, and counts the calls that a frozen node delays.
func TestPHPRemembersNodes(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, setting string
		frozen        int
		wantNodes     string // A regular expression for the nodes that served the calls.
		wantDelayed   int64
	}{
		{"the leader", "apc.enabled=1", 1, "022222", 0},
		{"a frozen first node", "apc.enabled=1", 0, "[12]22222", 1},
		{"a frozen leader", "apc.enabled=1", 2, "000000", 1},
		{"a frozen leader without APCu", "apc.enabled=0", 2, "000000", 0},
		{"a frozen first node without APCu", "disable_functions=apcu_store", 0, "[12]{6}", 3},
	} {
		pool := startPHPFPM(t, row.setting)
		rounds.Run(t, minProbeStall, func(round *rounds.Round) {
			nodes := startPreferringNodes(t)
			nodes.frozen[row.frozen].Store(true)
			var served []byte
			for range 3 {
				served = append(served, pool.request(stepScripts["php"].script, nodes.environment("write write"))...)
			}
			delayed := nodes.unanswered.Load()
			round.ExpectUnlessStalled(delayed == row.wantDelayed && regexp.MustCompile(row.wantNodes).Match(served),
				"%s: got the nodes %s and %d delayed calls, want %s and %d", row.name, served, delayed, row.wantNodes, row.wantDelayed)
		})
	}
}

// TestPHPTriesCutOffNodeLast checks that a web request skips a node at which an earlier one found no leader, even when
// that node is next in its list.
func TestPHPTriesCutOffNodeLast(t *testing.T) {
	t.Parallel()
	pool := startPHPFPM(t, "apc.enabled=1")
	var cutOffRequests atomic.Int64
	cutOff := startPHPNode(t, "http", func(w http.ResponseWriter, _ *http.Request) bool {
		cutOffRequests.Add(1)
		writeErrorResponse(w, "503 as shard-unavailable", false)
		return true
	})
	healthy := startPHPNode(t, "http", nil)
	gone := unreachableNode(t)
	for _, nodes := range [][]string{{cutOff.URL, healthy.URL, gone}, {gone, cutOff.URL, healthy.URL}} {
		script := phpPrelude + `echo cancel('r', new Stockade\Stockade(explode(' ', getenv('NODES')), timeout: 60));`
		if got := pool.request(script, append(phpEnvironment(healthy), "NODES="+strings.Join(nodes, " "))); got != "r" {
			t.Errorf("the web request printed %q, want r", got)
		}
	}
	if got := cutOffRequests.Load(); got != 1 {
		t.Errorf("the cut-off node got %d requests, want 1", got)
	}
}

// TestPHPPurchaseTokenProvesNoLeader lets a cut-off node sign a token for another worker while a call is late.
func TestPHPPurchaseTokenProvesNoLeader(t *testing.T) {
	t.Parallel()
	pool := startPHPFPM(t, "apc.enabled=1")
	healthy := startPHPNode(t, "http", nil)
	run := func(firstNode, statement string) string {
		script := phpPrelude + `$client = new Stockade\Stockade([getenv('FIRST'), getenv('NODE')], timeout: 60);` + statement
		return pool.request(script, append(phpEnvironment(healthy), "FIRST="+firstNode))
	}
	var failedRequests atomic.Int64
	cutOff := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead || r.URL.Path == "/v1/tokens" {
			_, _ = fmt.Fprint(w, `{"token":"t","expires_at":"2100-01-01T00:00:00.000Z"}`)
			return
		}
		failedRequests.Add(1)
		time.Sleep(probeDelay)
		// After a stall of the machine, this request can go to the other node, which has no tokens.
		run("http://"+r.Host, `try { $client->createPurchaseToken('hat', 'buyer'); } catch (Stockade\StockadeError) {}`)
		writeErrorResponse(w, "503 as shard-unavailable", false)
	}))
	defer cutOff.Close()
	for range 2 {
		if got := run(cutOff.URL, `echo cancel('r', $client);`); got != "r" {
			t.Errorf("the web request printed %q, want r", got)
		}
	}
	if got := failedRequests.Load(); got != 1 {
		t.Errorf("%d requests failed at the cut-off node, want 1", got)
	}
}

// TestPHPRandomStart forks workers from a process that has used its client. Each worker reads with that client, and
// then with two new ones, as later web requests would. All processes share APCu.
func TestPHPRandomStart(t *testing.T) {
	t.Parallel()
	needPHPSignals(t)
	const script = phpPrelude + `
$newClient = fn () => new Stockade\Stockade(explode(' ', getenv('NODES')), timeout: 60, randomStart: true);
$inherited = $newClient();
$inherited->getReservation('r');
for ($worker = 0; $worker < 40; $worker++) {
    if (pcntl_fork() === 0) {
        foreach ([$inherited, $newClient(), $newClient()] as $client) {
            echo $client->getReservation('r')['id'];
        }
        echo ' ';
        posix_kill(getmypid(), SIGKILL); // The shutdown of PHP is slow.
    }
    pcntl_wait($status);
}`
	for _, row := range []struct {
		name        string
		isFirstDown bool
		want        []string // The distinct outputs of the workers.
	}{
		{"healthy nodes", false, []string{"000", "111", "222"}},
		{"a failed node", true, []string{"111", "222"}},
	} {
		rounds.Run(t, minProbeStall, func(round *rounds.Round) {
			nodes := startPreferringNodes(t)
			var failedRequests atomic.Int64
			if row.isFirstDown {
				down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					failedRequests.Add(1)
					writeErrorResponse(w, "503 as shard-unavailable", false)
				}))
				defer down.Close()
				nodes.urls[0] = down.URL
			}
			shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: nodes.environment("")}
			got := strings.Fields(string(shell.Run("php -d apc.enable_cli=1", []byte(script))))
			slices.Sort(got)
			got = slices.Compact(got)
			round.ExpectUnlessStalled(slices.Equal(got, row.want) && failedRequests.Load() <= 1,
				"%s: the workers used the nodes %q, and %d requests failed, want %q and at most 1", row.name, got, failedRequests.Load(), row.want)
		})
	}
}

// TestPHPTreatsTokenAsRead makes a call that is a read, although its method is POST.
func TestPHPTreatsTokenAsRead(t *testing.T) {
	t.Parallel()
	var preferredNodeRequests atomic.Int64
	preferred := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			preferredNodeRequests.Add(1)
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer preferred.Close()
	node := startPHPNode(t, "http", func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set(api.HeaderPreferredNode, preferred.Listener.Addr().String())
		return false
	})
	// This 403 is no problem document, which leaves the outcome of a write unknown. Unlike a 404, it causes no failover.
	node.Config.Handler.(*http.ServeMux).HandleFunc("POST /v1/tokens", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	})
	const script = phpPrelude + `
$client = new Stockade\Stockade([getenv('NODE'), getenv('PREFERRED')], timeout: 60);
$client->cancel('r');
try {
    $client->createPurchaseToken('hat', 'buyer');
} catch (Stockade\StockadeError $error) {
    echo $error->unknown ? 'unknown' : 'known';
}`
	shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: append(phpEnvironment(node), "PREFERRED="+preferred.URL)}
	rounds.Run(t, minProbeStall, func(round *rounds.Round) {
		got := string(shell.Run("php", []byte(script)))
		requests := preferredNodeRequests.Swap(0)
		round.ExpectUnlessStalled(got == "known" && requests == 0,
			"the outcome is %s after %d requests to the preferred node, want known and 0", got, requests)
	})
}

func TestPHPUnbuildableRequest(t *testing.T) {
	t.Parallel()
	pool := startPHPFPM(t, "apc.enabled=1")
	node := startPHPNode(t, "http", nil)
	for _, arguments := range []string{
		`$node, token: "first\nsecond"`, `$node, token: "a\0b"`, `"{$node}000"`, `["x$node", "$node x"]`,
	} {
		script := phpPrelude + `$node = getenv('NODE');
$client = new Stockade\Stockade(` + arguments + `);
foreach ([fn () => $client->cancel('r')['id'], fn () => $client->watch()->current()] as $call) {
    try {
        echo $call();
    } catch (Stockade\StockadeError $error) {
        echo $error->kind, $error->unknown ? ', unknown;' : ';';
    }
}`
		if got, want := pool.request(script, phpEnvironment(node)), "invalid;invalid;"; got != want {
			t.Errorf("a client for %s printed %q, want %q", arguments, got, want)
		}
	}
	node.expectConnections(t, 0)
	expectPHPOutput(t, node, `echo cancel('r', new Stockade\Stockade(['x' . getenv('NODE'), getenv('NODE')], timeout: 60));`, "r")
}
