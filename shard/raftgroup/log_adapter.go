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

// repeatSuppressionPeriod is how long repetitions of a Raft log message are suppressed. Raft repeats some messages with
// every failed heartbeat.
const repeatSuppressionPeriod = 10 * time.Second

// routineErrors contains the errors that Raft logs whenever a node is down or the leader changes. Every shard would
// repeat them during an outage, so they are logged at debug level, and the node logs the outage once.
var routineErrors = map[string]bool{
	"failed to make requestVote RPC":            true,
	"failed to get log":                         true, // A follower needs a snapshot.
	"failed to send snapshot to":                true, // Raft has already logged the cause.
	"failed to heartbeat to":                    true,
	"failed to appendEntries to":                true,
	"failed to pipeline appendEntries":          true,
	"failed to start pipeline replication to":   true,
	"peer has newer term, stopping replication": true,
}

// logAdapter forwards Raft's log to slog. Errors become warnings. Everything else becomes debug output, because
// Raft's warnings are about normal elections and replicas that catch up. Serious problems are detected and logged
// elsewhere.
type logAdapter struct {
	log *slog.Logger
	// shuttingDown is set during shutdown, when Raft reports the closed transport as an error.
	shuttingDown atomic.Bool

	mu   sync.Mutex
	seen map[string]*loggedMessage // Keyed by message. The messages are constants, so the map is bounded.
}

// loggedMessage records when a message was last logged.
type loggedMessage struct {
	at         time.Time
	suppressed int // The number of repetitions suppressed since then.
}

func newLogAdapter(l *slog.Logger) *logAdapter {
	return &logAdapter{log: l, seen: make(map[string]*loggedMessage)}
}

// logger returns the logger to pass to Raft.
func (l *logAdapter) logger() hclog.Logger {
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	logger.RegisterSink(l)
	return logger
}

// allow reports whether msg may be logged now, and how often it was suppressed since it was last logged.
func (l *logAdapter) allow(msg string, now time.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.seen[msg]
	if s == nil {
		l.seen[msg] = &loggedMessage{at: now}
		return 0, true
	}
	if now.Sub(s.at) < repeatSuppressionPeriod {
		s.suppressed++
		return 0, false
	}
	suppressed = s.suppressed
	s.suppressed = 0
	s.at = now
	return suppressed, true
}

// Accept implements hclog.SinkAdapter.
func (l *logAdapter) Accept(_ string, level hclog.Level, msg string, args ...any) {
	slogLevel := slog.LevelDebug
	if level == hclog.Error && !routineErrors[msg] && !l.shuttingDown.Load() {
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
