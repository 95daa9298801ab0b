package server

import (
	"context"
	"errors"
	"time"
)

// waitLogInterval is the least time between two log lines about what a start waits for.
const waitLogInterval = 5 * time.Second

// retry calls f every pause until it succeeds or ctx ends, and has its error told every waitLogInterval.
func retry(ctx context.Context, interval time.Duration, f func() error, report func(error)) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	lastReport := time.Now()
	for {
		err := f()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil && time.Since(lastReport) >= waitLogInterval {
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

// fileReloadInterval is how often files are looked at that may change while a service runs.
const fileReloadInterval = 2 * time.Second

// reloadPeriodically reloads files that have changed, until the service stops. reload returns what is new, for the
// log, and nothing if they are as before. After an error the previous ones stay in use.
func (s *Service) reloadPeriodically(what string, reload func() (logAttrs []any, err error)) {
	tick := time.NewTicker(fileReloadInterval)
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
		if failures++; failures == 2 { // the first time, the files may just be written
			s.log.Error("cannot reload the "+what+"; keeping the previous ones", "error", WithOwner(err))
		}
	}
}
