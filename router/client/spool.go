package client

import (
	"bufio"
	"bytes"
	"compress/flate"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"stockade/router/api"
)

const (
	// maxSnapshotPause is how long after its last event a snapshot counts as complete. Normally a checkpoint marks the
	// end, but only once the stream has caught up with all shards.
	maxSnapshotPause = 5 * time.Second
	// spoolBufferBytes is the size from which a spool moves its compressed lines from memory to its file.
	spoolBufferBytes = 1 << 20
)

// isSnapshotEvent reports whether a reconnect would repeat the event. That excludes the receipts after a snapshot.
func isSnapshotEvent(e *api.Event) bool {
	return e.Type == api.EventReservation && !e.Data.FromReceipt || e.Type == api.EventSKU
}

// readEventsThroughSpool is like readFullEvents, but downloads a snapshot before it passes the first event to consume.
// Nodes and proxies close the connection of a slow reader, so the snapshot would otherwise restart every time.
func (c *Client) readEventsThroughSpool(ctx context.Context, n *node, after string, consume func(*api.Event) bool) error {
	s := &spool{dir: c.spoolDir}
	defer s.clear()
	var lastSnapshotEventAt time.Time
	var replayErr error
	err := c.readFullEvents(ctx, n, after, func(e *api.Event, text []byte) bool {
		if isSnapshotEvent(e) {
			lastSnapshotEventAt = time.Now()
		} else if e.Type == "" && e.BehindSince == 0 || e.Data.FromReceipt {
			lastSnapshotEventAt = time.Time{}
		}
		if time.Since(lastSnapshotEventAt) <= maxSnapshotPause {
			s.add(text)
			return true
		}
		replayErr = s.replay(ctx, consume)
		return replayErr == nil && consume(e)
	})
	if replayErr == nil {
		replayErr = s.replay(ctx, consume)
	}
	if replayErr != nil {
		return replayErr
	}
	return err
}

// spool holds compressed lines of a stream, in a file followed by a buffer. If the file cannot be written, the lines stay
// in the buffer. They contain buyer IDs, so only its owner can read the file.
type spool struct {
	dir          string
	compressor   *flate.Writer // It writes to buffer, and is nil while the spool is empty.
	buffer       bytes.Buffer
	file         *os.File
	fileBytes    int64 // The length of the complete writes to file.
	isLinked     bool  // The file still has a name.
	isMemoryOnly bool  // The file could not be written.
}

// add appends a line.
func (s *spool) add(line []byte) {
	if s.compressor == nil {
		s.compressor, _ = flate.NewWriter(&s.buffer, flate.BestSpeed) // The level is valid.
	}
	_, _ = s.compressor.Write(line) // A write to memory cannot fail.
	if !s.isMemoryOnly && s.buffer.Len() >= spoolBufferBytes && s.flush() != nil {
		s.moveToMemory()
	}
}

// moveToMemory gives up the file, because the consumer may need the space on a full disk. A file that cannot be read
// stays, so that replay reports the error.
func (s *spool) moveToMemory() {
	s.isMemoryOnly = true
	if data, err := io.ReadAll(s.compressedLines()); err == nil {
		s.buffer = *bytes.NewBuffer(data)
		s.removeFile()
	}
}

func (s *spool) compressedLines() io.Reader {
	return io.MultiReader(io.NewSectionReader(s.file, 0, s.fileBytes), bytes.NewReader(s.buffer.Bytes()))
}

// flush moves the buffer to the file.
func (s *spool) flush() (err error) {
	if s.file == nil {
		s.file, err = os.CreateTemp(s.dir, ".stockade-snapshot-*")
		if err != nil {
			return err
		}
		// Without a name, the file disappears even after a crash. Windows cannot remove an open file.
		s.isLinked = os.Remove(s.file.Name()) != nil
	}
	if _, err := s.file.Write(s.buffer.Bytes()); err != nil {
		return err
	}
	s.fileBytes += int64(s.buffer.Len())
	s.buffer.Reset()
	return nil
}

// replay passes all lines to consume, and clears the spool. It returns errConsumerDone if consume returns false.
func (s *spool) replay(ctx context.Context, consume func(*api.Event) bool) error {
	if s.compressor == nil {
		return nil
	}
	defer s.clear()
	_ = s.compressor.Close() // It writes only to memory.
	lines := bufio.NewReaderSize(flate.NewReader(s.compressedLines()), streamBufferBytes)
	for ctx.Err() == nil {
		line, err := readLine(lines)
		if errors.Is(err, io.EOF) {
			return nil
		}
		var e api.Event
		if err == nil {
			err = decodeEvent(line, &e)
		}
		if err != nil {
			return fmt.Errorf("read the snapshot from its temporary file: %w", err)
		}
		if !consume(&e) {
			return errConsumerDone
		}
	}
	return ctx.Err()
}

// clear discards all lines.
func (s *spool) clear() {
	s.removeFile()
	*s = spool{dir: s.dir}
}

func (s *spool) removeFile() {
	if s.file == nil {
		return
	}
	_ = s.file.Close() // The data is no longer needed.
	if s.isLinked {
		_ = os.Remove(s.file.Name())
	}
	s.file = nil
	s.fileBytes = 0
}
