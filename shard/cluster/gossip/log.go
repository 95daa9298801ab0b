package gossip

import (
	"context"
	"log"
	"log/slog"
	"slices"
	"strings"

	"golang.org/x/time/rate"
)

// The log is rate limited, because memberlist may log a line for each packet that anyone sends to the port.
const (
	logRate  = 1 // In lines per second.
	logBurst = 20
)

// logAdapter forwards memberlist's log to slog, with a rate limit. It also counts the lines that report rejected
// messages.
type logAdapter struct {
	logger  *slog.Logger
	metrics *metrics
	limit   *rate.Limiter
}

func newLogAdapter(logger *slog.Logger, m *metrics) *logAdapter {
	return &logAdapter{logger: logger, metrics: m, limit: rate.NewLimiter(logRate, logBurst)}
}

func (l *logAdapter) stdLogger() *log.Logger { return log.New(l, "", 0) }

// logLevelByPrefix maps the prefixes of memberlist's log lines to slog levels. The levels are low because
// memberlist's errors are usually caused by other processes.
var logLevelByPrefix = map[string]slog.Level{
	"[DEBUG]": slog.LevelDebug, "[INFO]": slog.LevelDebug, "[WARN]": slog.LevelInfo, "[ERR]": slog.LevelInfo, "[ERROR]": slog.LevelInfo,
}

// rejectionPatterns maps substrings of memberlist's log lines to the reason label of the rejection metric.
var rejectionPatterns = []struct{ substring, reason string }{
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

// routineLogPatterns are substrings of the lines that memberlist logs whenever a member restarts or is down.
var routineLogPatterns = []string{"unexpected node", "Refuting", "TCP ping", "UDP ping", "Push/Pull with", "Failed to send"}

// Write implements io.Writer.
func (l *logAdapter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	head, rest, _ := strings.Cut(text, " ")
	level, ok := logLevelByPrefix[head]
	if !ok {
		level, rest = slog.LevelDebug, text
	}
	matches := func(part string) bool { return strings.Contains(rest, part) }
	if level > slog.LevelDebug && !l.countRejection(rest) && slices.ContainsFunc(routineLogPatterns, matches) {
		level = slog.LevelDebug
	}
	if level == slog.LevelDebug || l.limit.Allow() {
		l.logger.Log(context.Background(), level, strings.TrimPrefix(rest, "memberlist: "))
	}
	return len(line), nil
}

// countRejection increments the rejection metric if a log line is about a rejected message, and reports whether it
// is.
func (l *logAdapter) countRejection(text string) bool {
	for _, s := range rejectionPatterns {
		if strings.Contains(text, s.substring) {
			l.metrics.rejected.WithLabelValues(s.reason).Inc()
			return true
		}
	}
	return false
}
