package raftgroup

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// repeatInterval is how long a message of Raft is held back after it was logged:
// Raft repeats some of them with every failed heartbeat.
const repeatInterval = 10 * time.Second

// routineErrors are Raft's errors that come with every node that is down, and with every new leader. Each
// shard repeats them for as long as that lasts; the node says it once.
var routineErrors = map[string]bool{
	"failed to make requestVote RPC":            true,
	"failed to heartbeat to":                    true,
	"failed to appendEntries to":                true,
	"failed to pipeline appendEntries":          true,
	"failed to start pipeline replication to":   true,
	"peer has newer term, stopping replication": true,
}

// logAdapter passes Raft's errors on to slog as warnings, and all else for debugging: its warnings are about
// elections and replicas that catch up. What is really wrong is decided and logged elsewhere.
type logAdapter struct {
	log   *slog.Logger
	quiet atomic.Bool // the replica closes, and Raft takes the end of its transport for an error

	mu   sync.Mutex
	seen map[string]*loggedMessage // by message, which are constants
}

// loggedMessage is a message that was logged.
type loggedMessage struct {
	at         time.Time
	suppressed int // messages held back since
}

func newLogAdapter(l *slog.Logger) *logAdapter {
	return &logAdapter{log: l, seen: make(map[string]*loggedMessage)}
}

// logger is what Raft logs with.
func (l *logAdapter) logger() hclog.Logger {
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	logger.RegisterSink(l)
	return logger
}

// allow reports whether msg may be logged, and how many were held back before it.
func (l *logAdapter) allow(msg string, now time.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.seen[msg]
	if s == nil {
		l.seen[msg] = &loggedMessage{at: now}
		return 0, true
	}
	if now.Sub(s.at) < repeatInterval {
		s.suppressed++
		return 0, false
	}
	suppressed, s.suppressed, s.at = s.suppressed, 0, now
	return suppressed, true
}

// Accept implements hclog.SinkAdapter.
func (l *logAdapter) Accept(_ string, level hclog.Level, msg string, args ...any) {
	slogLevel := slog.LevelDebug
	if level == hclog.Error && !routineErrors[msg] && !l.quiet.Load() {
		slogLevel = slog.LevelWarn
	}
	if level < hclog.Info || !l.log.Enabled(context.Background(), slogLevel) {
		return
	}
	suppressed, ok := l.allow(msg, time.Now())
	if !ok {
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok {
			args[i] = fmt.Sprintf(f[0].(string), f[1:]...)
		}
	}
	if suppressed > 0 {
		args = append(args, "repeated", suppressed)
	}
	l.log.Log(context.Background(), slogLevel, "raft: "+msg, args...)
}
