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
	inject func(sim *simulation, rng *rand.Rand) (heal func() error, err error)
	// losesData marks a fault that the cluster tolerates only while there is no other fault, and no replica moves.
	losesData bool
}

const clockJumpFault = "a clock jumps"

// allFaults lists the faults that every cluster tolerates.
var allFaults = []fault{
	{name: "a host is partitioned", inject: isolateHost},
	{name: "a link is cut in one direction", inject: cutLinkOneWay},
	{name: "a link is cut", inject: cutLink},
	{name: "connections break", inject: breakConnections},
	{name: "the network is slow", inject: slowNetworkAndDisks},
	{name: "a host is paused", inject: pauseHost},
	{name: "processes are killed", inject: killRandomNodes},
	{name: "hosts lose power", inject: losePower},
	{name: "a node is stopped", inject: stopRandomNode},
	{name: "disks are slow", inject: slowDisks},
	{name: "a disk stalls", inject: stallDisk},
	{name: "fsyncs fail", inject: failSyncs},
	{name: "a disk is full", inject: fillDisk},
	{name: clockJumpFault, inject: jumpClock},
	{name: "a file is damaged", inject: damageFile, losesData: true},
}

// maxFaultsAtOnce is the size of the largest group of faults.
const maxFaultsAtOnce = 3

// injectFaults injects faultCount random faults in groups. After each group, it heals the faults and waits for progress.
func (sim *simulation) injectFaults(rng *rand.Rand) {
	for injected := 0; injected < sim.faultCount && !sim.t.Failed(); {
		heals := sim.startFaults(rng, allFaults, 1+rng.IntN(maxFaultsAtOnce))
		injected += len(heals)
		sim.endFaults(rng, heals)
	}
}

// startFaults starts up to count random faults, and lets them last for a few seconds. It returns the functions that heal
// them.
func (sim *simulation) startFaults(rng *rand.Rand, kinds []fault, count int) (heals []func() error) {
	sim.faultyHosts = nil
	for range count {
		f := kinds[rng.IntN(len(kinds))]
		if f.losesData && len(heals) > 0 {
			continue
		}
		heal, err := f.inject(sim, rng)
		if err != nil {
			sim.t.Errorf("injecting the fault %q failed: %v", f.name, err)
			break
		}
		sim.faultCounts[f.name]++
		heals = append(heals, heal)
		if f.losesData {
			break
		}
		sleepUpTo(rng, time.Second)
	}
	sleepUpTo(rng, 4*time.Second)
	return heals
}

// endFaults heals faults, restarts the stopped nodes, and waits for progress.
func (sim *simulation) endFaults(rng *rand.Rand, heals []func() error) {
	sim.logf("the faults end")
	healedAt, before := time.Now(), sim.progressCounters()
	for _, heal := range heals {
		if err := heal(); err != nil {
			sim.t.Error(err)
			return
		}
	}
	sim.restartStoppedNodes()
	sim.waitForProgressSince(healedAt, before)
	sleepUpTo(rng, 2*time.Second)
}

// sleepUpTo sleeps for a random time.
func sleepUpTo(rng *rand.Rand, longest time.Duration) {
	time.Sleep(time.Duration(rng.Int64N(int64(longest))))
}

// noHeal ends a fault that leaves nothing to undo.
func noHeal() error { return nil }

// hostsInUse returns the members, and the removed hosts whose nodes still run.
func (sim *simulation) hostsInUse() []*host {
	return slices.DeleteFunc(slices.Clone(sim.hosts), func(h *host) bool { return h.nonMember.Load() && h.runningNode() == nil })
}

// chooseForFault returns count different random hosts, and adds them to faultyHosts.
func (sim *simulation) chooseForFault(rng *rand.Rand, hosts []*host, count int) (chosen []*host) {
	for _, i := range rng.Perm(len(hosts))[:count] {
		chosen = append(chosen, hosts[i])
	}
	sim.faultyHosts = append(sim.faultyHosts, chosen...)
	return chosen
}

func (sim *simulation) randomHost(rng *rand.Rand) *host {
	return sim.chooseForFault(rng, sim.hostsInUse(), 1)[0]
}

// randomHosts returns one or more random hosts.
func (sim *simulation) randomHosts(rng *rand.Rand) []*host {
	hosts := sim.hostsInUse()
	return sim.chooseForFault(rng, hosts, 1+rng.IntN(len(hosts)))
}

func isolateHost(sim *simulation, rng *rand.Rand) (func() error, error) {
	h := sim.randomHost(rng)
	sim.net.Isolate(h.name, true)
	sim.logf("%s is partitioned", h.name)
	return func() error { sim.net.Isolate(h.name, false); return nil }, nil
}

// randomLink returns the names of two different random hosts, which can run nodes or routers.
func (sim *simulation) randomLink(rng *rand.Rand) (a, b string) {
	two := sim.chooseForFault(rng, slices.Concat(sim.hostsInUse(), sim.routers), 2)
	return two[0].name, two[1].name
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
	sleepUpTo(rng, 6*time.Second)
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

// clockReadingLifetime exceeds statusTimeout of package shard, which limits the round in which a new leader reads the
// clocks of the nodes.
const clockReadingLifetime = 1100 * time.Millisecond

// jumpClock moves the wall clock of one host by up to a day, until the next call or the end of the run. A majority of
// the clocks must be correct, also in readings from different moments of one round. jumpClock therefore resets the
// previous wrong clock first, and waits until no reading of that clock is in use.
func jumpClock(sim *simulation, rng *rand.Rand) (func() error, error) {
	for _, h := range sim.hosts {
		if h.clock.wallOffset.Swap(0) != 0 {
			sim.logf("the clock of %s is correct again", h.name)
			time.Sleep(clockReadingLifetime)
		}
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
	sim.waitUntilSettled()
	h := sim.chooseForFault(rng, sim.members(), 1)[0]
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
	damaged, isDamaged := errors.AsType[*wal.DamageError](err)
	switch {
	case err == nil:
		sim.faultCounts["harmless damage"]++
	case isDamaged && strings.HasPrefix(damaged.Path, h.dir()):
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
