package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/certs"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/companyca"
	"stockade/internal/testutil/testfile"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

// awaitLogLine waits until the end of a process's log contains text.
func awaitLogLine(t *testing.T, p *proctest.Process, text string) {
	t.Helper()
	await.Eventually(t, p.ID+" logs "+text, func() error {
		if log := p.LogTail(); !strings.Contains(log, text) {
			return errors.New(log)
		}
		return nil
	})
}

// TestCertificateSlipsUnderLoad gives a node the certificate of another node, and then one without its own address.
func TestCertificateSlipsUnderLoad(t *testing.T) {
	t.Parallel()
	nodes, dir := proctest.NewNodes(t.TempDir()), filepath.Join(t.TempDir(), "certs")
	createCertificates(t, dir, nodes)
	for _, p := range nodes {
		p.Args = append(p.Args, "--certs", filepath.Join(dir, p.ID))
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)
	run := func(args ...string) clitest.Result {
		return proctest.RunCommand(t, append(args, "--ops-url", "https://"+nodes[0].Ops, "--certs", filepath.Join(dir, "n1"))...)
	}
	run("sku", "put", "tee", "--on-hand", "1000000").ExpectCodeAndStderr(t, clitest.ExitOK)
	trust, err := certs.ClientTLSConfig(filepath.Join(dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	reserveWithClient(t, client.Config{Nodes: []string{nodes[0].HTTP}, FixedNodes: true, TLS: trust}, "tee", func(sold *atomic.Int64) {
		for _, name := range []string{"tls.crt", "tls.key"} {
			if err := os.WriteFile(filepath.Join(dir, "n2", name), []byte(testfile.Read(t, filepath.Join(dir, "n1", name))), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		awaitLogLine(t, nodes[1], "tls.crt is not this process's certificate")
		nodes[2].Restart(t) // Its new connections verify the certificate that n2 has kept.
		if report := run("doctor").Stdout; strings.Contains(report, "cannot be verified") {
			t.Errorf("doctor printed %s, want n2 to have kept its certificate", report)
		}

		if moved := proctest.RunCommand(t, "certs", "create", dir, "n2=stock.example.com", "--allow", "dropped-address"); moved.ExitCode != clitest.ExitOK {
			t.Fatalf("reissuing the certificate of n2 returned %+v, want success", moved)
		}
		awaitLogLine(t, nodes[1], "the certificate does not cover an advertised address")
		if report := run("doctor").Stdout; !strings.Contains(report, "the certificate of node n2 cannot be verified") {
			t.Errorf("doctor printed %s, want it to report the certificate of n2", report)
		}
		waitForReservations(t, sold, sold.Load()+100)
	})
}

// TestCompanyRootInTrustedCAs checks that a node warns of a company's root, and that the company's other
// certificates get no access.
func TestCompanyRootInTrustedCAs(t *testing.T) {
	t.Parallel()
	root := companyca.NewRoot(t, "root")
	dedicated := root.NewIntermediate("dedicated", companyca.Lifetime)
	dir, laptop := t.TempDir(), t.TempDir()
	dedicated.Issue(dir, "tls", "a.node.stockade", "localhost", "127.0.0.1")
	root.NewIntermediate("laptops", companyca.Lifetime).Issue(laptop, "tls", "laptop.example.com")
	companyca.Trust(laptop, root)
	for _, trusted := range []*companyca.CA{root, dedicated} {
		companyca.Trust(dir, trusted)
		node := proctest.StartNodeWithCerts(t, dir)
		url := "--ops-url=https://" + node.Ops
		const warning = "contains a CA above the issuer"
		isLogged := strings.Contains(testfile.Read(t, filepath.Join(node.Dir, "a.log")), warning)
		isReported := strings.Contains(proctest.RunCommand(t, "doctor", url, "--certs", dir).Stdout, warning)
		isAdmitted := proctest.RunCommand(t, "token", "list", url, "--certs", laptop).ExitCode == clitest.ExitOK
		if want := trusted == root; isLogged != want || isReported != want {
			t.Errorf("the log warns: %v, doctor warns: %v; want %v for both", isLogged, isReported, want)
		}
		if isAdmitted {
			t.Error("the laptop has listed the tokens, want no access")
		}
		router := []string{"router", "--initial-cluster", "a=" + node.Peer, "--certs", laptop, "--http", "127.0.0.1:0", "--ops", "127.0.0.1:0"}
		proctest.RunCommand(t, router...).ExpectCodeAndStderr(t, clitest.ExitError, "ID.router.stockade")
		node.Stop(t)
	}
}

// TestFirstAdminTokenSurvivesClosedPipe needs a real process, because only its standard output raises SIGPIPE.
func TestFirstAdminTokenSurvivesClosedPipe(t *testing.T) {
	t.Parallel()
	url := "--ops-url=http://" + proctest.StartSingleNode(t, t.TempDir(), "a").Ops
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	_ = reader.Close()
	var stderr strings.Builder
	create := exec.CommandContext(t.Context(), proctest.CurrentBinary(t), "token", "create", "ops", "--role", "admin", url)
	create.Stdout, create.Stderr = writer, &stderr
	err = create.Run()
	_, token, isPrinted := strings.Cut(strings.TrimSpace(stderr.String()), "save the token now: ")
	if err == nil || !isPrinted {
		t.Fatalf("the command returned %v and printed %q, want an error with the token", err, &stderr)
	}
	proctest.RunCommand(t, "token", "list", url, "--token", token).ExpectCodeAndStderr(t, clitest.ExitOK)
}
