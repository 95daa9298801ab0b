package server

import (
	"context"
	"errors"
	"time"
)

// startupWaitLogInterval is the minimum time between two log messages about what startup is waiting for.
const startupWaitLogInterval = 5 * time.Second

// retryUntilSuccess calls f once per interval until f succeeds or ctx is canceled. It passes the latest error to report
// at most once per startupWaitLogInterval.
func retryUntilSuccess(ctx context.Context, interval time.Duration, f func() error, report func(error)) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	lastReport := time.Now()
	for {
		err := f()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil && time.Since(lastReport) >= startupWaitLogInterval {
			lastReport = time.Now()
			report(err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// certAndKeyReloadInterval is how often a service checks its certificate and gossip key files for changes.
const certAndKeyReloadInterval = 2 * time.Second

// reloadPeriodically calls reload every certAndKeyReloadInterval until the service stops. what names the files in log
// messages. reload returns log attributes if the files have changed, and nil otherwise. After an error, the
// previous contents stay in use.
func (s *Service) reloadPeriodically(what string, reload func() (logAttrs []any, err error)) {
	tick := time.NewTicker(certAndKeyReloadInterval)
	defer tick.Stop()
	lastErr, failures := "", 0
	for {
		select {
		case <-tick.C:
		case <-s.stopping:
			return
		}
		logAttrs, err := reload()
		if logAttrs != nil {
			s.log.Info("reloaded the "+what, logAttrs...)
		}
		if err == nil {
			lastErr, failures = "", 0
			continue
		}
		if err.Error() != lastErr {
			lastErr, failures = err.Error(), 0
		}
		failures++
		if failures == 2 { // A single failure may only mean that the files were being written.
			s.log.Error("cannot reload the "+what+"; keeping the previous ones", "error", ExplainPermissionError(err))
		}
	}
}
