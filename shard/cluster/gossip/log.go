package gossip

import (
	"context"
	"log"
	"log/slog"
	"slices"
	"strings"

	"golang.org/x/time/rate"
)

// memberlist may log a line for each packet, and anybody who reaches the port can send
// some.
const (
	logRate  = 1 // lines a second
	logBurst = 20
)

// gossipLog receives memberlist's log. It counts the lines about rejected messages, and
// limits how many are logged.
type gossipLog struct {
	to      *slog.Logger
	metrics *metrics
	limit   *rate.Limiter
}

func newGossipLog(to *slog.Logger, m *metrics) *gossipLog {
	return &gossipLog{to: to, metrics: m, limit: rate.NewLimiter(logRate, logBurst)}
}

func (l *gossipLog) std() *log.Logger { return log.New(l, "", 0) }

// levels maps the prefixes of memberlist's lines to levels here. Its errors are usually
// faults of others.
var levels = map[string]slog.Level{
	"[DEBUG]": slog.LevelDebug, "[INFO]": slog.LevelDebug, "[WARN]": slog.LevelInfo, "[ERR]": slog.LevelInfo, "[ERROR]": slog.LevelInfo,
}

// strange maps parts of lines about rejected messages to the reason.
var strange = []struct{ part, reason string }{
	{"crypt", refusedSealed},
	{" label", refusedLabel},
	{"Failed to decode", refusedMessage},
	{"Failed to decompress", refusedMessage},
	{"Failed to read", refusedMessage},
	{"ailed to receive", refusedMessage},
	{"nvalid", refusedMessage},
	{"missing message", refusedMessage},
	{"not supported", refusedMessage},
	{"too short", refusedMessage},
	{"truncated", refusedMessage},
	{"size is", refusedMessage},
}

// routine are parts of lines that come whenever a member is restarted or down.
var routine = []string{"unexpected node", "Refuting", "TCP ping", "UDP ping", "Push/Pull with", "Failed to send"}

// Write implements io.Writer.
func (l *gossipLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	head, rest, _ := strings.Cut(text, " ")
	level, ok := levels[head]
	if !ok {
		level, rest = slog.LevelDebug, text
	}
	if level > slog.LevelDebug && !l.rejected(rest) && slices.ContainsFunc(routine, func(part string) bool { return strings.Contains(rest, part) }) {
		level = slog.LevelDebug
	}
	if level == slog.LevelDebug || l.limit.Allow() {
		l.to.Log(context.Background(), level, strings.TrimPrefix(rest, "memberlist: "))
	}
	return len(line), nil
}

// rejected counts a line about a rejected message, and reports whether it is one.
func (l *gossipLog) rejected(text string) bool {
	for _, s := range strange {
		if strings.Contains(text, s.part) {
			l.metrics.refused.WithLabelValues(s.reason).Inc()
			return true
		}
	}
	return false
}
