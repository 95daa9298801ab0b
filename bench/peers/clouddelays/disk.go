package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"stockade/internal/testutil/syscallgate"
)

// largeSyncBytes is the size from which a sync is logged.
const largeSyncBytes = 2 << 20

// disk models a network volume that writes the data of one sync after another. A sync costs the bytes by which its file
// has grown since the file's last sync, so writes in place are free.
type disk struct {
	latency        time.Duration // It is added to each sync, and does not occupy the disk.
	bytesPerSecond int64

	busyUntil   time.Time
	syncedBytes map[uint64]int64 // The key is the inode number, which tmpfs does not reuse.
}

func newDisk(latency time.Duration, bytesPerSecond int64) *disk {
	return &disk{latency: latency, bytesPerSecond: bytesPerSecond, syncedBytes: make(map[uint64]int64)}
}

// takeGrowth returns the bytes that a sync of the file must write, and counts them as written. Holes cost nothing.
func (d *disk) takeGrowth(file os.FileInfo) int64 {
	stat, ok := file.Sys().(*syscall.Stat_t)
	if !ok || !file.Mode().IsRegular() {
		return 0
	}
	const blockBytes = 512
	size := min(file.Size(), stat.Blocks*blockBytes)
	growth := size - d.syncedBytes[stat.Ino]
	d.syncedBytes[stat.Ino] = size
	return max(growth, 0)
}

// enqueue adds a sync to the disk's queue, and returns how long the sync takes.
func (d *disk) enqueue(now time.Time, bytes int64) time.Duration {
	if d.busyUntil.Before(now) {
		d.busyUntil = now
	}
	d.busyUntil = d.busyUntil.Add(time.Duration(bytes) * time.Second / time.Duration(d.bytesPerSecond))
	return d.busyUntil.Sub(now) + d.latency
}

// serve replaces each sync of the server with a delay, until the server has exited. A real sync would also wait for the
// other servers on this machine, which in a cloud have their own disks. Each large sync adds a line to the log, with
// the Unix time in nanoseconds, the bytes and the file.
func (d *disk) serve(gate syscallgate.Gate, log io.Writer) error {
	events, err := newLoop()
	if err != nil {
		return err
	}
	if err := events.watch(int(gate.Fd()), func() error {
		call, err := gate.Next()
		if err != nil {
			return err
		}
		bytes, err := d.measure(call, log)
		if err != nil {
			return fmt.Errorf("measure a synced file: %w", err)
		}
		events.after(d.enqueue(events.now, bytes), func() error { return gate.Skip(call) })
		return nil
	}); err != nil {
		return fmt.Errorf("watch the server's syncs: %w", err)
	}
	return events.run()
}

// measure returns the bytes that a call must write.
func (d *disk) measure(call syscallgate.Call, log io.Writer) (int64, error) {
	file, err := call.OpenFile()
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) { // The server has been killed.
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }() // Nothing was written.
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	bytes := d.takeGrowth(info)
	if bytes >= largeSyncBytes {
		path, _ := os.Readlink(file.Name()) // The path is only a hint.
		fmt.Fprintln(log, time.Now().UnixNano(), bytes, path)
	}
	return bytes, nil
}
