package cli

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"stockade/internal/testutil/simtime"
)

func TestShowElapsedOnlyOnTerminal(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var screen, pipe strings.Builder
		for _, stderr := range []io.Writer{&terminalWriter{terminal: &screen}, &pipe} {
			cmd := new(cobra.Command)
			cmd.SetContext(t.Context())
			cmd.SetErr(stderr)
			stop := ShowElapsed(cmd, "Exporting")
			time.Sleep(2500 * time.Millisecond)
			stop()
		}
		const want = "\r\x1b[KExporting (1s)\r\x1b[KExporting (2s)\r\x1b[K"
		if screen.String() != want || pipe.Len() > 0 {
			t.Errorf("the terminal got %q and the pipe %q, want %q and nothing", screen.String(), pipe.String(), want)
		}
	})
}
