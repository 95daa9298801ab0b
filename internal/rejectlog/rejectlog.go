// Package rejectlog logs rejected connections at a limited rate of one line per source and hour, so that a client
// cannot fill the disk with log messages.
package rejectlog

import (
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// maxSourcesPerInterval limits the sources that are logged in one resetInterval, and with them the memory used.
	maxSourcesPerInterval = 1024
	resetInterval         = time.Hour
)

// Log logs rejected connections. It is safe for concurrent use.
type Log struct {
	logger *slog.Logger

	mu          sync.Mutex
	logged      map[string]bool // the sources that were logged since periodStart
	periodStart time.Time
}

// NewLog returns a Log that writes to logger.
func NewLog(logger *slog.Logger) *Log { return &Log{logger: logger} }

// LogOncePerHost logs that a connection to a port was rejected, unless its host was already logged in the current
// period.
func (l *Log) LogOncePerHost(port string, from net.Addr, reason error) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		host = from.String()
	}
	if l.ShouldLog(host) {
		l.logger.Info("connection rejected; further rejections from this host are counted but not logged", "port", port, "from", host, "error", reason)
	}
}

// ShouldLog reports whether a message about source may be logged, and records the source if so. It returns true
// once per source in each period of an hour, for a limited number of sources.
func (l *Log) ShouldLog(source string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.logged == nil || now.Sub(l.periodStart) > resetInterval {
		l.logged = make(map[string]bool)
		l.periodStart = now
	}
	if l.logged[source] || len(l.logged) == maxSourcesPerInterval {
		return false
	}
	l.logged[source] = true
	return true
}
