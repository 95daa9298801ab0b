package platform

import (
	"io"
	"time"
)

const (
	// PieceBytes is how much a background writer hands to the disk at once. An fsync of the log can queue behind that much
	// data, which takes 2 ms on a volume of 125 MB/s.
	PieceBytes = 256 << 10

	// A PieceWriter waits for the pieces of each span only until it has waited for maxWaitPerSpan. It then waits once
	// for the whole rest of the span. If each wait takes 500 ms, a file would otherwise grow by only 0.5 MB per second.
	spanBytes      = 64 * PieceBytes
	maxWaitPerSpan = 3 * time.Second
)

// PieceWriter writes a large file without delaying the fsyncs of other files. It waits for the disk after every
// PieceBytes, so that little data collects in the page cache. It does not make the file durable.
type PieceWriter struct {
	file      io.Writer
	writeBack func() error
	written   int           // in the current span
	waited    time.Duration // in the current span
}

// NewPieceWriter returns a writer for file. The function writeBack must wait until the disk has taken the file's content.
func NewPieceWriter(file io.Writer, writeBack func() error) *PieceWriter {
	return &PieceWriter{file: file, writeBack: writeBack}
}

// Write implements io.Writer.
func (w *PieceWriter) Write(b []byte) (int, error) {
	total := 0
	for total < len(b) {
		rest, room := b[total:], PieceBytes-w.written%PieceBytes
		n, err := w.file.Write(rest[:min(len(rest), room)])
		total += n
		w.written += n
		if err == nil && n == room {
			err = w.endPiece()
		}
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

func (w *PieceWriter) endPiece() error {
	if w.written == spanBytes {
		w.written = 0
		w.waited = 0
		return w.writeBack()
	}
	if w.waited >= maxWaitPerSpan {
		return nil
	}
	began := time.Now()
	err := w.writeBack()
	w.waited += time.Since(began)
	return err
}
