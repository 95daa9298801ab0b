package raftgroup

import (
	"io"
	"log/slog"
	"time"
)

// progressInterval is the time between two log lines about a snapshot that is being read.
const progressInterval = 2 * time.Second

// progressReader logs how much of a snapshot has been read. It logs nothing for a snapshot that is read quickly.
type progressReader struct {
	content    io.Reader
	size, read int64
	log        *slog.Logger
	message    string
	loggedAt   time.Time
}

func newProgressReader(content io.Reader, size int64, log *slog.Logger, message string) *progressReader {
	return &progressReader{content: content, size: size, log: log, message: message, loggedAt: time.Now()}
}

// Read implements io.Reader.
func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.content.Read(b)
	r.read += int64(n)
	if n > 0 && time.Since(r.loggedAt) >= progressInterval {
		r.log.Info(r.message, "percent", 100*r.read/max(r.size, r.read), "bytes", r.size)
		r.loggedAt = time.Now()
	}
	return n, err
}
