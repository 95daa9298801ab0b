package clustersim

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"stockade/shard/storage/simdisk"
	"stockade/shard/storage/wal"
)

// fault is one kind of fault. Its inject function starts the fault, and returns a function that ends it. The caller
// restarts any nodes that have exited.
type fault struct {
	name   string
	inject func(r *simulation, d *rand.Rand) (mend func() error, err error)
}

const clockJumpFault = "a clock jumps"

// allFaults lists the faults that injectFaults chooses from. Several can be active at once.
var allFaults = []fault{
	{"a host is partitioned", isolateHost},
	{"a link is cut in one direction", cutLinkOneWay},
	{"a link is cut", cutLink},
	{"connections break", breakConnections},
	{"the network is slow", slowNetworkAndDisks},
	{"a host is paused", pauseHost},
	{"processes are killed", killRandomNodes},
	{"hosts lose power", losePower},
	{"a node is stopped", stopRandomNode},
	{"disks are slow", slowDisks},
	{"a disk stalls", stallDisk},
	{"fsyncs fail", failSyncs},
	{"a disk is full", fillDisk},
	{clockJumpFault, jumpClock},
	{"a file is damaged", damageFile},
}

// noHeal ends a fault that leaves nothing to undo.
func noHeal() error { return nil }

func (sim *simulation) randomHost(rng *rand.Rand) *host { return sim.hosts[rng.IntN(len(sim.hosts))] }

// randomHosts returns one or more random hosts.
func (sim *simulation) randomHosts(rng *rand.Rand) (all []*host) {
	for _, i := range rng.Perm(len(sim.hosts))[:1+rng.IntN(len(sim.hosts))] {
		all = append(all, sim.hosts[i])
	}
	return all
}

func isolateHost(sim *simulation, rng *rand.Rand) (func() error, error) {
	h := sim.randomHost(rng)
	sim.net.Isolate(h.name, true)
	sim.logf("%s is partitioned", h.name)
	return func() error { sim.net.Isolate(h.name, false); return nil }, nil
}

// randomLink returns the names of two different random hosts, which can run nodes or routers.
func (sim *simulation) randomLink(rng *rand.Rand) (a, b string) {
	all := slices.Concat(sim.hosts, sim.routers)
	two := rng.Perm(len(all))[:2]
	return all[two[0]].name, all[two[1]].name
}

func cutLinkOneWay(sim *simulation, rng *rand.Rand) (func() error, error) {
	from, to := sim.randomLink(rng)
	sim.net.Links().BlockDirection(from, to, true)
	sim.logf("%s receives no packets from %s", to, from)
	return func() error { sim.net.Links().BlockDirection(from, to, false); return nil }, nil
}

func cutLink(sim *simulation, rng *rand.Rand) (func() error, error) {
	a, b := sim.randomLink(rng)
	sim.net.Links().BlockDirection(a, b, true)
	sim.net.Links().BlockDirection(b, a, true)
	sim.logf("the link between %s and %s is cut", a, b)
	return func() error {
		sim.net.Links().BlockDirection(a, b, false)
		sim.net.Links().BlockDirection(b, a, false)
		return nil
	}, nil
}

func breakConnections(sim *simulation, rng *rand.Rand) (func() error, error) {
	a, b := sim.randomLink(rng)
	sim.net.BreakConnections(a, b)
	sim.logf("the connections between %s and %s break", a, b)
	return noHeal, nil
}

func slowNetworkAndDisks(sim *simulation, rng *rand.Rand) (func() error, error) {
	delay, sync := time.Duration(1+rng.Int64N(60))*time.Millisecond, time.Duration(1+rng.Int64N(100))*time.Millisecond
	sim.logf("network hops take up to %v and fsyncs up to %v", delay, sync)
	sim.setMaxDelays(delay, sync)
	return func() error { sim.setMaxDelays(defaultMaxNetworkDelay, defaultMaxSyncDelay); return nil }, nil
}

func pauseHost(sim *simulation, rng *rand.Rand) (func() error, error) {
	h := sim.randomHost(rng)
	sim.logf("%s is paused", h.name)
	h.setPaused(true)
	return func() error { h.setPaused(false); return nil }, nil
}

func killRandomNodes(sim *simulation, rng *rand.Rand) (func() error, error) {
	for _, h := range sim.randomHosts(rng) {
		sim.logf("%s is killed", h.name)
		if err := h.kill(); err != nil {
			return nil, err
		}
	}
	return noHeal, nil
}

func losePower(sim *simulation, rng *rand.Rand) (func() error, error) {
	for _, h := range sim.randomHosts(rng) {
		leftover := h.disk.RandomCrashMode()
		sim.logf("%s loses power; unsynced data that survives: %v", h.name, leftover)
		if err := h.losePower(leftover); err != nil {
			return nil, err
		}
	}
	return noHeal, nil
}

func stopRandomNode(sim *simulation, rng *rand.Rand) (func() error, error) {
	h := sim.randomHost(rng)
	sim.logf("%s is stopped", h.name)
	h.stop(sim.t)
	return noHeal, nil
}

// slowDisks slows down the disks of one or more hosts, for long enough that leadership can move.
func slowDisks(sim *simulation, rng *rand.Rand) (func() error, error) {
	hosts := sim.randomHosts(rng)
	for _, h := range hosts {
		duration := time.Duration(50+rng.Int64N(700)) * time.Millisecond
		sim.logf("fsyncs of %s take %v", h.name, duration)
		setSyncTime(duration, h)
	}
	<-time.After(time.Duration(rng.Int64N(int64(6 * time.Second))))
	return func() error { setSyncTime(0, hosts...); return nil }, nil
}

func stallDisk(sim *simulation, rng *rand.Rand) (func() error, error) {
	h := sim.randomHost(rng)
	h.disk.StallSyncs(true)
	sim.logf("the disk of %s stalls", h.name)
	return func() error { h.disk.StallSyncs(false); return nil }, nil
}

// failSyncs makes the fsyncs of a node fail, so that the node exits. If the host then loses power, the unsynced
// data is lost. Otherwise that data is still in the page cache.
func failSyncs(sim *simulation, rng *rand.Rand) (func() error, error) {
	h := sim.randomHost(rng)
	losesPower := rng.IntN(2) == 0
	sim.logf("fsyncs of %s fail; power failure afterward: %v", h.name, losesPower)
	h.disk.FailSyncs(true)
	return func() error {
		h.disk.FailSyncs(false)
		if losesPower {
			return h.losePower(simdisk.KeepRandomSectors)
		}
		return nil
	}, nil
}

func fillDisk(sim *simulation, rng *rand.Rand) (func() error, error) {
	h := sim.randomHost(rng)
	h.disk.SetFull(true)
	sim.logf("the disk of %s is full", h.name)
	return func() error { h.disk.SetFull(false); return nil }, nil
}

// jumpClock moves the wall clock of one host by up to a day, until the next call or the end of the run. It resets
// the other clocks, so a majority is always correct.
func jumpClock(sim *simulation, rng *rand.Rand) (func() error, error) {
	for _, h := range sim.hosts {
		h.clock.wallOffset.Store(0)
	}
	offset := time.Duration(rng.Int64N(int64(48*time.Hour))) - 24*time.Hour
	h := sim.randomHost(rng)
	sim.logf("the clock of %s jumps by %v", h.name, offset)
	h.clock.wallOffset.Store(int64(offset))
	return noHeal, nil
}

// damageFile kills a node and flips a bit in one of its files. It first waits until the other nodes have made
// progress alone. They then have every acknowledged write, so one replica may be lost. The damaged node must either
// start, or report the damage and be rebuilt.
func damageFile(sim *simulation, rng *rand.Rand) (func() error, error) {
	sim.waitUntilHealthy()
	h := sim.randomHost(rng)
	if err := h.kill(); err != nil {
		return nil, err
	}
	sim.waitForProgress()
	identityFiles, err := filepath.Glob(filepath.Join(h.dir(), "*.json"))
	if err != nil {
		return nil, err
	}
	if len(identityFiles) > 0 && rng.IntN(4) == 0 {
		return damageIdentityFile(sim, h, identityFiles[rng.IntN(len(identityFiles))], rng)
	}
	path, err := flipBitInRandomFile(h.dir(), rng)
	if err != nil {
		return nil, err
	}
	sim.logf("%s is damaged", path)
	return func() error { return sim.restartDamagedNode(h, path) }, nil
}

// damageIdentityFile flips a bit in a file that identifies the node or the cluster. The node must either start
// normally or report the damage. In the second case, the original file is restored.
func damageIdentityFile(sim *simulation, h *host, path string, rng *rand.Rand) (func() error, error) {
	original, err := os.ReadFile(path)
	if err == nil {
		err = flipBitInFile(path, int64(len(original)), rng)
	}
	sim.logf("%s is damaged", path)
	return func() error {
		h.reconnect()
		switch err := h.open(); {
		case err == nil:
			sim.faultCounts["harmless damage"]++
		case strings.Contains(err.Error(), path+" is corrupt"):
			sim.faultCounts["damage detected at startup"]++
			if err := errors.Join(os.WriteFile(path, original, 0o600), h.open()); err != nil {
				return fmt.Errorf("%s: start after restoring %s: %w", h.name, path, err)
			}
		default:
			return fmt.Errorf("%s: open with a damaged %s: %w", h.name, path, err)
		}
		sim.waitUntilHealthy()
		return nil
	}, err
}

// flipBitInRandomFile flips a bit in a random file in the subdirectories of dir, and returns the path of that file.
func flipBitInRandomFile(dir string, rng *rand.Rand) (path string, err error) {
	all := map[string]int64{}
	err = filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if filepath.Dir(path) == dir { // The identity files are left to damageIdentityFile.
			return nil
		}
		content, err := os.ReadFile(path)
		if used := len(bytes.TrimRight(content, "\x00")); used > 0 {
			all[path] = int64(used)
		}
		return err
	})
	if err != nil || len(all) == 0 {
		return "", errors.Join(err, errors.New("there is no file to damage"))
	}
	path = slices.Sorted(maps.Keys(all))[rng.IntN(len(all))]
	return path, flipBitInFile(path, all[path], rng)
}

// flipBitInFile flips a random bit in the first size bytes of a file.
func flipBitInFile(path string, size int64, rng *rand.Rand) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	offset, b := rng.Int64N(size), make([]byte, 1)
	_, err = f.ReadAt(b, offset)
	b[0] ^= 1 << rng.IntN(8)
	if err == nil {
		_, err = f.WriteAt(b, offset)
	}
	return errors.Join(err, f.Close())
}

// restartDamagedNode starts a node that has a damaged file. If the node reports the damage, restartDamagedNode
// follows the repair advice and starts the node again.
func (sim *simulation) restartDamagedNode(h *host, path string) error {
	h.reconnect()
	err := h.open()
	var damaged *wal.DamageError
	switch {
	case err == nil:
		sim.faultCounts["harmless damage"]++
	case errors.As(err, &damaged) && strings.HasPrefix(damaged.Path, h.dir()):
		sim.faultCounts["damage detected at startup"]++
		advice := regexp.MustCompile(`move the directory (\S+) away`).FindStringSubmatch(damaged.Repair)
		if err := os.RemoveAll(advice[1]); err != nil {
			return err
		}
		if err := h.open(); err != nil {
			return fmt.Errorf("%s: open without %s: %w", h.name, advice[1], err)
		}
	default:
		return fmt.Errorf("%s: open with a damaged %s: %w", h.name, path, err)
	}
	sim.waitUntilHealthy()
	return nil
}

// isExpectedFatalError reports whether the injected faults can legitimately make a node exit with err.
func isExpectedFatalError(err error) bool {
	// These texts come from shard, shard/storage/wal and shard/cluster/clusterconfig.
	const (
		stuck   = "uncommitted entries"
		slow    = "the disk has not responded"
		removed = "its data directory can no longer be used"
	)
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENOSPC) ||
		strings.Contains(err.Error(), stuck) || strings.Contains(err.Error(), slow) || strings.Contains(err.Error(), removed)
}
