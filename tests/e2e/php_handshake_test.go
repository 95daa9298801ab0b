package e2e

import (
	"os/exec"
	"strings"
	"testing"
)

// TestPHPContinuesSlowHandshake delays the two writes of a TLS handshake beyond the connect timeout, as a lack of CPU
// time does. The client must keep the connection, and must still verify the server.
func TestPHPContinuesSlowHandshake(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("strace"); err != nil {
		t.Skip("strace is not installed: make deps installs it")
	}
	node := startPHPNode(t, "https", nil)
	expectOutput := func(script, want string, env ...string) {
		t.Helper()
		const slowPHP = "strace -o /dev/null -e trace=write -e inject=write:delay_exit=300000:when=1..2 php"
		shell := shellDir{t: t, dir: t.TempDir(), env: append(phpEnvironment(node), env...)}
		if got := string(shell.run(slowPHP, []byte(phpPrelude+script))); got != want {
			t.Errorf("with %v, %s printed %q, want %q", env, script, got, want)
		}
	}
	expectOutput(`echo cancel('r');`, "r")
	node.expectConnections(t, 1)

	const briefCall = `echo cancel('r', client(timeout: 1));`
	_, otherAuthority := newLoopbackCertificate(t)
	expectOutput(briefCall, "failed", "CA="+otherAuthority)
	expectOutput(briefCall, "failed", "NODE="+strings.Replace(node.URL, "127.0.0.1", "localhost", 1))
}
