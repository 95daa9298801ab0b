package cli

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"stockade/internal/sleep"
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

// ShowElapsed shows on a terminal how long an activity of unknown length has been running, starting after one second.
// Call stop, which erases the display, before you print anything else.
func ShowElapsed(cmd *cobra.Command, activity string) (stop func()) {
	if !IsTerminal(cmd.ErrOrStderr()) {
		return func() {}
	}
	terminal := Unprotected(cmd.ErrOrStderr())
	start := time.Now()
	ctx, cancel := context.WithCancel(cmd.Context())
	var drawing sync.WaitGroup
	drawing.Go(func() {
		isShown := false
		for sleep.For(ctx, time.Second) {
			fmt.Fprintf(terminal, "\r\x1b[K%s (%v)", activity, time.Since(start).Truncate(time.Second))
			isShown = true
		}
		if isShown {
			fmt.Fprint(terminal, "\r\x1b[K")
		}
	})
	return func() {
		cancel()
		drawing.Wait()
	}
}
