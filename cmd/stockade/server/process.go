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
	"stockade/shard/cluster/clusterconfig"
)

// readyPollInterval is how often a starting process checks whether it is ready. Each check may query all nodes, so
// a shorter interval would load the nodes when many routers wait for a shard's leader.
const readyPollInterval = 100 * time.Millisecond

// loadBalancerDrainDelay is how long a stopping process keeps accepting requests after /readyz starts to fail. It
// applies only if a load balancer has probed /readyz. HAProxy needs up to four seconds with the configuration in
// deploy/haproxy, and Kubernetes needs about two seconds to update all machines.
const loadBalancerDrainDelay = 5 * time.Second

// abortTimeout is how long a shutdown step may take to abort its work once --stop-timeout has passed. The process then
// exits without it, which is as safe as a crash. Otherwise, one blocked goroutine could keep a failed node from restarting.
const abortTimeout = 3 * time.Second

// errShutdownStuck reports a shutdown step that has exceeded abortTimeout.
var errShutdownStuck = errors.New("still blocked after --stop-timeout; exiting anyway, which loses no acknowledged write. " +
	"Check the disk, and report a bug if it is healthy")

// ErrAlreadyLogged marks an error that has already been logged, so that the caller does not print it again.
var ErrAlreadyLogged = errors.New("logged")

// Process manages the startup and shutdown of the services in one operating system process. It has one service,
// except in "stockade dev", which has one for each node.
type Process struct {
	Log *slog.Logger
	// Announce is the last step of the startup, so a script that waits for its output finds the address file. It may be nil.
	// Its error is only logged, because the reader of the output must not be able to stop the process.
	Announce func() error

	exitLog          *slog.Logger // It logs why the process exits. See ExitReasonWriter.
	logQueue         *LogQueue    // It is nil if the log is written directly, as in tests.
	logLevel         slog.LevelVar
	settings         settings.Values
	version          string
	fatalServiceErrs chan error // Receives the fatal error of a service.
	memory           memoryMonitor

	pendingNotifications chan struct{} // It has one element for each notification that systemd has not read.

	mu       sync.Mutex // Held during shutdown and by WithShutdownBlocked.
	services []*Service
}

// NewProcess returns a Process without services. Its log goes to w, with the level and format in the settings.
func NewProcess(s settings.Values, version string, w io.Writer) *Process {
	p := &Process{settings: s, version: version, fatalServiceErrs: make(chan error)}
	_ = p.logLevel.UnmarshalText([]byte(s.Text("log-level"))) // The value was validated when it was loaded.
	p.pendingNotifications = make(chan struct{}, maxPendingNotifications)
	isJSON := s.Text("log-format") == "json"
	p.Log = newLogger(w, isJSON, &p.logLevel)
	p.exitLog = p.Log
	if queue, ok := w.(*LogQueue); ok {
		queue.isJSON.Store(isJSON)
		p.logQueue = queue
		p.exitLog = newLogger(ExitReasonWriter(queue), isJSON, &p.logLevel)
	}
	return p
}

// Run calls start, which must open and start the services, and calls whenReady once all services are ready. It
// stops the services when ctx is canceled, when a service fails, or when start or whenReady returns an error. It
// returns nil only after a clean shutdown that ctx requested.
func (p *Process) Run(ctx context.Context, start, whenReady func(context.Context) error) error {
	if err := p.removeAddressFile(); err != nil {
		return err
	}
	setMemoryLimit(p.Log)
	go p.memory.run(ctx, bodyBudget())
	err := p.startAndRunUntilDone(ctx, start, whenReady)
	if ctx.Err() == nil || !errors.Is(err, ctx.Err()) {
		// The first error matters more than those of the shutdown, but it does not explain a late exit.
		if stopErr := p.stop(); errors.Is(stopErr, errShutdownStuck) {
			p.exitLog.Error(stopErr.Error())
		}
		return err
	}
	// ctx was canceled, possibly while the services were still starting.
	p.Log.Info("stopping")
	p.waitForLoadBalancers()
	if err := p.stop(); err != nil {
		return fmt.Errorf("shut down: %w", err)
	}
	p.Log.Info("stopped")
	return nil
}

// startAndRunUntilDone starts the services, and waits until ctx is canceled or a service fails. It does not stop the
// services.
func (p *Process) startAndRunUntilDone(ctx context.Context, start, whenReady func(context.Context) error) error {
	// Startup is aborted if a service fails or ctx is canceled.
	starting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	started := make(chan error, 1)
	go func() { started <- p.startUntilReady(starting, start, whenReady) }()
	select {
	case err := <-started:
		if err != nil {
			return err
		}
	case err := <-p.fatalServiceErrs:
		cancel(err)
		// Startup must have returned before the services are stopped.
		return errors.Join(p.logFatal(err), <-started)
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-p.fatalServiceErrs:
		return p.logFatal(err)
	}
}

// logFatal logs the error that ends the process, because operators look for it in the log. It returns the error
// marked with ErrAlreadyLogged.
func (p *Process) logFatal(err error) error {
	if errors.Is(err, clusterconfig.ErrRemoved) { // An operator has asked for this.
		p.exitLog.Warn("stopping: " + err.Error())
	} else {
		p.exitLog.Error("fatal error: " + ExplainPermissionError(err).Error())
	}
	return errors.Join(ErrAlreadyLogged, err)
}

// startUntilReady calls the start function, waits until all services are ready, and calls whenReady. It then notifies
// systemd, writes the address file and calls Announce.
func (p *Process) startUntilReady(ctx context.Context, start, whenReady func(context.Context) error) error {
	if err := start(ctx); err != nil {
		return err
	}
	checkReady := func() error { return p.checkReady(ctx) }
	logWaiting := func(err error) { p.Log.Info("waiting", "for", err) }
	if err := retryUntilSuccess(ctx, readyPollInterval, checkReady, logWaiting); err != nil {
		return err
	}
	if err := whenReady(ctx); err != nil {
		return err
	}
	p.notifySystemd(daemon.SdNotifyReady)
	if path := p.settings.Text("addr-file"); path != "" {
		if err := p.services[0].Addresses.writeFile(path); err != nil {
			return err
		}
	}
	if p.Announce != nil {
		p.announce(ctx)
	}
	return nil
}

// announce calls Announce, and waits until it returns or ctx ends. If the output is stalled, the goroutine ends with the process.
func (p *Process) announce(ctx context.Context) {
	result := make(chan error, 1)
	go func() { result <- p.Announce() }()
	select {
	case <-ctx.Done():
	case err := <-result:
		if err != nil {
			p.Log.Warn("the process is ready, but cannot print its addresses", "error", err)
		}
	}
}

// checkReady returns nil if every service is strictly ready. Otherwise, the error describes the first shard
// that is not ready.
func (p *Process) checkReady(ctx context.Context) error {
	for _, s := range p.services {
		state := s.health.Ready(ctx, true)
		for _, shard := range state.Shards {
			if !state.Ready && !shard.Ready {
				return fmt.Errorf("shard %d: %s", shard.Shard, shard.Missing)
			}
		}
	}
	return nil
}

// waitForLoadBalancers makes /readyz fail, and then waits for loadBalancerDrainDelay if a load balancer needs to
// notice.
func (p *Process) waitForLoadBalancers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.markAllStopping() {
		p.Log.Info("still accepting requests while load balancers detect that /readyz is failing", "for", loadBalancerDrainDelay)
		time.Sleep(loadBalancerDrainDelay)
	}
}

// markAllStopping makes /readyz fail on all services, and reports whether load balancers need time to notice. It
// returns false for "stockade dev", because no other process could take over the requests. The caller must hold
// p.mu.
func (p *Process) markAllStopping() (behindLoadBalancer bool) {
	for _, s := range p.services {
		behindLoadBalancer = s.markStopping() || behindLoadBalancer
	}
	return behindLoadBalancer && !p.isDev()
}

// isDev reports whether the process is "stockade dev".
func (p *Process) isDev() bool {
	_, hasNodes := p.settings["nodes"]
	return hasNodes
}

// stop drains all services and then closes them. Both steps are graceful until --stop-timeout has passed.
func (p *Process) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), p.settings.Duration("stop-timeout"))
	defer cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.notifySystemd(daemon.SdNotifyStopping)
	if len(p.services) > 1 && !p.settings.IsSet("log-level") {
		// Otherwise, the nodes of "stockade dev" would warn that their peers are gone.
		p.logLevel.Set(slog.LevelError)
	}
	return errors.Join(
		p.runOnAllServices(ctx, "drain the data port", (*Service).drainDataPort),
		p.runOnAllServices(ctx, "close the node or router", (*Service).close),
	)
}

// runOnAllServices runs one shutdown step on all services concurrently, and joins the errors. It stops waiting
// abortTimeout after ctx has ended.
func (p *Process) runOnAllServices(ctx context.Context, stepName string, step func(*Service, context.Context) error) error {
	var running sync.WaitGroup
	errs := make([]error, len(p.services))
	for i, s := range p.services {
		running.Go(func() { errs[i] = step(s, ctx) })
	}
	finished := make(chan struct{})
	go func() {
		running.Wait()
		close(finished)
	}()
	select {
	case <-finished:
	case <-ctx.Done():
		select {
		case <-finished:
		case <-time.After(abortTimeout):
			return fmt.Errorf("%s: %w", stepName, errShutdownStuck)
		}
	}
	return errors.Join(errs...)
}

// removeAddressFile deletes the address file of an earlier run, so that a script that waits for the file does not
// read stale addresses.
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

// WithShutdownBlocked runs change while holding the lock that shutdown needs. change may therefore kill services
// and start others.
func (p *Process) WithShutdownBlocked(change func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return change()
}

// KillService stops a service abruptly, without completing requests or transferring leadership. Call it from within
// WithShutdownBlocked.
func (p *Process) KillService(s *Service) {
	p.services = slices.DeleteFunc(p.services, func(other *Service) bool { return other == s })
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	_ = s.drainDataPort(canceled) // The errors only report the aborted requests, which are intended.
	_ = s.close(canceled)
}
