package cli

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/cmd/stockade/admin"
	"stockade/internal/certs"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

// TestCertificateRenewal checks that a name without addresses renews an existing certificate for the same
// addresses. A misspelled name must not create a certificate.
func TestCertificateRenewal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	runCLI(t, "certs", "create", dir, "a=a.shop", "b=10.0.0.2").ExpectCodeAndStderr(t, exitOK)
	before := testfile.Read(t, filepath.Join(dir, "b", "tls.crt"))
	runCLI(t, "certs", "create", dir, "a", "x").ExpectCodeAndStderr(t, exitError, "x has no certificate to renew", "x=10.0.0.9")
	if r := runCLI(t, "certs", "create", dir, "a"); r.Stdout != filepath.Join(dir, "a")+"\n" {
		t.Errorf("renewing a returned %+v, want only the directory of a", r)
	}
	renewed, err := certs.Open(filepath.Join(dir, "a"), false)
	if err != nil || renewed.CheckHTTPCertCoversHost("a.shop") != nil || renewed.CheckHTTPCertCoversHost("10.0.0.2") == nil {
		t.Errorf("opening the renewed certificate returned %v and Covers(a.shop) returned %v, want it to cover only a.shop", err, renewed.CheckHTTPCertCoversHost("a.shop"))
	}
	if _, err := os.Stat(filepath.Join(dir, "x")); err == nil || testfile.Read(t, filepath.Join(dir, "b", "tls.crt")) != before {
		t.Error("the certificate of b or x was issued too, want only that of a")
	}
}

func TestExpiredCertificateAdvice(t *testing.T) {
	if advice := admin.TLSAdvice(&tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}); !strings.Contains(advice, "stockade certs create") {
		t.Errorf("the advice for an expired certificate is %q, want it to name stockade certs create", advice)
	}
}

func TestNewCANamesWhatToReload(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	runCLI(t, "certs", "create", dir, "a").ExpectCodeAndStderr(t, exitOK)
	out := runCLI(t, "certs", "add-authority", dir).Stdout
	for _, want := range []string{"reload haproxy", "Applications", "Backup jobs", "Prometheus", "exporters", "Browsers"} {
		if !strings.Contains(out, want) {
			t.Errorf("add-authority printed %q, want it to name %q", out, want)
		}
	}
}

// createCertsWithout creates the certificates of the nodes a and b, removes the given files, and returns the directory.
func createCertsWithout(t *testing.T, names ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs[1]") // The name is not a pattern.
	runCLI(t, "certs", "create", dir, "a=10.0.0.1", "b=10.0.0.2").ExpectCodeAndStderr(t, exitOK)
	for _, name := range names {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// TestCertsCommandsInWrongDirectory checks that no command creates a CA or a gossip key that no running process knows.
func TestCertsCommandsInWrongDirectory(t *testing.T) {
	create := []string{"create", "create a", "create c=10.0.0.3"}
	change := []string{"add-authority", "remove-authority --yes"}
	all := slices.Concat(create, change)
	for name, tt := range map[string]struct {
		dir      string
		commands []string
		want     string
	}{
		"a node's machine":   {createCertsWithout(t, "ca.key", "ca.crt", "gossip-keys", "b"), all, "the machine that has ca.key"},
		"a node's directory": {filepath.Join(createCertsWithout(t), "a"), all, "the machine that has ca.key"},
		"a client":           {createCertsWithout(t, "ca.key", "gossip-keys", "a", "b"), all, "the machine that has ca.key"},
		"an empty directory": {t.TempDir(), change, "has no CA"},
		"a mistyped path":    {filepath.Join(t.TempDir(), "cetrs"), change, "has no CA"},
		"a lost CA key":      {createCertsWithout(t, "ca.key"), append(create, "remove-authority --yes"), "rotate the CA"},
		"lost gossip keys":   {createCertsWithout(t, "gossip-keys"), create, filepath.Join("a", "gossip-keys")},
	} {
		t.Run(name, func(t *testing.T) {
			before := readTree(t, filepath.Dir(tt.dir))
			for _, command := range tt.commands {
				words := strings.Fields(command)
				runCLI(t, slices.Concat([]string{"certs", words[0], tt.dir}, words[1:])...).ExpectCodeAndStderr(t, exitError, tt.want)
				if !maps.Equal(readTree(t, filepath.Dir(tt.dir)), before) {
					t.Fatalf("certs %s changed files, want no change", command)
				}
			}
		})
	}
}

// expectWarnings checks that a command succeeded with one warning for each of the texts.
func expectWarnings(t *testing.T, got clitest.Result, texts ...string) {
	t.Helper()
	hasAll := !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got.Stderr, text) })
	if got.ExitCode != exitOK || !hasAll || strings.Count(got.Stderr, "Warning: ") != len(texts) {
		t.Errorf("the command returned %+v, want success and the warnings %q", got, texts)
	}
}

func TestRenewalOfNothingFails(t *testing.T) {
	for _, dir := range []string{filepath.Join(t.TempDir(), "cetrs"), t.TempDir(), createCertsWithout(t, "a", "b")} {
		before := readTree(t, filepath.Dir(dir))
		runCLI(t, "certs", "create", dir).ExpectCodeAndStderr(t, exitUsage, "nothing was renewed")
		if !maps.Equal(readTree(t, filepath.Dir(dir)), before) {
			t.Errorf("the renewal has changed files in %s, want no change", dir)
		}
	}
}

func TestOnlyANewCAIsAnnounced(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	for _, isNew := range []bool{true, false} {
		stderr := terminalOutput{new(clitest.SyncBuffer)}
		code := run(t.Context(), []string{"certs", "create", dir, "b"}, io.Discard, stderr)
		if code != exitOK || strings.Contains(stderr.String(), "Created a new CA in "+dir) != isNew {
			t.Errorf("the exit code is %d and standard error is %q, want success, and a notice of a new CA: %v", code, stderr.String(), isNew)
		}
	}
}

// A secret store may strip the final newline.
func TestRenewalAcceptsReformattedCAFile(t *testing.T) {
	dir := createCertsWithout(t)
	trustedCAs := filepath.Join(dir, "ca.crt")
	if err := os.WriteFile(trustedCAs, []byte(strings.TrimSpace(testfile.Read(t, trustedCAs))), 0o600); err != nil {
		t.Fatal(err)
	}
	expectWarnings(t, runCLI(t, "certs", "create", dir))
}

func TestDroppedAddressNeedsAllow(t *testing.T) {
	dir := createCertsWithout(t)
	expectWarnings(t, runCLI(t, "certs", "create", dir, "a=10.0.0.1,A.shop.example,old.example"))
	before := readTree(t, dir)
	runCLI(t, "certs", "create", dir, "b", "a=*.shop.example").ExpectCodeAndStderr(t, exitUsage, "of a would no longer cover old.example, 10.0.0.1:")
	runCLI(t, "certs", "create", dir, "--router", "b=10.0.0.2").ExpectCodeAndStderr(t, exitUsage, "b.node.stockade", "--allow dropped-address")
	if !maps.Equal(readTree(t, dir), before) {
		t.Error("a rejected command has changed files, want no change")
	}
	expectWarnings(t, runCLI(t, "certs", "create", dir, "a=*.shop.example", "--allow", "dropped-address"))
	for range 2 { // Compose repeats this command at every start.
		expectWarnings(t, runCLI(t, "certs", "create", dir, "*=n1,*.stockade.stockade", "--router", "router=r1,r2"))
	}
}

// TestUnrelatedGossipKeyWarns renews a certificate after the file with the keys was taken from elsewhere.
func TestUnrelatedGossipKeyWarns(t *testing.T) {
	dir := createCertsWithout(t)
	if err := os.Rename(filepath.Join(createCertsWithout(t), "gossip-keys"), filepath.Join(dir, "gossip-keys")); err != nil {
		t.Fatal(err)
	}
	addKey := []string{"cluster", "keys", "add", "--gossip-key-file", filepath.Join(dir, "gossip-keys")}
	expectWarnings(t, runCLI(t, "certs", "create", dir, "a"), "none of its previous keys")
	expectWarnings(t, runCLI(t, addKey...))
	expectWarnings(t, runCLI(t, "certs", "create", dir, "a"))
}

func TestLostCAKeyIsReplacedByRotation(t *testing.T) {
	dir := createCertsWithout(t, "ca.key")
	trustedFile := filepath.Join(dir, "a", "ca.crt")
	old := testfile.Read(t, trustedFile)
	expectWarnings(t, runCLI(t, "certs", "add-authority", dir), "replaces a lost key")
	if trusted := testfile.Read(t, trustedFile); trusted == old || !strings.Contains(trusted, old) {
		t.Errorf("node a trusts %s, want the old CA and a new one", trusted)
	}
	expectWarnings(t, runCLI(t, "certs", "create", dir))
	expectWarnings(t, runCLI(t, "certs", "remove-authority", dir, "--yes"))
	if _, err := certs.Open(filepath.Join(dir, "a"), false); err != nil || strings.Contains(testfile.Read(t, trustedFile), old) {
		t.Errorf("opening the certificates of a returned %v, want them to work without the old CA", err)
	}
}

func TestConcurrentCreationSharesOneCA(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	nodes := strings.Fields("a b c d e f g h")
	var runs sync.WaitGroup
	for _, node := range nodes {
		runs.Go(func() { runCLI(t, "certs", "create", dir, node+"=10.0.0.1").ExpectCodeAndStderr(t, exitOK) })
	}
	runs.Wait()
	for _, node := range nodes {
		for _, name := range []string{"ca.crt", "gossip-keys"} {
			if testfile.Read(t, filepath.Join(dir, node, name)) != testfile.Read(t, filepath.Join(dir, name)) {
				t.Errorf("node %s has its own %s, want the shared one", node, name)
			}
		}
	}
}

// TestRenewalKeepsTheMembersCA puts files of another CA into the directory, as after a loss and a renewal of nothing.
func TestRenewalKeepsTheMembersCA(t *testing.T) {
	for _, strayFiles := range [][]string{{"ca.key"}, {"ca.key", "ca.crt"}} {
		dir, stray := createCertsWithout(t), createCertsWithout(t)
		for _, name := range strayFiles {
			if err := os.Rename(filepath.Join(stray, name), filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		before := contentsOf(t, filepath.Join(dir, "a"))
		runCLI(t, "certs", "create", dir).ExpectCodeAndStderr(t, exitError, "a CA that is not in")
		if !maps.Equal(contentsOf(t, filepath.Join(dir, "a")), before) {
			t.Errorf("with a stray %v, the renewal has changed a member's files, want no change", strayFiles)
		}
	}
}

func TestNewGossipKeyDoesNotReplaceALostFile(t *testing.T) {
	path := filepath.Join(createCertsWithout(t, "gossip-keys"), "gossip-keys")
	runCLI(t, "cluster", "keys", "add", "--gossip-key-file", path).ExpectCodeAndStderr(t, exitError, "would separate the members")
}
