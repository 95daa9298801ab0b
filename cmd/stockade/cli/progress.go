package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"stockade/internal/wording"
)

// progressRedrawInterval is the minimum time between two updates of the progress display.
const progressRedrawInterval = 200 * time.Millisecond

// ProgressReader is an io.Reader that shows on a terminal how many bytes have been read.
type ProgressReader struct {
	io.Reader
	terminal   io.Writer // Nil if standard error is not a terminal.
	BytesRead  int64
	nextUpdate time.Time
}

// NewProgressReader returns a reader of r that shows its progress on the command's standard error.
func NewProgressReader(cmd *cobra.Command, r io.Reader) *ProgressReader {
	p := &ProgressReader{Reader: r}
	if IsTerminal(cmd.ErrOrStderr()) {
		p.terminal = Unprotected(cmd.ErrOrStderr())
	}
	return p
}

// Read implements io.Reader.
func (p *ProgressReader) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	p.BytesRead += int64(n)
	if now := time.Now(); p.terminal != nil && now.After(p.nextUpdate) {
		p.nextUpdate = now.Add(progressRedrawInterval)
		fmt.Fprintf(p.terminal, "\r\x1b[K%s", wording.Size(p.BytesRead))
	}
	if err != nil {
		p.Clear()
	}
	return n, err
}

// Clear erases the progress display and disables further updates.
func (p *ProgressReader) Clear() {
	if p.terminal != nil {
		fmt.Fprint(p.terminal, "\r\x1b[K")
		p.terminal = nil
	}
}
