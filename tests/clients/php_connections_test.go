package clients

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/proctest"
)

// phpPrelude starts every script. It loads the client without an autoloader, and treats every warning as an error, even
// a suppressed one. The function cancel returns the ID in the response, or describes the error.
const phpPrelude = `<?php
$source = $_SERVER['SOURCE'] ?? getenv('SOURCE'); // One test disables getenv.
require "$source/Client.php";
require "$source/Stockade.php";
require "$source/StockadeError.php";
set_error_handler(fn (int $level, string $message) => throw new ErrorException($message));

function client(?string $node = null, float $timeout = 60): Stockade\Stockade {
    return new Stockade\Stockade($node ?? getenv('NODE'), ca: getenv('CA') ?: null, timeout: $timeout);
}

function cancel(string $id, ?Stockade\Stockade $client = null): string {
    try {
        return ($client ?? client())->cancel($id)['id'];
    } catch (Stockade\StockadeError $error) {
        return ($error->getCode() ?: 'failed') . ($error->unknown ? ', unknown' : '');
    }
}
`

// phpNode is a stub that responds to a cancellation with the ID in its path. It rejects the ID "unauthorized".
type phpNode struct {
	*httptest.Server
	authority   string // The path of the CA certificate, if the stub uses TLS.
	connections *connectionTracker
	onProbe     atomic.Pointer[http.HandlerFunc]
}

// startPHPNode starts a stub. If intercept is not nil, it sees each request first, and returns true if it has responded.
func startPHPNode(t *testing.T, scheme string, intercept func(w http.ResponseWriter, r *http.Request) bool) *phpNode {
	t.Helper()
	needClients(t)
	node := &phpNode{}
	handler := http.NewServeMux()
	handler.HandleFunc("POST /v1/reservations/{id}/cancel", func(w http.ResponseWriter, r *http.Request) {
		switch id := r.PathValue("id"); {
		case intercept != nil && intercept(w, r):
		case id == "unauthorized":
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"status":401,"code":"unauthorized","detail":"the token is unknown"}`)
		default:
			fmt.Fprintf(w, `{"id":%q,"status":"canceled"}`, id)
		}
	})
	handler.HandleFunc("HEAD /problems/overloaded", func(w http.ResponseWriter, r *http.Request) {
		if onProbe := node.onProbe.Load(); onProbe != nil {
			(*onProbe)(w, r)
		}
	})
	node.Server = httptest.NewUnstartedServer(handler)
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.connections = trackConnections(node.Server)
	if scheme == "https" {
		var certificate tls.Certificate
		certificate, node.authority = newLoopbackCertificate(t)
		node.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
		node.StartTLS()
	} else {
		node.Start()
	}
	t.Cleanup(node.Close)
	return node
}

// newLoopbackCertificate returns a self-signed certificate for 127.0.0.1, and the path of its PEM file. Its common name
// is localhost, which is not among its alternative names.
func newLoopbackCertificate(t *testing.T) (certificate tls.Certificate, path string) {
	t.Helper()
	return newSelfSignedCertificate(t, &x509.Certificate{
		Subject:     pkix.Name{CommonName: "localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	})
}

func newSelfSignedCertificate(t *testing.T, template *x509.Certificate) (certificate tls.Certificate, path string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template.NotAfter = time.Now().Add(24 * time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, testfile.Write(t, "ca.crt", string(text))
}

func (n *phpNode) expectConnections(t *testing.T, want int64) {
	t.Helper()
	if got := n.connections.count(); got != want {
		t.Errorf("the client opened %d connections, want %d", got, want)
	}
}

// phpEnvironment returns the variables that phpPrelude needs, and turns off any proxy of the machine.
func phpEnvironment(node *phpNode) []string {
	source := filepath.Join(proctest.RepositoryRoot, "router/client/php/src")
	return []string{
		"SOURCE=" + source, "NODE=" + node.URL, "CA=" + node.authority,
		"http_proxy=", "https_proxy=", "HTTPS_PROXY=", "all_proxy=", "ALL_PROXY=", "no_proxy=", "NO_PROXY=",
	}
}

// expectPHPOutput runs a script on the command line, and checks its output.
func expectPHPOutput(t *testing.T, node *phpNode, script, want string, env ...string) {
	t.Helper()
	shell := proctest.ShellDir{T: t, Dir: t.TempDir(), Env: append(phpEnvironment(node), env...)}
	if got := string(shell.Run("php $OPTIONS", []byte(phpPrelude+script))); got != want {
		t.Errorf("%s printed %q, want %q", script, got, want)
	}
}

// phpWorker is PHP's built-in web server. Like a PHP-FPM worker, it keeps only persistent streams between web requests.
type phpWorker struct {
	t       *testing.T
	url     string
	dir     string
	pid     int
	scripts int
}

func startPHPWorker(t *testing.T, node *phpNode) *phpWorker {
	t.Helper()
	worker := &phpWorker{t: t, dir: t.TempDir()}
	cmd := exec.CommandContext(t.Context(), "php", "-d", "display_errors=0", "-d", "log_errors=0", "-q", "-S", "127.0.0.1:0", "-t", worker.dir)
	cmd.Env = append(os.Environ(), phpEnvironment(node)...)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test's context kills the process.
	banner, err := bufio.NewReader(stderr).ReadString('\n')
	worker.url = regexp.MustCompile(`http://[\d.:]+`).FindString(banner)
	if worker.url == "" {
		t.Fatalf("PHP printed %q (%v), want its address", banner, err)
	}
	worker.pid = cmd.Process.Pid
	return worker
}

// expectOutput runs a script as one web request, and checks its output.
func (w *phpWorker) expectOutput(script, want string) {
	w.t.Helper()
	w.scripts++
	name := fmt.Sprintf("%d.php", w.scripts)
	if err := os.WriteFile(filepath.Join(w.dir, name), []byte(phpPrelude+script), 0o600); err != nil {
		w.t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, w.url+"/"+name, http.NoBody)
	if err != nil {
		w.t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		w.t.Fatal(err)
	}
	defer response.Body.Close()
	if got, err := io.ReadAll(response.Body); err != nil || string(got) != want {
		w.t.Errorf("%s printed %q (%v), want %q", script, got, err, want)
	}
}

func forEachScheme(t *testing.T, test func(t *testing.T, scheme string)) {
	t.Helper()
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) { test(t, scheme) })
	}
}

// needPHPSignals skips the test unless PHP can fork and handle signals.
func needPHPSignals(t *testing.T) {
	t.Helper()
	needClients(t)
	if exec.CommandContext(t.Context(), "php", "--ri", "pcntl").Run() != nil {
		t.Skip("PHP lacks the pcntl extension")
	}
}

func TestPHPKeepsConnectionAcrossWebRequests(t *testing.T) {
	t.Parallel()
	forEachScheme(t, func(t *testing.T, scheme string) {
		node := startPHPNode(t, scheme, nil)
		worker := startPHPWorker(t, node)
		worker.expectOutput(`echo cancel('a'), cancel('b');`, "ab")
		worker.expectOutput(`echo cancel('unauthorized');`, "unauthorized")
		worker.expectOutput(`(new Fiber(fn () => print cancel('c')))->start();`, "c")
		node.expectConnections(t, 1)

		// A 401 does not settle earlier attempts, so the outcome is unknown if the client tries the closed connection.
		node.connections.closeAll()
		worker.expectOutput(`echo cancel('unauthorized');`, "unauthorized")
		node.expectConnections(t, 2)
	})
}

// TestPHPDiscardsConnectionOfDeadWebRequest ends a web request while its call waits. The node withholds the response
// until the connection is closed or has another request, so the connection looks idle to the next web request.
func TestPHPDiscardsConnectionOfDeadWebRequest(t *testing.T) {
	t.Parallel()
	needPHPSignals(t)
	deaths := map[string]string{
		"exit":        `exit`,
		"fatal error": `str_repeat('x', 1 << 30)`,
		"exception":   `throw new Exception()`,
	}
	for name, death := range deaths {
		t.Run(name, func(t *testing.T) {
			forEachScheme(t, func(t *testing.T, scheme string) {
				var pid atomic.Int64
				node := startPHPNode(t, scheme, func(w http.ResponseWriter, r *http.Request) bool {
					if r.PathValue("id") != "dead" {
						return false
					}
					respondAfterNextRequest(t, w, r, func() { _ = syscall.Kill(int(pid.Load()), syscall.SIGUSR1) })
					return true
				})
				worker := startPHPWorker(t, node)
				pid.Store(int64(worker.pid))
				worker.expectOutput(`
ini_set('memory_limit', '64M');
pcntl_async_signals(true);
pcntl_signal(SIGUSR1, fn () => `+death+`);
cancel('first');
echo cancel('dead');`, "")
				worker.expectOutput(`echo cancel('next');`, "next")
				worker.expectOutput(`echo cancel('last');`, "last")
				node.expectConnections(t, 2)
			})
		})
	}
}

// respondAfterNextRequest calls received, and responds only if the client sends another request on the connection.
func respondAfterNextRequest(t *testing.T, w http.ResponseWriter, r *http.Request, received func()) {
	_, _ = io.Copy(io.Discard, r.Body)
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(err)
		return
	}
	defer conn.Close()
	received()
	if _, err := http.ReadRequest(buffered.Reader); err == nil {
		body := fmt.Sprintf(`{"id":%q,"status":"canceled"}`, r.PathValue("id"))
		fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	}
}

func TestPHPSeparatesOverlappingCalls(t *testing.T) {
	t.Parallel()
	needPHPSignals(t)
	var pid atomic.Int64
	innerArrived := make(chan struct{}, 1)
	var isInterrupted atomic.Bool
	node := startPHPNode(t, "https", func(_ http.ResponseWriter, r *http.Request) bool {
		if r.PathValue("id") == "inner" {
			select {
			case innerArrived <- struct{}{}:
			default:
			}
		} else if !isInterrupted.Swap(true) {
			_ = syscall.Kill(int(pid.Load()), syscall.SIGUSR1)
			select {
			case <-innerArrived:
			case <-t.Context().Done():
			}
		}
		return false
	})
	worker := startPHPWorker(t, node)
	pid.Store(int64(worker.pid))
	worker.expectOutput(`
$client = client();
pcntl_async_signals(true);
pcntl_signal(SIGUSR1, fn () => print cancel('inner', $client));
echo cancel('outer', $client);`, "innerouter")
	node.expectConnections(t, 2)
}

func TestPHPChildOpensItsOwnConnection(t *testing.T) {
	t.Parallel()
	needPHPSignals(t)
	node := startPHPNode(t, "http", nil)
	expectPHPOutput(t, node, `
$client = client();
echo cancel('a', $client);
if (pcntl_fork() === 0) {
    exit(cancel('b', $client));
}
pcntl_wait($status);
echo cancel('c', $client);`, "abc")
	node.expectConnections(t, 2)
}

// TestPHPVerifiesServerDespiteOpenConnection checks that a verified connection serves no client that would reject it.
func TestPHPVerifiesServerDespiteOpenConnection(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "https", nil)
	worker := startPHPWorker(t, node)
	worker.expectOutput(`echo cancel('trusted');`, "trusted")
	// The client retries an untrusted node until its timeout.
	worker.expectOutput(`
stream_context_set_default(['ssl' => ['verify_peer' => false]]);
echo cancel('system-ca', new Stockade\Stockade(getenv('NODE'), timeout: 0.1));`, "failed")
	worker.expectOutput(`echo cancel('common-name', client(str_replace('127.0.0.1', 'localhost', getenv('NODE')), 0.1));`, "failed")

	_, otherAuthority := newLoopbackCertificate(t)
	if err := os.WriteFile(node.authority, []byte(testfile.Read(t, otherAuthority)), 0o600); err != nil {
		t.Fatal(err)
	}
	worker.expectOutput(`echo cancel('replaced-ca', client(timeout: 0.1));`, "failed")
}

// TestPHPTrustsSameAuthoritiesAsCurl puts the node's CA where only PHP's streams may look for it. A password in the
// address makes the client use cURL.
func TestPHPTrustsSameAuthoritiesAsCurl(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "https", nil)
	_, otherAuthority := newSelfSignedCertificate(t, &x509.Certificate{Subject: pkix.Name{CommonName: "other"}})
	const script = `
copy(getenv('NODE_CA'), openssl_x509_parse(file_get_contents(getenv('NODE_CA')))['hash'] . '.0');
$curlAddress = str_replace('//', '//user:password@', getenv('NODE'));
$isTrusted = cancel('a', client(timeout: 1)) === 'a'; // The client retries an untrusted node until its timeout.
echo $isTrusted && cancel('a', client($curlAddress)) !== 'a' ? 'only the socket trusts the node' : 'ok';`
	cases := map[string][]string{
		"openssl.capath": {"CA=" + otherAuthority, "OPTIONS=-d openssl.capath=."},
		"SSL_CERT_FILE":  {"CA=", "SSL_CERT_FILE=" + node.authority},
		"SSL_CERT_DIR":   {"CA=", "SSL_CERT_DIR=."},
	}
	for name, env := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expectPHPOutput(t, node, script, "ok", append(env, "NODE_CA="+node.authority)...)
		})
	}
}

// TestPHPRejectsBroadWildcard checks that a wildcard needs at least two more labels, as it does in cURL.
func TestPHPRejectsBroadWildcard(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "https", nil)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "localhost"}, DNSNames: []string{"*"}}
	node.TLS.Certificates[0], node.authority = newSelfSignedCertificate(t, template)
	expectPHPOutput(t, node, `echo cancel('a', client(str_replace('127.0.0.1', 'localhost', getenv('NODE')), 1));`, "failed")
}

// TestPHPLeavesNodeThatFreezesInHandshake gives the client a first node that accepts connections and never reads.
func TestPHPLeavesNodeThatFreezesInHandshake(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "https", nil)
	frozen, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	// The first attempt was never sent, so the outcome is not unknown.
	expectPHPOutput(t, node, `
$client = new Stockade\Stockade([getenv('FROZEN'), getenv('NODE')], ca: getenv('CA'), timeout: 60);
echo cancel('unauthorized', $client);`, "unauthorized", "FROZEN=https://"+frozen.Addr().String())
}

func TestPHPUsesProxyFromEnvironment(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "http", nil)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"id":"proxied","status":"canceled"}`)
	}))
	defer proxy.Close()
	const script = `echo cancel('direct'), ' ', cancel('direct');`
	expectPHPOutput(t, node, script, "proxied proxied", "http_proxy="+proxy.URL)
	expectPHPOutput(t, node, script, "proxied proxied", "ALL_PROXY="+proxy.URL, "no_proxy=localhost")
	expectPHPOutput(t, node, script, "direct direct", "http_proxy="+proxy.URL, "NO_PROXY=localhost, 127.0.0.1")
	node.expectConnections(t, 1)
}

// TestPHPUsesProxyForAbsoluteName asks the transport directly, because no resolver in a test knows such a name.
func TestPHPUsesProxyForAbsoluteName(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "http", nil)
	expectPHPOutput(t, node, `
client();
$transport = new Stockade\SocketTransport('http://stockade.invalid.', null, 0.25);
var_export((new ReflectionMethod($transport, 'mayNeedProxy'))->invoke($transport));`, "true", "http_proxy="+node.URL)
}

// TestPHPNeedsNoAutoloader loads the client by hand, beside an autoloader that fails for the classes of other packages.
func TestPHPNeedsNoAutoloader(t *testing.T) {
	t.Parallel()
	expectPHPOutput(t, startPHPNode(t, "https", nil), `
spl_autoload_register(fn (string $class) => require "classes/$class.php");
echo cancel('a');`, "a")
}

// TestPHPBuildsMonitorOnlyWhenNeeded checks whether a web request loads the monitor's class. It sets the probe delay, so
// that the machine's speed does not decide which responses are prompt. A late response must not be requested again.
func TestPHPBuildsMonitorOnlyWhenNeeded(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	node := startPHPNode(t, "https", func(_ http.ResponseWriter, r *http.Request) bool {
		requests.Add(1)
		if r.PathValue("id") == "late" {
			time.Sleep(50 * time.Millisecond)
		}
		return false
	})
	worker := startPHPWorker(t, node)
	const call = `
$client = client();
(new ReflectionProperty(Stockade\Client::class, 'probeDelay'))->setValue($client, %g);
echo cancel('%s', $client);`
	const report = `echo class_exists(Stockade\NodeMonitor::class, false) ? ', monitored' : '';`
	worker.expectOutput(fmt.Sprintf(call+report, 60.0, "cold"), "cold, monitored")
	worker.expectOutput(fmt.Sprintf(call+report, 60.0, "warm"), "warm")
	worker.expectOutput(fmt.Sprintf(call+report, 60.0, "unauthorized"), "unauthorized")
	worker.expectOutput(fmt.Sprintf(call, 0.001, "late"), "late")
	if got := requests.Load(); got != 4 {
		t.Errorf("the node received %d requests, want 4", got)
	}
}

func TestPHPFallsBackToCurl(t *testing.T) {
	t.Parallel()
	node := startPHPNode(t, "https", nil)
	for _, function := range []string{"stream_socket_client", "stream_set_chunk_size", "getenv", "ini_get", "inet_pton"} {
		script := fmt.Sprintf(`echo cancel('a', new Stockade\Stockade('%s', timeout: 60, ca: $_SERVER['CA']));`, node.URL)
		expectPHPOutput(t, node, script, "a", "OPTIONS=-d disable_functions="+function)
	}
	expectPHPOutput(t, node, `echo cancel('a', client(str_replace('//', '//user:password@', getenv('NODE'))));`, "a")
	// stream_select cannot handle file descriptors above 1023.
	expectPHPOutput(t, node, `
if (function_exists('posix_setrlimit')) {
    $most = (int) posix_getrlimit()['hard openfiles'] ?: 2048;
    posix_setrlimit(POSIX_RLIMIT_NOFILE, $most, $most);
    $files = array_map(fn () => fopen('/dev/null', 'r'), range(0, 1024));
}
echo cancel('a');`, "a")
}

// TestPHPReadsEveryResponseFraming makes two calls. The stub never closes a connection unless that ends the body.
func TestPHPReadsEveryResponseFraming(t *testing.T) {
	t.Parallel()
	const body = `{"id":"r","status":"canceled"}`
	const ok = "HTTP/1.1 200 OK\r\n"
	sized := fmt.Sprintf("content-length: %d\r\n\r\n%s", len(body), body)
	padding := strings.Repeat(" ", 100_000)
	chunks := fmt.Sprintf("%X;a=b\r\n%s\r\n%x\r\n%s\r\n0\r\nTrailer: c\r\n\r\n", len(body), body, len(padding), padding)
	cases := map[string]struct {
		response    string
		closes      bool
		connections int64
	}{
		"chunked":          {response: ok + "Transfer-Encoding: chunked\r\n\r\n" + chunks, connections: 1},
		"interim response": {response: "HTTP/1.1 100 Continue\r\n\r\n" + ok + sized, connections: 1},
		"connection close": {response: ok + "Connection: close\r\n" + sized, connections: 2},
		"version 1.0":      {response: "HTTP/1.0 200 OK\r\n" + sized, connections: 2},
		"repeated length":  {response: ok + fmt.Sprintf("Content-Length: %[1]d, %[1]d\r\n", len(body)) + sized, connections: 1},
		"surplus response": {response: ok + sized + ok + sized, connections: 2},
		"no length":        {response: ok + "\r\n" + body, closes: true, connections: 2},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			node := startPHPNode(t, "https", func(w http.ResponseWriter, r *http.Request) bool {
				_, _ = io.Copy(io.Discard, r.Body)
				conn, buffered, err := http.NewResponseController(w).Hijack()
				if err != nil {
					t.Error(err)
					return true
				}
				defer conn.Close()
				for {
					if _, err := io.WriteString(conn, c.response); err != nil || c.closes {
						return true
					}
					next, err := http.ReadRequest(buffered.Reader)
					if err != nil {
						return true
					}
					_, _ = io.Copy(io.Discard, next.Body)
				}
			})
			expectPHPOutput(t, node, `echo cancel('r'), cancel('r');`, "rr")
			node.expectConnections(t, c.connections)
		})
	}
}

func TestPHPRejectsInvalidContentLength(t *testing.T) {
	t.Parallel()
	expectPHPOutput(t, startPHPNode(t, "http", nil), `
client();
foreach (['2', '', '-2', '2x', '2, 3', "2\r\nContent-Length: 3", "2\r\nContent-Length: 20", str_repeat('9', 16)] as $length) {
    try {
        (new Stockade\ResponseParser())->feed("HTTP/1.1 200 OK\r\nContent-Length: $length\r\n\r\n{}");
        echo "accepted $length";
    } catch (Stockade\TransportError) {
    }
}`, "accepted 2")
}

// TestPHPSendsLargeRequest sends more than the buffers of a socket hold. The stub rejects the second request unread.
func TestPHPSendsLargeRequest(t *testing.T) {
	t.Parallel()
	forEachScheme(t, func(t *testing.T, scheme string) {
		node := startPHPNode(t, scheme, func(w http.ResponseWriter, r *http.Request) bool {
			if r.PathValue("id") == "unauthorized" {
				return false
			}
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintf(w, `{"id":"%d","status":"canceled"}`, strings.Count(string(body), "#"))
			return true
		})
		expectPHPOutput(t, node, `
$client = new class (getenv('NODE'), ca: getenv('CA') ?: null, timeout: 60) extends Stockade\Stockade {
    public function cancel(mixed ...$arguments): array {
        return $this->send('POST', "/v1/reservations/$arguments[0]/cancel", ['padding' => str_repeat('#', 8_000_000)]);
    }
};
echo cancel('r', $client), ' ', strtok(cancel('unauthorized', $client), ','), ' ', cancel('r');`, "8000000 unauthorized 0")
	})
}
