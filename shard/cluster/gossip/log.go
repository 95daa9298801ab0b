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

// logAdapter receives memberlist's log. It counts the lines about rejected messages, and
// limits how many are logged.
type logAdapter struct {
	logger  *slog.Logger
	metrics *metrics
	limit   *rate.Limiter
}

func newLogAdapter(logger *slog.Logger, m *metrics) *logAdapter {
	return &logAdapter{logger: logger, metrics: m, limit: rate.NewLimiter(logRate, logBurst)}
}

func (l *logAdapter) stdLogger() *log.Logger { return log.New(l, "", 0) }

// logLevelByPrefix maps the prefixes of memberlist's lines to levels here. Its errors are usually
// faults of others.
var logLevelByPrefix = map[string]slog.Level{
	"[DEBUG]": slog.LevelDebug, "[INFO]": slog.LevelDebug, "[WARN]": slog.LevelInfo, "[ERR]": slog.LevelInfo, "[ERROR]": slog.LevelInfo,
}

// rejectionPatterns maps parts of lines about rejected messages to the reason.
var rejectionPatterns = []struct{ part, reason string }{
	{"crypt", rejectedEncryption},
	{" label", rejectedLabel},
	{"Failed to decode", rejectedMessage},
	{"Failed to decompress", rejectedMessage},
	{"Failed to read", rejectedMessage},
	{"ailed to receive", rejectedMessage},
	{"nvalid", rejectedMessage},
	{"missing message", rejectedMessage},
	{"not supported", rejectedMessage},
	{"too short", rejectedMessage},
	{"truncated", rejectedMessage},
	{"size is", rejectedMessage},
}

// routinePatterns are parts of lines that come whenever a member is restarted or down.
var routinePatterns = []string{"unexpected node", "Refuting", "TCP ping", "UDP ping", "Push/Pull with", "Failed to send"}

// Write implements io.Writer.
func (l *logAdapter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	head, rest, _ := strings.Cut(text, " ")
	level, ok := logLevelByPrefix[head]
	if !ok {
		level, rest = slog.LevelDebug, text
	}
	if level > slog.LevelDebug && !l.countRejection(rest) && slices.ContainsFunc(routinePatterns, func(part string) bool { return strings.Contains(rest, part) }) {
		level = slog.LevelDebug
	}
	if level == slog.LevelDebug || l.limit.Allow() {
		l.logger.Log(context.Background(), level, strings.TrimPrefix(rest, "memberlist: "))
	}
	return len(line), nil
}

// countRejection counts a line about a rejected message, and reports whether it is one.
func (l *logAdapter) countRejection(text string) bool {
	for _, s := range rejectionPatterns {
		if strings.Contains(text, s.part) {
			l.metrics.rejected.WithLabelValues(s.reason).Inc()
			return true
		}
	}
	return false
}
