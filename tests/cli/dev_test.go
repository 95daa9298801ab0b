package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"stockade/cmd/stockade/doctor"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// runShell runs lines in a shell, as if a user had pasted them, and returns the output.
func runShell(t *testing.T, lines []string) string {
	t.Helper()
	suite.RequireProgram(t, "curl")
	out, err := exec.CommandContext(t.Context(), "sh", "-e", "-c", strings.Join(lines, "\n")).CombinedOutput()
	if err != nil {
		t.Fatalf("the shell commands failed with %v: %s", err, out)
	}
	return string(out)
}

// documentedCommands returns the shell blocks of a page or of one of its sections, with the default addresses
// replaced by addrs.
func documentedCommands(t *testing.T, page, section string, addrs addresses) []string {
	t.Helper()
	_, part, _ := strings.Cut(testfile.Read(t, "../../"+page), section)
	if section != "" {
		part, _, _ = strings.Cut(part, "\n## ")
	}
	var lines []string
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(part, -1) {
		lines = append(lines, strings.NewReplacer("127.0.0.1:8400", addrs.HTTP, "127.0.0.1:8401", addrs.Ops).Replace(block[1]))
	}
	if len(lines) < 2 {
		t.Fatalf("%s has %d blocks of commands, want at least 2", page, len(lines))
	}
	return lines
}

// TestFreshClone follows the README in a fresh clone. It checks that both opening commands exist, that the first
// one starts a demo sale with a console, and that the quick tour works against that cluster.
func TestFreshClone(t *testing.T) {
	suite.Require(t, suite.Full) // It compiles the program.
	commands := regexp.MustCompile("(?m)^(go run .*?dev.*?|make test) +#").FindAllStringSubmatch(testfile.Read(t, "../../README.md"), -1)
	if len(commands) != 2 {
		t.Fatalf("the README begins with the commands %q, want 2", commands)
	}
	dir := t.TempDir()
	script := fmt.Sprintf("git clone -q ../.. %[1]s/clone && cd %[1]s/clone && %[2]s -n && exec %[3]s", dir, commands[1][1], commands[0][1])
	cmd := exec.Command("sh", "-c", strings.Join(clitest.WithFreePortFlags(script, "--addr-file", dir+"/addrs.json"), " "))
	out := new(clitest.SyncBuffer)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) // Ctrl-C
		if err := cmd.Wait(); t.Failed() {                 // go run reports the interrupt
			t.Logf("%v: %s", err, out)
		}
	})
	var addrs addresses
	await.EventuallyWithin(t, "it is compiled and runs", 5*clitest.Timeout, func() error {
		text, err := os.ReadFile(dir + "/addrs.json")
		return errors.Join(err, json.Unmarshal(text, &addrs))
	})
	if page := runShell(t, []string{"curl -s -H Accept:text/html http://" + addrs.Ops}); !strings.Contains(page, "<title>Stockade</title>") {
		t.Errorf("the admin port serves %s, want the console", page)
	}
	await.Eventually(t, "a sale", func() error {
		if r := runCLI(t, "top", "--ops-url", "http://"+addrs.Ops); !strings.Contains(r.Stdout, " available of 36,000 ") {
			return errors.New(r.Stdout + r.Stderr)
		}
		return nil
	})
	// The tour installs the binary into a GOPATH of its own, and finds it only through the README's PATH.
	setup := fmt.Sprintf(`cd %[1]s/clone
export GOMODCACHE=$(go env GOMODCACHE) GOPATH=%[1]s/go GOBIN= STOCKADE_OPS_URL=http://%[2]s`, dir, addrs.Ops)
	tour := runShell(t, append([]string{setup}, documentedCommands(t, "README.md", "## Quick tour", addrs)...))
	checkDocumentedResponses(t, "../README.md", tour)
	_, reconciliation, _ := strings.Cut(testfile.Read(t, "../../README.md"), "```text\n")
	reconciliation, _, _ = strings.Cut(reconciliation, "\n")
	if !strings.Contains(tour, reconciliation+"\n") {
		t.Errorf("the README's tour does not print %q: %s", reconciliation, tour)
	}
}

// expectInOrder checks that out matches each regular expression, in order.
func expectInOrder(t *testing.T, out string, steps ...string) {
	t.Helper()
	for _, step := range steps {
		at := regexp.MustCompile(step).FindStringIndex(out)
		if at == nil {
			t.Fatalf("no match for %s in the remaining output %s", step, out)
		}
		out = out[at[1]:]
	}
}

// TestDev starts "stockade dev", runs the commands in its banner, exercises the CLI against it, and stops it.
func TestDev(t *testing.T) {
	suite.Require(t, suite.Full)    // doctor has real-time deadlines.
	t.Setenv("TMPDIR", t.TempDir()) // Hide the directories of other runs.
	r := startCLI(t, clitest.WithFreePortFlags("dev")...)
	await.Eventually(t, "the banner", func() error {
		if r.stdout.String() == "" {
			return errors.New("there is no output")
		}
		return nil
	})
	banner := regexp.MustCompile(`(?m)^  (?:id=|curl ).*$`).FindAllString(r.stdout.String(), -1)
	if len(banner) != 3 {
		t.Fatalf("the banner has %d commands to paste, want 3: %s", len(banner), r.stdout)
	}
	if out := runShell(t, banner); !strings.Contains(out, `"confirmed"`) || !strings.Contains(out, `"available":999`) {
		t.Errorf("the banner's commands print %s, want a confirmed reservation and 999 available units", out)
	}
	checkSKUCommands(t, r.addrs.Ops)
	dir := regexp.MustCompile(`data in (\S+)`).FindStringSubmatch(r.stdout.String())
	r.stop(t, exitOK)
	if _, err := os.Stat(dir[1]); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the temporary directory %s is still there: %v", dir[1], err)
	}
	if r.stderr.String() != "" {
		t.Errorf("a successful run wrote %s to standard error, want nothing", r.stderr)
	}
}

// checkSKUCommands runs the health and "stockade sku" commands against a cluster, and checks their output.
func checkSKUCommands(t *testing.T, ops string) {
	t.Helper()
	t.Setenv("STOCKADE_OPS_URL", "http://"+ops)
	for args, want := range map[string]string{"health": "ready\n", "health --live": "live\n", "health --json": `"ready":true`} {
		if r := runCLI(t, strings.Fields(args)...); r.ExitCode != exitOK || !strings.Contains(r.Stdout, want) {
			t.Errorf("%s returned %+v, want success and %q", args, r, want)
		}
	}
	newYear := inLocalTime(t, "2040-01-01T00:00:00Z")
	for _, tc := range []struct {
		args string
		want string // A substring of the output.
	}{
		{"put shoes --on-hand 50 --max-per-buyer 2 --sale-ends-at 2040-01-01T00:00:00Z", "Sale: until " + newYear + "\n"},
		{"get shoes --strong", "max per buyer        2\n"},
		{"put shoes --replace --max-per-buyer 3 --if-match 1", "Sale: open\n"},
		{"set shoes --sale-starts-at 2040-01-01T00:00:00Z --if-match 2", "max per buyer        3\n"},
		{"availability shoes --strong", "shoes: the sale opens at " + newYear + ", as of "},
		{"set shoes --max-per-buyer 2 --watch", "sale                 from " + newYear + "\n"},
		{"set shoes --sale-starts-at= --max-per-buyer 0 --watch=false", "max per buyer        no limit\n"},
		{"set shoes --sale-starts-at 2040-01-01T00:00:00Z", "sale                 from " + newYear + "\n"},
		{"put shoes --replace", "Sale: open\n"},
		{"set shoes --backorder-limit 5", "  backordered        0 (reserved or sold, and not yet in stock; limit 5)\n"},
		{"set shoes --backorder-limit 0", "available          50\n"},
		{"restock shoes 10 --reference delivery-1", "on hand              60\n"},
		{"adjust shoes --delta -3 --reason broken", "on hand              57\n"},
		{"pause shoes", "sale                 paused\n"},
		{"pause shoes", "\nIn effect on all shards since 20"},
		{"availability shoes --strong", "shoes: the sale is paused, as of "},
		{"resume shoes", "sale                 open\n"},
		{"availability shoes --strong", "shoes: 57 available, as of "},
		{"availability shoes --strong", "SHARD  APPLIED  AVAILABLE  IN TRANSIT  WAITING\n0 "},
		{"get shoes --strong", "available          57\n"},
		{"get shoes --json", `"on_hand":57`},
		{"list", "demo   999        1000     1        false   -"},
		{"list --prefix sh --json", `{"sku":"shoes","version":11,"paused":false,"on_hand":57,`},
		{"buyer shoes ann", "shoes: buyer ann has 0 units counted toward the per-buyer limit (max per buyer: no limit)\n"},
		{"buyer shoes ann --reset --yes --json", `"counted":0`},
		{"audit demo", "balanced: 1000 on hand = 999 available + 0 reserved + 1 committed"},
		{"audit demo --json", `"balanced":true`},
	} {
		r := runCLI(t, append([]string{"sku"}, strings.Fields(tc.args)...)...)
		if opensEarly := tc.args == "put shoes --replace" || strings.Contains(tc.args, "--sale-starts-at= "); opensEarly {
			var warning string
			warning, r.Stderr, _ = strings.Cut(r.Stderr, "\n")
			if !strings.Contains(warning, "50 units of 1 SKU (shoes) on sale ahead of schedule") {
				t.Errorf("sku %s warned %q, want a warning about waiting buyers", tc.args, warning)
			}
		}
		r.ExpectCodeAndStderr(t, exitOK)
		if !strings.Contains(r.Stdout, tc.want) {
			t.Errorf("the output of sku %s does not contain %q: %s", tc.args, tc.want, r.Stdout)
		}
	}
	checkSKUCommandErrors(t)
	checkSKUCompletion(t)
	checkDoctor(t)
}

// apiTermPattern matches terms of the API that a message for the command line must not contain.
var apiTermPattern = regexp.MustCompile(`Idempotency-Key|If-(None-)?Match|ETag|parameter|header|use /|[: ]/[a-z_]+ must|[a-z]_[a-z]`)

// checkSKUCommandErrors runs invalid "stockade sku" commands. Each error must be one line that names flags and
// arguments or, with --json, a problem document.
func checkSKUCommandErrors(t *testing.T) {
	t.Helper()
	runCLI(t, "sku", "set", "shoes", "--max-per-buyer", "4", "--sale-ends-at", "2040-01-01T00:00:00Z").ExpectCodeAndStderr(t, exitOK)
	for _, tc := range []struct {
		args []string
		code string
		says []string
	}{
		{[]string{"get", "none-such"}, "sku-not-found", []string{"SKU none-such does not exist."}},
		{[]string{"get", "space "}, "invalid-request", []string{"SKU must be text of 1 to 128 bytes"}},
		{[]string{"list", "--prefix", " space"}, "invalid-request", []string{"--prefix must be"}},
		{[]string{"restock", "shoes", "0"}, "invalid-request", []string{"UNITS must be"}},
		{[]string{"restock", "shoes", "1", "--idempotency-key", "a b"}, "invalid-request", []string{"--idempotency-key must be"}},
		{
			[]string{"adjust", "shoes", "--delta", "-1000", "--reason", "fire"}, "below-reserved",
			[]string{"Not enough available units of SKU shoes"},
		},
		{[]string{"buyer", "none-such", "ann"}, "sku-not-found", []string{"SKU none-such does not exist."}},
		{[]string{"buyer", "shoes", strings.Repeat("b", 129)}, "invalid-request", []string{"BUYER must be"}},
		{[]string{"put", "hats"}, "sku-not-found", []string{"To create it, specify", "--on-hand UNITS, --components COMPONENTS, --tracked=false"}},
		{[]string{"put", "shoes", "--on-hand", "1", "--replace"}, "sku-exists", []string{"the stock on hand can be set only when", "stockade sku restock"}},
		{
			[]string{"put", "shoes", "--max-per-reservation", "1"}, "precondition-failed",
			[]string{"nothing was changed", "would reset --max-per-buyer (now 4), --sale-ends-at (now 2040-01-01T00:00:00.000Z).", `"stockade sku set"`, "--replace"},
		},
		{[]string{"put", "shoes", "--on-hand", "1"}, "precondition-failed", []string{"SKU shoes already exists", `"stockade sku restock"`}},
		{[]string{"put", "shoes", "--replace", "--if-match", "99"}, "precondition-failed", []string{"SKU shoes has changed"}},
		{[]string{"set", "shoes", "--if-match", "99", "--watch"}, "precondition-failed", []string{"SKU shoes has changed"}},
		{[]string{"set", "shoes", "--max-ttl-seconds", "60"}, "invalid-request", []string{"--default-ttl-seconds must not exceed the maximum TTL, which is 60 seconds"}},
		{[]string{"set", "hats", "--watch"}, "sku-not-found", []string{"SKU hats does not exist."}},
		{
			[]string{"put", "hats", "--on-hand", "-1000000001", "--max-per-buyer", "-2", "--late-confirm", "maybe"}, "invalid-request",
			[]string{"--late-confirm must be", "; --max-per-buyer must be", "; --on-hand must be"},
		},
		{[]string{"put", "hats", "--on-hand", "1", "--safety-stock", "2"}, "invalid-request", []string{"--safety-stock must not exceed the stock on hand"}},
		{[]string{"put", "hats", "--on-hand", "1", "--metadata", `{"a":1,"a":2}`}, "invalid-request", []string{"--metadata at /a "}},
	} {
		args := append([]string{"sku"}, tc.args...)
		r := runCLI(t, args...)
		if tc.code != "invalid-request" { // Field errors need no further explanation.
			tc.says = append(tc.says, "(stockade explain "+tc.code+")")
		}
		r.ExpectCodeAndStderr(t, exitError, tc.says...)
		if word := apiTermPattern.FindString(r.Stderr); word != "" || strings.Contains(r.Stderr, "Invalid request") {
			t.Errorf("the error of %v contains the API term %q, want flags and arguments: %s", tc.args, word, r.Stderr)
		}
		r = runCLI(t, append(args, "--json")...)
		r.ExpectCodeAndStderr(t, exitError)
		var p api.Problem
		if err := json.Unmarshal([]byte(r.Stderr), &p); err != nil || p.Code != tc.code || p.Status == 0 || r.Stdout != "" {
			t.Errorf("%v --json printed %q and the problem %s (%v), want only a problem with code %s", tc.args, r.Stdout, r.Stderr, err, tc.code)
		}
	}
	nowhere := []string{"sku", "get", "demo", "--ops-url", "http://127.0.0.1:1"}
	runCLI(t, nowhere...).ExpectCodeAndStderr(t, exitError, "http://127.0.0.1:1", "--ops-url")
	r := runCLI(t, append(nowhere, "--json")...)
	r.ExpectCodeAndStderr(t, exitError, `{"type":"about:blank","title":"The command failed","detail":"cannot reach`, "http://127.0.0.1:1")
	runCLI(t, "sku", "get", "--json").ExpectCodeAndStderr(t, exitUsage, "Try: stockade sku get --help")
	runCLI(t, "sku", "set", "shoes", "--if-match", "0").ExpectCodeAndStderr(t, exitUsage, "--if-match")
}

// TestDevReusesStoredSettings checks that a restart uses the cluster settings in the data directory, and rejects
// flags that contradict them.
func TestDevReusesStoredSettings(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	r := startCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", dir, "--nodes", "1", "--shards", "3", "--retention", "5m")...)
	apitest.MustCall(t, http.StatusAccepted, http.MethodPost, r.addrs.Ops, "/v1/cluster/split", "", api.SplitRequest{To: 2})
	r.stop(t, exitOK)
	// Settings that are not given keep their values.
	r = startCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", dir)...)
	var cluster api.Cluster
	apitest.MustCall(t, http.StatusOK, http.MethodGet, r.addrs.Ops, "/v1/cluster", "", nil).Decode(t, &cluster)
	r.stop(t, exitOK)
	if len(cluster.Nodes) != 1 || len(cluster.Shards) != 3 {
		t.Errorf("%d nodes and %d shards, want 1 and 3", len(cluster.Nodes), len(cluster.Shards))
	}
	if cluster.RetentionSeconds != 300 {
		t.Errorf("a retention of %v s, want 300", cluster.RetentionSeconds)
	}
	if banner := r.stdout.String(); !strings.Contains(banner, "2 active shards") {
		t.Errorf("after a split, the banner does not show 2 active shards: %s", banner)
	}
	// Settings that are given must match.
	runCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", dir, "--nodes", "3")...).ExpectCodeAndStderr(t, exitError, dir, "--nodes 1")
	runCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", dir, "--shards", "4")...).ExpectCodeAndStderr(t, exitError, dir, "--shards 3")
	runCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", dir, "--retention", "15m")...).ExpectCodeAndStderr(t, exitError, "--retention 5m0s")
}

func TestDevWithFiveReplicas(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir := filepath.Join(t.TempDir(), "data")
	devWith := func(flags ...string) []string {
		return append(clitest.WithFreePortFlags("dev", "--data-dir", dir, "--shards", "1"), flags...)
	}
	runCLI(t, devWith("--replicas", "5", "--nodes", "4")...).ExpectCodeAndStderr(t, exitError, "use --nodes 5")
	for _, args := range [][]string{devWith("--replicas", "5"), devWith()} {
		r := startCLI(t, args...)
		var cluster api.Cluster
		apitest.MustCall(t, http.StatusOK, http.MethodGet, r.addrs.Ops, "/v1/cluster", "", nil).Decode(t, &cluster)
		r.stop(t, exitOK)
		if voters := cluster.Shards[0].Voters; len(voters) != 5 {
			t.Errorf("with %v, the voters are %v, want five", args, voters)
		}
	}
	runCLI(t, devWith("--replicas", "3")...).ExpectCodeAndStderr(t, exitError, "start with --replicas 5")
}

func TestPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	addr := l.Addr().String()
	for _, name := range []string{"http", "ops", "peer", "gossip"} {
		args := append(clitest.WithFreePortFlags("dev"), "--"+name, addr)
		runCLI(t, args...).ExpectCodeAndStderr(t, exitError, addr, "--"+name, "the port is in use")
	}
	// The default peer port is derived from --http.
	host := clitest.RandomLoopbackPrefix() + "1"
	second, err := net.Listen("tcp", host+":8412")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = second.Close() }()
	runCLI(t, "dev", "--http", host+":8410", "--ops", host+":0").ExpectCodeAndStderr(t, exitError, host+":8412", "--peer")
	runCLI(t, "dev", "--http", host+":8400", "--ops", host+":0").ExpectCodeAndStderr(t, exitError, host+":8412", "--peer", "10 ports higher")
	// A node reports a gossip port conflict before it forms a cluster.
	runCLI(t, clitest.WithFreePortFlags("node", "--id", "a", "--initial-cluster", "a=127.0.0.1:1,b=127.0.0.1:2", "--data-dir", t.TempDir(), "--gossip", addr)...).
		ExpectCodeAndStderr(t, exitError, addr, "--gossip", "the port is in use")
}

// checkDoctor checks the output of "stockade doctor" for a running development cluster.
func checkDoctor(t *testing.T) {
	t.Helper()
	var r clitest.Result
	// A disk that other tests keep busy can stall, and doctor reports that as a problem.
	await.Eventually(t, "doctor finds no problem", func() error {
		r = runCLI(t, "doctor", "--json", "--data-dir", t.TempDir())
		if r.ExitCode != exitOK {
			return errors.New(r.Stdout + r.Stderr)
		}
		return nil
	})
	findings := make(map[string]doctor.Finding)
	for line := range strings.Lines(r.Stdout) {
		var f doctor.Finding
		if err := json.Unmarshal([]byte(line), &f); err != nil {
			t.Fatalf("cannot parse the finding %s: %v", line, err)
		}
		findings[f.Check] = f
	}
	for _, check := range []string{"nodes", "versions", "shards", "replicas", "invariants", "orders", "clocks", "disks", "files", "certs", "backups"} {
		if findings[check].Message == "" {
			t.Errorf("doctor printed no finding for the check %s: %s", check, r.Stdout)
		}
	}
	if !strings.Contains(findings["data-dir"].Message, "a write with fsync takes ") {
		t.Errorf("the data-dir finding is %+v, want the fsync latency", findings["data-dir"])
	}
	r = runCLI(t, "doctor", "--ops-url", "http://127.0.0.1:1", "--ops-url", os.Getenv("STOCKADE_OPS_URL"))
	if r.ExitCode != exitError || r.Stderr != "" || !strings.Contains(r.Stdout, "problem  ops-url     request failed: http://127.0.0.1:1: ") || !strings.Contains(r.Stdout, "all nodes are running and can reach each other") {
		t.Errorf("got exit code %d and %s%s, want a problem for the first URL and healthy nodes through the second", r.ExitCode, r.Stderr, r.Stdout)
	}
}
