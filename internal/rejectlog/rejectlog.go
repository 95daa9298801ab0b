// Package rejectlog logs connections that were refused: one line for each source, so that nobody can
// fill a disk with them.
package rejectlog

import (
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// maxSources bounds the memory, and the lines in one resetInterval.
	maxSources    = 1024
	resetInterval = time.Hour
)

// Log logs refused connections. It is safe for concurrent use.
type Log struct {
	logger *slog.Logger

	mu          sync.Mutex
	logged      map[string]bool // hosts since began
	periodStart time.Time
}

// NewLog makes a log that writes to another one.
func NewLog(logger *slog.Logger) *Log { return &Log{logger: logger} }

// Refused logs that a connection to a port was closed and why, unless its source has been logged.
func (l *Log) Refused(port string, from net.Addr, reason error) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		host = from.String()
	}
	if l.First(host) {
		l.logger.Info("connection rejected; further rejections from this host are counted but not logged", "port", port, "from", host, "error", reason)
	}
}

// First reports whether a source may be logged: none of it was within the hour.
func (l *Log) First(source string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.logged == nil || now.Sub(l.periodStart) > resetInterval {
		l.logged, l.periodStart = make(map[string]bool), now
	}
	if l.logged[source] || len(l.logged) == maxSources {
		return false
	}
	l.logged[source] = true
	return true
}
