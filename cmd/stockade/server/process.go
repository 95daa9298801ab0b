package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"stockade/cmd/stockade/settings"
)

// readyPollInterval is how often a starting process checks whether it is ready. Each time it may ask all nodes, which
// have enough to do when a shard without a leader has many routers wait.
const readyPollInterval = 100 * time.Millisecond

// loadBalancerDelay is how long a process goes on with requests after /readyz has begun to say no, if anybody asked
// there. HAProxy with our configuration needs up to four seconds, Kubernetes about two to tell all its machines.
const loadBalancerDelay = 5 * time.Second

// ErrLogged marks an error that the log has already.
var ErrLogged = errors.New("logged")

// Process runs the services of one process from their start to their end.
type Process struct {
	Log      *slog.Logger
	level    slog.LevelVar
	settings settings.Values
	version  string
	failures chan error // receives the error after which a service can't go on
	memory   memoryMonitor

	mu       sync.Mutex // held while services stop, and by Hold
	services []*Service
}

// New makes a process without services, which logs to w as the settings say.
func New(s settings.Values, version string, w io.Writer) *Process {
	p := &Process{settings: s, version: version, failures: make(chan error)}
	_ = p.level.UnmarshalText([]byte(s.Text("log-level"))) // checked when loaded
	options := &slog.HandlerOptions{Level: &p.level}
	if s.Text("log-format") == "json" {
		p.Log = slog.New(slog.NewJSONHandler(w, options))
	} else {
		p.Log = slog.New(slog.NewTextHandler(w, options))
	}
	return p
}

// Run starts the services, calls whenReady once all are ready, and stops them
// when ctx ends, when one of them fails, or when start or whenReady fails. Only
// the end of ctx is no error.
func (p *Process) Run(ctx context.Context, start, whenReady func(context.Context) error) error {
	if err := p.removeAddressFile(); err != nil {
		return err
	}
	setMemoryLimit(p.Log)
	go p.memory.run(ctx)
	err := p.startAndWait(ctx, start, whenReady)
	if ctx.Err() == nil || !errors.Is(err, ctx.Err()) {
		_ = p.stop() // the first error matters more
		return err
	}
	// ctx may have ended during the start.
	p.Log.Info("stopping")
	p.waitForLoadBalancers()
	if err := p.stop(); err != nil {
		return fmt.Errorf("shut down: %w", err)
	}
	p.Log.Info("stopped")
	return nil
}

// startAndWait is Run without stopping the services.
func (p *Process) startAndWait(ctx context.Context, start, whenReady func(context.Context) error) error {
	// The start ends early when a service fails or a stop is asked for.
	starting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	started := make(chan error, 1)
	go func() { started <- p.start(starting, start, whenReady) }()
	select {
	case err := <-started:
		if err != nil {
			return err
		}
	case err := <-p.failures:
		cancel(err)
		// The start has to be over before the services are stopped.
		return errors.Join(p.logFatal(err), <-started)
	}
	go tuneGOMAXPROCS(ctx)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-p.failures:
		return p.logFatal(err)
	}
}

// logFatal logs why the process ends: operators of a running service look at its
// log.
func (p *Process) logFatal(err error) error {
	p.Log.Error("fatal error: " + WithOwner(err).Error())
	return errors.Join(ErrLogged, err)
}

// start runs start, waits until all services are ready, and announces that.
func (p *Process) start(ctx context.Context, start, whenReady func(context.Context) error) error {
	if err := start(ctx); err != nil {
		return err
	}
	if err := retry(ctx, readyPollInterval, func() error { return p.checkReady(ctx) }, func(err error) { p.Log.Info("waiting", "for", err) }); err != nil {
		return err
	}
	if err := whenReady(ctx); err != nil {
		return err
	}
	p.notifySystemd(daemon.SdNotifyReady)
	if path := p.settings.Text("addr-file"); path != "" {
		return p.services[0].Addresses.writeFile(path)
	}
	return nil
}

// checkReady is an error that says what the first service that is not ready waits for.
func (p *Process) checkReady(ctx context.Context) error {
	for _, s := range p.services {
		state := s.health.Ready(ctx, true)
		for _, shard := range state.Shards {
			if !shard.Ready {
				return fmt.Errorf("shard %d: %s", shard.Shard, shard.Missing)
			}
		}
	}
	return nil
}

// notifySystemd tells systemd, if it asked to be told (Type=notify).
func (p *Process) notifySystemd(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		p.Log.Warn("cannot notify systemd", "state", state, "error", err)
	}
}

// waitForLoadBalancers returns when load balancers have noticed that this process wants no more requests.
func (p *Process) waitForLoadBalancers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.markAllStopping() {
		p.Log.Info("still accepting requests while load balancers detect that /readyz is failing", "for", loadBalancerDelay)
		time.Sleep(loadBalancerDelay)
	}
}

// markAllStopping has /readyz say no, and reports whether load balancers need time to notice. For dev they don't: it is the
// whole cluster, so that nobody else could take the requests. p.mu is held.
func (p *Process) markAllStopping() (behindLoadBalancer bool) {
	for _, s := range p.services {
		behindLoadBalancer = s.markStopping() || behindLoadBalancer
	}
	_, dev := p.settings["nodes"]
	return behindLoadBalancer && !dev
}

func (p *Process) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), p.settings.Span("stop-timeout"))
	defer cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.notifySystemd(daemon.SdNotifyStopping)
	if len(p.services) > 1 && !p.settings.Given("log-level") {
		// The nodes of dev would warn that the others are gone.
		p.level.Set(slog.LevelError)
	}
	return errors.Join(p.runOnAllServices(ctx, (*Service).drain), p.runOnAllServices(ctx, (*Service).close))
}

func (p *Process) runOnAllServices(ctx context.Context, step func(*Service, context.Context) error) error {
	var running sync.WaitGroup
	errs := make([]error, len(p.services))
	for i, s := range p.services {
		running.Go(func() { errs[i] = step(s, ctx) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// removeAddressFile removes the address file of an earlier run: a reader that
// waits for the new one must not find the old.
func (p *Process) removeAddressFile() error {
	path := p.settings.Text("addr-file")
	if path == "" {
		return nil
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("--addr-file: %s is not a regular file", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the old address file (--addr-file): %w", err)
	}
	return nil
}

// Hold runs change, which may kill services and start others, while nothing stops.
func (p *Process) Hold(change func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return change()
}

// Kill ends a service at once: nothing is finished, and no leadership handed over.
func (p *Process) Kill(s *Service) {
	p.services = slices.DeleteFunc(p.services, func(other *Service) bool { return other == s })
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	_ = s.drain(canceled) // that requests are cut off is the point
	_ = s.close(canceled)
}
