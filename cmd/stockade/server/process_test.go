package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/settings"
)

// newServiceWithoutBackend is a service with HTTP servers and nothing behind them.
func newServiceWithoutBackend(t *testing.T, p *Process) *Service {
	t.Helper()
	s, err := p.openService(t.Context(), Addresses{HTTP: "127.0.0.1:0", Ops: "127.0.0.1:0"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.health = &health{}
	return s
}

// nodeSettings are those of a node with some flags.
func nodeSettings(t *testing.T, args ...string) settings.Values {
	t.Helper()
	cmd := new(cobra.Command)
	settings.AddFlags(cmd, settings.ForNode)
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	s, err := settings.Load(cmd.Flags(), settings.ForNode)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestGossipWithoutKeys: the advice fits the other settings.
func TestGossipWithoutKeys(t *testing.T) {
	for says, args := range map[string][]string{"/c/gossip-keys is missing": {"--certs", "/c"}, "pass --insecure": nil} {
		_, err := newGossipService(nodeSettings(t, append(args, "--gossip", "10.0.0.1:8403")...), "")
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("with %q: %v", args, err)
		}
	}
}

// TestServiceFailureStopsProcess lets a running service fail: the process logs one line, stops the
// service and returns an error that is not printed again.
func TestServiceFailureStopsProcess(t *testing.T) {
	for _, when := range []string{"running", "starting"} {
		t.Run(when, func(t *testing.T) {
			var log strings.Builder
			v := New(nodeSettings(t), "test", &log)
			broken := make(chan error, 1)
			closed := false
			start := func(ctx context.Context) error {
				s := newServiceWithoutBackend(t, v)
				s.closeBackend = func(context.Context) error { closed = true; return nil }
				go s.forwardFailure(broken)
				if when == "starting" {
					broken <- io.ErrShortWrite
					<-ctx.Done() // the start is canceled
				}
				return ctx.Err()
			}
			err := v.Run(t.Context(), start, func(context.Context) error {
				broken <- io.ErrShortWrite
				return nil
			})
			if err == nil || !errors.Is(err, ErrLogged) || !closed {
				t.Errorf("run ends with %v, closed %v", err, closed)
			}
			if n := strings.Count(log.String(), "level=ERROR"); n != 1 || !strings.Contains(log.String(), io.ErrShortWrite.Error()) {
				t.Errorf("%d errors in the log: %s", n, log.String())
			}
		})
	}
}

// TestStopOrder probes a service while it stops: it is not ready first, and the
// administration port closes last.
func TestStopOrder(t *testing.T) {
	v := New(nodeSettings(t), "test", io.Discard)
	s := newServiceWithoutBackend(t, v)
	var inFlight, ready int
	s.closeBackend = func(context.Context) error {
		_, err := http.Get("http://" + s.Addresses.HTTP + "/")
		if err == nil {
			t.Error("the selling port still takes connections")
		}
		response, err := http.Get("http://" + s.Addresses.Ops + "/livez")
		if err != nil || response.StatusCode != http.StatusOK {
			t.Errorf("the administration port is gone already: %v", err)
		}
		if s.health.Ready(t.Context(), true).Ready {
			ready++
		}
		return nil
	}
	// A request in flight when the stop begins is completed.
	entered, leave := make(chan struct{}), make(chan struct{})
	s.data.gate.open(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		close(entered)
		<-leave
		w.WriteHeader(http.StatusNoContent)
	}))
	done := make(chan int)
	go func() {
		response, err := http.Get("http://" + s.Addresses.HTTP + "/")
		if err != nil {
			done <- 0
			return
		}
		done <- response.StatusCode
	}()
	<-entered
	stopped := make(chan error)
	go func() { stopped <- errors.Join(s.drain(t.Context()), s.close(t.Context())) }()
	<-s.stopping
	close(leave)
	if inFlight = <-done; inFlight != http.StatusNoContent {
		t.Errorf("the request under way got %d", inFlight)
	}
	if err := <-stopped; err != nil || ready != 0 {
		t.Errorf("stop: %v; ready while closing: %d", err, ready)
	}
	if _, err := http.Get("http://" + s.Addresses.Ops + "/livez"); err == nil {
		t.Error("the administration port is still there")
	}
}

// TestStoppingServiceStillResponds: after the process has said that it wants no more requests it answers those that still come, and has
// their clients go elsewhere. Only a load balancer needs time to notice.
func TestStoppingServiceStillResponds(t *testing.T) {
	s := newServiceWithoutBackend(t, New(nodeSettings(t), "test", io.Discard))
	s.data.gate.open(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	if s.markStopping() {
		t.Error("a load balancer is assumed, and nobody has asked")
	}
	s.health.Balanced()
	if !s.markStopping() {
		t.Error("a load balancer would not notice")
	}
	response, err := http.Get("http://" + s.Addresses.HTTP + "/")
	if err != nil || response.StatusCode != http.StatusOK || !response.Close {
		t.Errorf("a request after that: %+v, %v", response, err)
	}
	if err := errors.Join(s.drain(t.Context()), s.close(t.Context())); err != nil {
		t.Error(err)
	}
}

// TestDevDoesNotWaitForLoadBalancers: nobody else could take the requests of a cluster that ends as a whole.
func TestDevDoesNotWaitForLoadBalancers(t *testing.T) {
	for _, waits := range []bool{true, false} {
		values := nodeSettings(t)
		if !waits {
			values = values.With("nodes", "1") // which only dev has
		}
		p := New(values, "test", io.Discard)
		s := newServiceWithoutBackend(t, p)
		s.health.Balanced()
		if p.markAllStopping() != waits {
			t.Errorf("it waits for load balancers: %v", !waits)
		}
		if err := errors.Join(s.drain(t.Context()), s.close(t.Context())); err != nil {
			t.Error(err)
		}
	}
}

// TestStopIsBounded: a request that hangs is cut off at the timeout.
func TestStopIsBounded(t *testing.T) {
	v := New(nodeSettings(t), "test", io.Discard)
	s := newServiceWithoutBackend(t, v)
	entered := make(chan struct{})
	s.data.gate.open(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		close(entered)
		<-r.Context().Done()
	}))
	broken := make(chan error)
	go func() {
		_, err := http.Get("http://" + s.Addresses.HTTP + "/")
		broken <- err
	}()
	<-entered
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := errors.Join(s.drain(ctx), s.close(ctx)); err == nil || !strings.Contains(err.Error(), "requests were aborted") {
		t.Errorf("stop: %v", err)
	}
	if err := <-broken; err == nil {
		t.Error("the hanging request was answered")
	}
}

// TestDevStopsQuietly shows that dev is quiet at its stop, unless a level was asked for.
func TestDevStopsQuietly(t *testing.T) {
	v := New(nodeSettings(t), "test", io.Discard)
	newServiceWithoutBackend(t, v)
	newServiceWithoutBackend(t, v)
	if err := v.stop(); err != nil || v.level.Level() != slog.LevelError {
		t.Errorf("level %v, %v", v.level.Level(), err)
	}
}

// TestSIGHUPReloadsSettings: SIGHUP ends nobody. The log level of the settings is taken over, and what needs a restart is named.
func TestSIGHUPReloadsSettings(t *testing.T) {
	log := make(logLines)
	p := New(nodeSettings(t), "test", log)
	loaded := make(chan settings.Values, 1)
	stop := p.reloadOnSIGHUP(func() (settings.Values, error) {
		select {
		case s := <-loaded:
			return s, nil
		default:
			return nil, io.ErrUnexpectedEOF
		}
	})
	defer stop()
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ args, says []string }{
		{[]string{"--log-level", "debug", "--zone", "z1"}, []string{"log_level=debug", "settings=[zone]"}},
		{nil, []string{"keeping the previous settings"}},
	} {
		if step.args != nil {
			loaded <- nodeSettings(t, step.args...)
		}
		if err := self.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		for _, want := range step.says {
			if got := <-log; !strings.Contains(got, want) {
				t.Errorf("the log says %q, not %q", got, want)
			}
		}
		if p.level.Level() != slog.LevelDebug {
			t.Errorf("the log level is %v", p.level.Level())
		}
	}
}

// logLines are those of a log.
type logLines chan string

func (l logLines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// TestSnapshotEntries: as many entries are kept behind a snapshot as trigger one, so that
// the setting limits the log.
func TestSnapshotEntries(t *testing.T) {
	cfg, err := shardConfig(nodeSettings(t, "--snapshot-entries", "300", "--data-dir", t.TempDir()))
	if after, behind := cfg.Storage.SnapshotAfter, cfg.Storage.Trailing; err != nil || after != 300 || behind != 300 {
		t.Errorf("a snapshot after %d entries, with %d behind it, %v; want 300 of each", after, behind, err)
	}
}

// TestDefaultPeerAddrFromInitialCluster: without --peer a node listens where the list of initial nodes has it.
func TestDefaultPeerAddrFromInitialCluster(t *testing.T) {
	s := nodeSettings(t, "--id", "b", "--initial-cluster", "a=127.0.0.1:1,b=127.0.0.1:2", "--data-dir", t.TempDir())
	cfg, err := shardConfig(s)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := withDefaultPeerAddr(s, cfg); err != nil || s.Text("peer") != "127.0.0.1:2" {
		t.Errorf("the peer port is %s, %v", s.Text("peer"), err)
	}
}

// TestAddressFileMustBeRegular: /dev/stdout would be removed, and a file put there.
func TestAddressFileMustBeRegular(t *testing.T) {
	device := filepath.Join(t.TempDir(), "stdout")
	if err := os.Symlink(os.DevNull, device); err != nil {
		t.Fatal(err)
	}
	p := New(nodeSettings(t, "--addr-file", device), "test", io.Discard)
	err := p.removeAddressFile()
	if _, statErr := os.Lstat(device); err == nil || statErr != nil {
		t.Errorf("taken for a file: %v, %v", err, statErr)
	}
}
