package server

import (
	"context"
	"errors"
	"time"
)

// waitingEvery is the least time between two log lines about what a start waits for.
const waitingEvery = 5 * time.Second

// retry calls f every pause until it succeeds or ctx ends, and has its error told every waitingEvery.
func retry(ctx context.Context, pause time.Duration, f func() error, tell func(error)) error {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	told := time.Now()
	for {
		err := f()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil && time.Since(told) >= waitingEvery {
			told = time.Now()
			tell(err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// followEvery is how often files are looked at that may change while a service runs.
const followEvery = 2 * time.Second

// follow reloads files that have changed, until the service stops. reload returns what is new, for the
// log, and nothing if they are as before. After an error the previous ones stay in use.
func (s *Service) follow(what string, reload func() (news []any, err error)) {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	last, times := "", 0
	for {
		select {
		case <-tick.C:
		case <-s.stopped:
			return
		}
		news, err := reload()
		if news != nil {
			s.log.Info("reloaded the "+what, news...)
		}
		if err == nil {
			last, times = "", 0
			continue
		}
		if err.Error() != last {
			last, times = err.Error(), 0
		}
		if times++; times == 2 { // the first time, the files may just be written
			s.log.Error("cannot reload the "+what+"; keeping the previous ones", "error", WithOwner(err))
		}
	}
}
