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
	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// newServiceWithoutBackend opens a service that has HTTP servers but no node or router.
func newServiceWithoutBackend(t *testing.T, p *Process) *Service {
	t.Helper()
	s, err := p.openService(t.Context(), Addresses{HTTP: "127.0.0.1:0", Ops: "127.0.0.1:0"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.health = &health{directory: shardrpc.NewDirectory(shardrpc.DirectoryConfig{})}
	t.Cleanup(s.health.directory.Close)
	return s
}

// nodeSettings returns the settings of "stockade node" with the given flags.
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

// TestGossipWithoutKeys checks that the advice for unencrypted gossip depends on whether --certs is set.
func TestGossipWithoutKeys(t *testing.T) {
	for says, args := range map[string][]string{"/c/gossip-keys is missing": {"--certs", "/c"}, "pass --insecure": nil} {
		_, err := newGossipService(nodeSettings(t, append(args, "--gossip", "10.0.0.1:8403")...), "")
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("with %q: got error %v, want one that contains %q", args, err, says)
		}
	}
}

// TestServiceFailureStopsProcess checks that after a service fails, the process logs one error, stops the service
// and returns ErrAlreadyLogged.
func TestServiceFailureStopsProcess(t *testing.T) {
	for _, when := range []string{"running", "starting"} {
		t.Run(when, func(t *testing.T) {
			var log strings.Builder
			v := NewProcess(nodeSettings(t), "test", &log)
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
			if err == nil || !errors.Is(err, ErrAlreadyLogged) || !closed {
				t.Errorf("Run returned %v and closed is %v, want ErrAlreadyLogged and true", err, closed)
			}
			if n := strings.Count(log.String(), "level=ERROR"); n != 1 || !strings.Contains(log.String(), io.ErrShortWrite.Error()) {
				t.Errorf("the log has %d errors, want one with the cause: %s", n, log.String())
			}
		})
	}
}

// TestStopDoesNotWaitForStuckService checks that a shutdown step gets time to abort its work after the stop timeout, and
// that it cannot keep the process from exiting.
func TestStopDoesNotWaitForStuckService(t *testing.T) {
	for abortTime, want := range map[time.Duration]error{abortTimeout / 2: context.DeadlineExceeded, time.Hour: errShutdownStuck} {
		simtime.Test(t, func(t *testing.T) {
			p := &Process{services: []*Service{{}}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err := p.runOnAllServices(ctx, "close", func(_ *Service, ctx context.Context) error {
				<-ctx.Done()
				select {
				case <-time.After(abortTime):
				case <-t.Context().Done():
				}
				return ctx.Err()
			})
			if !errors.Is(err, want) {
				t.Errorf("a step that needs %v to abort returned %v, want %v", abortTime, err, want)
			}
		})
	}
}

// TestStopOrder probes a service during shutdown. Readiness must fail first, and the admin port must close last.
func TestStopOrder(t *testing.T) {
	v := NewProcess(nodeSettings(t), "test", io.Discard)
	s := newServiceWithoutBackend(t, v)
	var inFlight, ready int
	s.closeBackend = func(context.Context) error {
		_, err := http.Get("http://" + s.Addresses.HTTP + "/")
		if err == nil {
			t.Error("the data port still accepts connections while the backend closes")
		}
		response, err := http.Get("http://" + s.Addresses.Ops + "/livez")
		if err != nil || response.StatusCode != http.StatusOK {
			t.Errorf("the admin port is not live while the backend closes: %v", err)
		}
		if s.health.Ready(t.Context(), true).Ready {
			ready++
		}
		return nil
	}
	// A request in flight when the stop begins is completed.
	entered, leave := make(chan struct{}), make(chan struct{})
	s.dataServer.gate.open(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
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
	go func() { stopped <- errors.Join(s.drainDataPort(t.Context()), s.close(t.Context())) }()
	<-s.stopping
	close(leave)
	if inFlight = <-done; inFlight != http.StatusNoContent {
		t.Errorf("the request in flight got status %d, want 204", inFlight)
	}
	if err := <-stopped; err != nil || ready != 0 {
		t.Errorf("shutdown returned %v and was ready %d times while closing, want nil and 0", err, ready)
	}
	if _, err := http.Get("http://" + s.Addresses.Ops + "/livez"); err == nil {
		t.Error("the admin port still accepts connections after the shutdown")
	}
}

// TestStoppingServiceStillResponds checks that a service that is marked as stopping still serves requests, and
// keeps their connections. markStopping must ask for a delay only if a load balancer has probed the service.
func TestStoppingServiceStillResponds(t *testing.T) {
	s := newServiceWithoutBackend(t, NewProcess(nodeSettings(t), "test", io.Discard))
	s.dataServer.gate.open(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	if s.markStopping() {
		t.Error("markStopping returned true before any load balancer probe, want false")
	}
	s.health.RecordLoadBalancerProbe()
	if !s.markStopping() {
		t.Error("markStopping returned false after a load balancer probe, want true")
	}
	response, err := http.Get("http://" + s.Addresses.HTTP + "/")
	if err != nil || response.StatusCode != http.StatusOK || response.Close {
		t.Errorf("a request to the stopping service returned %+v, %v; want status 200 and an open connection", response, err)
	}
	if err := errors.Join(s.drainDataPort(t.Context()), s.close(t.Context())); err != nil {
		t.Error(err)
	}
}

// TestDevDoesNotWaitForLoadBalancers checks that "stockade dev" stops without a delay, because no other process
// could take over its requests.
func TestDevDoesNotWaitForLoadBalancers(t *testing.T) {
	for _, waits := range []bool{true, false} {
		values := nodeSettings(t)
		if !waits {
			values = values.With("nodes", "1") // Only "stockade dev" has this setting.
		}
		p := NewProcess(values, "test", io.Discard)
		s := newServiceWithoutBackend(t, p)
		s.health.RecordLoadBalancerProbe()
		if p.markAllStopping() != waits {
			t.Errorf("markAllStopping returned %v, want %v", !waits, waits)
		}
		if err := errors.Join(s.drainDataPort(t.Context()), s.close(t.Context())); err != nil {
			t.Error(err)
		}
	}
}

// TestStopIsBounded checks that the shutdown timeout aborts a hanging request.
func TestStopIsBounded(t *testing.T) {
	v := NewProcess(nodeSettings(t), "test", io.Discard)
	s := newServiceWithoutBackend(t, v)
	entered := make(chan struct{})
	s.dataServer.gate.open(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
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
	if err := errors.Join(s.drainDataPort(ctx), s.close(ctx)); err == nil || !strings.Contains(err.Error(), "requests were aborted") {
		t.Errorf("shutdown returned %v, want an error about aborted requests", err)
	}
	if err := <-broken; err == nil {
		t.Error("the hanging request got a response, want a broken connection")
	}
}

// TestDevStopsQuietly checks that a process with several services logs only errors during shutdown if --log-level
// is not set.
func TestDevStopsQuietly(t *testing.T) {
	v := NewProcess(nodeSettings(t), "test", io.Discard)
	newServiceWithoutBackend(t, v)
	newServiceWithoutBackend(t, v)
	if err := v.stop(); err != nil || v.logLevel.Level() != slog.LevelError {
		t.Errorf("the log level after stop is %v (error %v), want ERROR", v.logLevel.Level(), err)
	}
}

// TestSIGHUPReloadsSettings checks that SIGHUP applies the new log level, names the settings that require a
// restart, and survives a failed reload.
func TestSIGHUPReloadsSettings(t *testing.T) {
	log := make(logLines)
	p := NewProcess(nodeSettings(t), "test", log)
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
				t.Errorf("the log line is %q, want it to contain %q", got, want)
			}
		}
		if p.logLevel.Level() != slog.LevelDebug {
			t.Errorf("the log level is %v, want DEBUG", p.logLevel.Level())
		}
	}
}

// logLines is an io.Writer that sends each log record to a channel.
type logLines chan string

func (l logLines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// TestSnapshotEntries checks that --snapshot-entries sets both the snapshot threshold and the number of entries
// that are kept after a snapshot, so that the setting bounds the log.
func TestSnapshotEntries(t *testing.T) {
	cfg, err := buildNodeConfig(nodeSettings(t, "--snapshot-entries", "300", "--data-dir", t.TempDir()))
	if got := cfg.Storage.Snapshots; err != nil || got.Entries != 300 || got.Trailing != 300 || got.Adaptive {
		t.Errorf("the snapshot policy is %+v (error %v), want a fixed 300 entries and 300 trailing ones", got, err)
	}
	cfg, err = buildNodeConfig(nodeSettings(t, "--data-dir", t.TempDir()))
	if got := cfg.Storage.Snapshots; err != nil || !got.Adaptive {
		t.Errorf("the default snapshot policy is %+v (error %v), want an adaptive one", got, err)
	}
}

func TestEventHistorySettings(t *testing.T) {
	for size, want := range map[string]int64{"0": 0, "500MiB": 500 << 20, "1.5 GB": 1.5e9, "8Gi": 8 << 30} {
		s := nodeSettings(t, "--event-history-age", "2d", "--event-history-size", size, "--data-dir", t.TempDir())
		cfg, err := buildNodeConfig(s)
		if got := cfg.EventHistory; err != nil || got.MaxAge != 48*time.Hour || got.MaxBytes != want {
			t.Errorf("the limits for 2d and %s are %+v, %v; want 48 hours and %d bytes", size, got, err, want)
		}
	}
}

// TestDefaultPeerAddrFromInitialCluster checks that without --peer, a node listens on its address in
// --initial-cluster.
func TestDefaultPeerAddrFromInitialCluster(t *testing.T) {
	s := nodeSettings(t, "--id", "b", "--initial-cluster", "a=127.0.0.1:1,b=127.0.0.1:2", "--data-dir", t.TempDir())
	cfg, err := buildNodeConfig(s)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := withDefaultPeerAddr(s, cfg); err != nil || s.Text("peer") != "127.0.0.1:2" {
		t.Errorf("the peer address is %s (error %v), want 127.0.0.1:2", s.Text("peer"), err)
	}
}

// TestAddressFileMustBeRegular checks that --addr-file rejects a path such as /dev/stdout, which would otherwise be
// replaced by a file.
func TestAddressFileMustBeRegular(t *testing.T) {
	device := filepath.Join(t.TempDir(), "stdout")
	if err := os.Symlink(os.DevNull, device); err != nil {
		t.Fatal(err)
	}
	p := NewProcess(nodeSettings(t, "--addr-file", device), "test", io.Discard)
	err := p.removeAddressFile()
	if _, statErr := os.Lstat(device); err == nil || statErr != nil {
		t.Errorf("removeAddressFile returned %v and Lstat returned %v, want an error and an intact symlink", err, statErr)
	}
}

func TestRemovalIsNotLoggedAsError(t *testing.T) {
	var log strings.Builder
	err := NewProcess(nodeSettings(t), "test", &log).logFatal(clusterconfig.ErrRemoved)
	if !errors.Is(err, ErrAlreadyLogged) || !strings.Contains(log.String(), `level=WARN msg="stopping: `) {
		t.Errorf("logFatal returned %v and logged %q, want ErrAlreadyLogged and a warning", err, log.String())
	}
}
