package clustersim

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"stockade/shard/storage/wal"
)

// traceEnv names a file that receives the events of the trace. The first line in which two such files differ shows where
// two runs have diverged.
const traceEnv = "CLUSTERSIM_TRACE"

// A trace hashes each packet, fsync, write to a log and HTTP response of a run, with its virtual time. It is safe for
// concurrent use. A nil trace ignores all events.
type trace struct {
	mu     sync.Mutex
	sum    hash.Hash
	out    io.Writer
	events int
}

// newTrace starts a trace, and logs its hash at the end of the test.
func newTrace(t *testing.T) *trace {
	tr := &trace{sum: sha256.New()}
	tr.out = tr.sum
	if path := os.Getenv(traceEnv); path != "" {
		file, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = file.Close() })
		tr.out = io.MultiWriter(tr.sum, file)
	}
	t.Cleanup(func() {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		t.Logf("trace %x of %d events", tr.sum.Sum(nil)[:8], tr.events)
	})
	return tr
}

func (tr *trace) add(format string, args ...any) {
	if tr == nil {
		return
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.events++
	_, _ = fmt.Fprintln(tr.out, int64(time.Since(simulationStart)), fmt.Sprintf(format, args...))
}

// tracedFiles is a disk that adds its writes to a trace.
type tracedFiles struct {
	wal.Files
	trace *trace
}

// Open implements wal.Files.
func (f tracedFiles) Open(path string) (wal.File, error) {
	file, err := f.Files.Open(path)
	if err != nil || f.trace == nil {
		return file, err
	}
	return tracedFile{File: file, name: filepath.Base(path), trace: f.trace}, nil
}

type tracedFile struct {
	wal.File
	name  string
	trace *trace
}

// WriteAt implements wal.File.
func (f tracedFile) WriteAt(b []byte, offset int64) (int, error) {
	f.trace.add("%s gets %d bytes at %d with the checksum %x", f.name, len(b), offset, crc32.ChecksumIEEE(b))
	return f.File.WriteAt(b, offset)
}
