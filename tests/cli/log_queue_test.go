package cli

import (
	"io"
	"testing"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/server"
	"stockade/internal/testutil/clitest"
)

// TestLogQueueRevealsATerminal matters for "events --json", which otherwise holds back its warnings until it exits.
func TestLogQueueRevealsATerminal(t *testing.T) {
	for _, stderr := range []io.Writer{terminalOutput{new(clitest.SyncBuffer)}, io.Discard} {
		queue := server.NewLogQueue(stderr)
		if got, want := cli.IsTerminal(queue), cli.IsTerminal(stderr); got != want {
			t.Errorf("IsTerminal returned %t for the queue of a %T, want %t", got, stderr, want)
		}
		queue.Close()
	}
}
