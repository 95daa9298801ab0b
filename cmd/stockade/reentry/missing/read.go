package missing

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/router/api"
)

const (
	// maxLineBytes fits the largest event, even if the exporter has escaped every character of its SKUs.
	maxLineBytes = 32 << 20
	bufferBytes  = 64 << 10

	backupMagicLen = len("STKDBACK")
	gzipMagic      = "\x1f\x8b"
	byteOrderMark  = "\ufeff"
)

// Read compares a backup with files of events or list items. The files can be compressed with gzip, can overlap, and can
// come in any order. An error in a file names the line. progress may be nil, and receives numbers of bytes.
//
// Read keeps the backup and the newest state of each reservation in memory, but not the files.
func Read(ctx context.Context, backupPath string, paths []string, progress func(done, total int64)) (*Changes, error) {
	paths = withoutRepetitions(paths)
	meter := &readMeter{report: progress}
	for i, path := range append([]string{backupPath}, paths...) {
		info, err := os.Stat(path)
		if errors.Is(err, os.ErrNotExist) {
			return nil, explainAbsentFile(path, i == 0)
		}
		if err != nil {
			return nil, err
		}
		if info.IsDir() {
			return nil, fmt.Errorf("%s is a directory: pass the files in it", path)
		}
		meter.total += info.Size()
	}
	var c *collector
	err := meter.readFile(ctx, backupPath, func(content io.Reader) error {
		reader := bufio.NewReaderSize(content, bufferBytes)
		if start, err := reader.Peek(backupMagicLen); (err == nil || errors.Is(err, io.EOF)) && !raftfsm.IsBackup(start) {
			return fmt.Errorf("the first argument, %s, is not a backup: pass the backup that you restored first, and then the other files; "+
				"unpack the backup if it is compressed or encrypted", backupPath)
		}
		b, err := readBackup(backupPath, reader)
		if err != nil {
			return fmt.Errorf("cannot read the backup %s: %w", backupPath, err)
		}
		c = newCollector(b)
		return nil
	})
	if err != nil {
		return nil, err
	}
	addFile := func(path string) error {
		return meter.readFile(ctx, path, func(content io.Reader) error { return c.addFile(path, content) })
	}
	for _, path := range paths {
		if err := addFile(path); err != nil {
			return nil, err
		}
	}
	hasLists := len(c.recovered.lineCounts) > 0 || slices.Contains(paths, backupPath+"."+string(OrderList)+".jsonl")
	if hasLists && c.recovered.ends == nil { // A script may name only the four lists.
		if err := addFile(backupPath + EndsSuffix); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
	}
	return c.finish(), nil
}

// withoutRepetitions returns each path once, so that no line of a list is counted twice.
func withoutRepetitions(paths []string) (unique []string) {
	for _, path := range paths {
		if !slices.Contains(unique, path) {
			unique = append(unique, path)
		}
	}
	return unique
}

// explainAbsentFile returns the error for a path that does not exist. A shell passes on a pattern that matches no file.
func explainAbsentFile(path string, isBackup bool) error {
	if isBackup {
		return fmt.Errorf("the backup %s does not exist: pass the file that you restored", path)
	}
	return fmt.Errorf(`no file matches %s: correct or omit that argument, and pass the sources that you have: an exporter's files, `+
		`the lists of "stockade cluster recover", or your own list`, path)
}

// readMeter counts the bytes that are read from all files.
type readMeter struct {
	done, total int64
	report      func(done, total int64)
}

// readFile passes the content of a file to read. The content ends with an error as soon as ctx does.
func (m *readMeter) readFile(ctx context.Context, path string, read func(io.Reader) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // The file is only read.
	err = read(readerFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		n, err := file.Read(p)
		m.done += int64(n)
		if m.report != nil {
			m.report(m.done, max(m.done, m.total)) // A pipe has no size.
		}
		return n, err
	}))
	return cmp.Or(ctx.Err(), err)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// collector gathers the lines of all sources that are newer than the backup.
type collector struct {
	backup *backup
	result Changes

	orders       map[allocator.ReservationID]*orderSources
	unpaid       map[allocator.ReservationID]unpaidState
	stockChanges map[string]StockChange // By ID. It includes the changes that are only listed.
	totals       map[string]statedTotal // By SKU.
	erasures     map[string]timedErasure
	isShopList   map[string]bool // The files with orders that "cluster recover" has not written.

	settingsEvents  map[string][]settingsEvent // By SKU.
	newestSKUEvents map[string]pauseState      // By SKU.

	chains    []*chain
	recovered recoveredLists
	shardEnds map[allocator.ShardID]api.Time // See noteTime.
}

func newCollector(b *backup) *collector {
	return &collector{
		isShopList:      make(map[string]bool),
		backup:          b,
		result:          Changes{Backup: b.header, EndedUnpaid: make(map[string]bool), PausedSKUs: make(map[string]bool)},
		orders:          make(map[allocator.ReservationID]*orderSources),
		unpaid:          make(map[allocator.ReservationID]unpaidState),
		stockChanges:    make(map[string]StockChange),
		totals:          make(map[string]statedTotal),
		erasures:        make(map[string]timedErasure),
		settingsEvents:  make(map[string][]settingsEvent),
		newestSKUEvents: make(map[string]pauseState),
		recovered:       recoveredLists{lineCounts: make(map[listInFile]int)},
		shardEnds:       make(map[allocator.ShardID]api.Time),
	}
}

// addFile adds the lines of a file.
func (c *collector) addFile(path string, content io.Reader) error {
	reader, err := decompress(content)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", path, err)
	}
	if start, _ := reader.Peek(backupMagicLen); raftfsm.IsBackup(start) {
		return fmt.Errorf("%s is a backup, not a file of events or a list: pass only one backup, as the first argument", path)
	}
	file := eventFile{collector: c}
	var line []byte
	for origin := (Origin{File: path, Line: 1}); ; origin.Line++ {
		line, err = readLine(reader, line[:0])
		isLast := errors.Is(err, io.EOF)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return fmt.Errorf("%s: the compressed file is incomplete: copy it again, or unpack its readable part with zcat", origin)
		}
		if err != nil && !isLast {
			return fmt.Errorf("%s: %w", origin, err)
		}
		text := bytes.TrimSpace(bytes.TrimPrefix(line, []byte(byteOrderMark)))
		switch {
		case len(text) == 0:
		case isLast && file.canEndWith(text) && !jsontext.Value(text).IsValid():
			c.result.TornLines = append(c.result.TornLines, origin)
		default:
			if err := c.addLine(&file, origin, text); err != nil {
				return fmt.Errorf("%s: %w", origin, err)
			}
		}
		if isLast {
			file.listPendingSnapshot()
			return file.checkCluster()
		}
	}
}

// decompress returns the content of a file that a log rotation may have compressed.
func decompress(content io.Reader) (*bufio.Reader, error) {
	reader := bufio.NewReaderSize(content, bufferBytes)
	start, err := reader.Peek(len(gzipMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if string(start) != gzipMagic {
		return reader, nil
	}
	plain, err := gzip.NewReader(reader)
	if err != nil {
		return nil, err
	}
	return bufio.NewReaderSize(plain, bufferBytes), nil
}

// readLine appends the next line to b. It returns io.EOF together with the text after the last newline.
func readLine(r *bufio.Reader, b []byte) ([]byte, error) {
	for {
		part, err := r.ReadSlice('\n')
		b = append(b, part...)
		if len(b) > maxLineBytes {
			return nil, fmt.Errorf("the line is longer than %d MiB: write one JSON object per line", maxLineBytes>>20)
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return b, err
		}
	}
}

func (c *collector) list(l Listed) { c.result.Listed = append(c.result.Listed, l) }

// finish compares the collected lines with the backup.
func (c *collector) finish() *Changes {
	c.finishErasures()
	c.finishOrders()
	c.finishWaitlist()
	c.finishStockChanges()
	c.finishTotals()
	c.finishRecoveredLists()
	c.listGaps()
	c.finishEnd()
	c.result.ReachesPastBackup = c.reachesPastBackup()
	c.result.CanShowGap = c.canShowGap()
	slices.Sort(c.result.Unchecked)
	slices.SortStableFunc(c.result.Listed, func(a, b Listed) int {
		return cmp.Or(compareOrigins(a.Origin, b.Origin), cmp.Compare(a.Kind, b.Kind))
	})
	return &c.result
}

func compareOrigins(a, b Origin) int {
	return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line))
}
