package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/atomicfile"
	"stockade/internal/testutil/crashdisk"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

const (
	stormSeedEnv = "STOCKADE_TEST_SEED" // repeats the draws of a run

	// powerLossDirEnv is set in the process that is recorded: where its nodes are.
	powerLossDirEnv = "POWERLOSS_DIR"
	// powerLossMomentsEnv is how many moments are looked at.
	powerLossMomentsEnv = "POWERLOSS_MOMENTS"
	// powerLossReplayEnv is a directory that a failure was kept in, to be looked at again.
	powerLossReplayEnv = "POWERLOSS_LEFT"

	powerLossShards    = 2
	powerLossStock     = 1000
	clientLogFile      = "marks"
	defaultCrashPoints = 60
)

// TestPowerLoss takes the power from a whole cluster at random moments of its life,
// between any two system calls: while it forms, elects, writes, takes and sends snapshots,
// cuts its logs and starts again. From what the disks have then, it must go on, with all
// that was answered before. Every file counts here: logs, their lists, votes, snapshots,
// who the node is.
func TestPowerLoss(t *testing.T) {
	if dir := os.Getenv(powerLossDirEnv); dir != "" {
		simtime.Test(t, func(t *testing.T) { newPowerLossCluster(t, dir).runWorkload() })
		return
	}
	if kept := os.Getenv(powerLossReplayEnv); kept != "" {
		left := t.TempDir()
		copyDir(t, kept, left)
		simtime.Test(t, func(t *testing.T) {
			newPowerLossCluster(t, left).restartAndVerify(readAll(t, filepath.Join(kept, clientLogFile)))
		})
		return
	}
	runPowerLossTest(t)
}

// runPowerLossTest records a cluster's life and starts it again from what is left of moments of
// it. Some of these lives are recorded as well, and end as suddenly.
func runPowerLossTest(t *testing.T) {
	p := powerLoss{t: t, crashPoints: defaultCrashPoints}
	seed := rand.Uint64()
	var err error
	if fixed := os.Getenv(stormSeedEnv); fixed != "" {
		seed, err = strconv.ParseUint(fixed, 10, 64)
		must(t, err)
	}
	if asked := os.Getenv(powerLossMomentsEnv); asked != "" {
		p.crashPoints, err = strconv.Atoi(asked)
		must(t, err)
	}
	t.Logf("%s=%d draws the same, of another recording", stormSeedEnv, seed)
	p.random = rand.New(rand.NewPCG(seed, 0))
	recording := p.record(t.TempDir())
	for i := range 3 {
		for _, pattern := range []string{`rename .*/n%d/.*/snapshots/.*\.tmp to `, `remove .*/n%d/.*/snapshots/`, `rename .*/n%d/cluster\.json`, `begin sync .*/n%d/journal/.*\.log`, `begin sync .*/n%d/journal/votes\.db`} {
			if pattern = fmt.Sprintf(pattern, i+1); !recording.Find(regexp.MustCompile(pattern)) {
				t.Errorf("the recording has nothing like %q", pattern)
			}
		}
	}
	p.crashAtRandomPoints(recording.Disk(), recording, p.crashPoints/2)
	for range max(1, p.crashPoints/60) {
		p.crashDuringRecovery(recording)
	}
}

// powerLoss takes the power at moments of recorded lives.
type powerLoss struct {
	t           *testing.T
	crashPoints int
	random      *rand.Rand
}

// crashDuringRecovery records what a cluster does that was killed, or lost its power, at some moment.
func (p *powerLoss) crashDuringRecovery(first *crashdisk.Recording) {
	if p.t.Failed() {
		return
	}
	before := first.Disk()
	at := p.random.IntN(first.Len() + 1)
	must(p.t, before.Go(at))
	l, root := crashdisk.Draw(p.random), p.t.TempDir()
	must(p.t, before.Leave(root, l, p.random))
	marks := filepath.Join(root, clientLogFile)
	must(p.t, os.WriteFile(marks, before.Content(clientLogFile), atomicfile.FileMode)) // clients have no power failure
	found := p.t.TempDir()
	copyDir(p.t, root, found)
	second := p.record(root)
	p.t.Logf("at %d left is %s", at, l)
	if l == crashdisk.Everything { // it was killed: the disk does not have it all
		before.Continue(second)
		p.crashAtRandomPoints(before, second, 30)
		return
	}
	disk, err := second.DiskOn(found)
	must(p.t, err)
	p.crashAtRandomPoints(disk, second, 30)
}

// crashAtRandomPoints ends a recorded life at random moments, and has clusters go on from there.
func (p *powerLoss) crashAtRandomPoints(disk *crashdisk.Disk, recording *crashdisk.Recording, count int) {
	moments := make([]int, count)
	for i := range moments {
		moments[i] = recording.Moment(p.random)
	}
	slices.Sort(moments)
	p.t.Logf("%d of %d moments", count, recording.Len())
	for _, at := range moments {
		must(p.t, disk.Go(at))
		if !p.checkRecovery(disk, at) {
			for i := max(0, at-30); i < at; i++ {
				p.t.Log(recording.Step(i))
			}
			return
		}
	}
}

// checkRecovery has a cluster go on from what is left, which is kept if it does not.
func (p *powerLoss) checkRecovery(disk *crashdisk.Disk, at int) bool {
	dir, err := os.MkdirTemp("", "powerloss-*")
	must(p.t, err)
	left, marks := p.t.TempDir(), disk.Content(clientLogFile)
	what, err := p.writeCrashImage(disk, dir)
	must(p.t, err)
	must(p.t, os.WriteFile(filepath.Join(dir, clientLogFile), marks, atomicfile.FileMode)) // clients have no power failure
	copyDir(p.t, dir, left)
	ok := p.t.Run(fmt.Sprintf("%d, left is %s", at, what), func(t *testing.T) {
		simtime.Test(t, func(t *testing.T) { newPowerLossCluster(t, left).restartAndVerify(marks) })
	})
	if !ok {
		p.t.Logf("again: %s=%s go test -count=1 -run '^TestPowerLoss$' ./shard", powerLossReplayEnv, dir)
		return false
	}
	must(p.t, errors.Join(os.RemoveAll(left), os.RemoveAll(dir)))
	return true
}

// writeCrashImage draws what is left, of all hosts alike or of each for itself.
func (p *powerLoss) writeCrashImage(disk *crashdisk.Disk, dir string) (what string, err error) {
	if p.random.IntN(3) == 0 {
		return disk.LeaveEach(dir, p.random)
	}
	l := crashdisk.Draw(p.random)
	return l.String(), disk.Leave(dir, l, p.random)
}

// record has this test run in a process of its own that is recorded.
func (p *powerLoss) record(root string) *crashdisk.Recording {
	if testing.Short() {
		p.t.Skip("records processes: make check")
	}
	if _, err := exec.LookPath("strace"); err != nil {
		p.t.Skipf("NOT TESTED: nothing can be recorded here: %v", err)
	}
	ctx, cancel := context.WithTimeout(p.t.Context(), 2*time.Minute)
	defer cancel()
	trace := filepath.Join(p.t.TempDir(), "trace")
	args := crashdisk.Command(trace, os.Args[0], "-test.run", "^"+p.t.Name()+"$", "-test.count", "1")
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(os.Environ(), powerLossDirEnv+"="+root)
	if out, err := cmd.CombinedOutput(); err != nil {
		p.t.Fatalf("record: %v\n%s", err, out)
	}
	file, err := os.Open(trace)
	must(p.t, err)
	defer file.Close()
	recording, err := crashdisk.Read(file, root)
	must(p.t, err)
	return recording
}

// powerLossCluster is a cluster whose power will fail.
type powerLossCluster struct {
	t            *testing.T
	c            *testCluster
	sku          [powerLossShards]string
	clientLog    *os.File
	requestCount uint32
}

func newPowerLossCluster(t *testing.T, dir string) *powerLossCluster {
	l := &powerLossCluster{t: t}
	l.c = newTestCluster(t, 3, powerLossShards, func(cfg *Config) {
		cfg.Storage.SegmentSize = testSegment
		cfg.Storage.SnapshotEvery = time.Second
		cfg.Storage.SnapshotAfter = 24
		cfg.Storage.Trailing = 8
	})
	l.c.dir, l.c.disks = dir, nil // what is recorded is on a real one
	for i := range l.sku {
		l.sku[i] = skuAnchoredOn(allocator.ShardID(i), powerLossShards, "hot")
	}
	return l
}

// logClientEvent notes what was asked or answered, in a file that is recorded with the others.
func (l *powerLossCluster) logClientEvent(format string, args ...any) {
	_, err := fmt.Fprintf(l.clientLog, format+"\n", args...)
	must(l.t, err)
}

// runWorkload is the life that is recorded: the first one, or one after a failure.
func (l *powerLossCluster) runWorkload() {
	marks := filepath.Join(l.c.dir, clientLogFile)
	before, err := os.ReadFile(marks)
	if !errors.Is(err, fs.ErrNotExist) {
		must(l.t, err)
	}
	l.requestCount = uint32(bytes.Count(before, []byte("asked")))
	l.clientLog, err = os.OpenFile(marks, os.O_CREATE|os.O_APPEND|os.O_WRONLY, atomicfile.FileMode)
	must(l.t, err)
	defer l.clientLog.Close()
	l.c.startAll()
	defer l.c.stopAll()
	for shard := range allocator.ShardID(powerLossShards) {
		l.c.waitForLeader(shard)
		put := putSKU(l.sku[shard], powerLossStock) // again, if it was there
		put.Policy = allocator.Policy{DefaultTTL: 3_600_000, MaxTTL: 3_600_000}
		l.c.apply(l.c.nodes["n1"], shard, put.AppendTo(nil))
		l.logClientEvent("created %d", shard)
	}
	l.sell(40)
	if l.requestCount > 40 {
		return // it is how it starts that counts
	}
	name := func() string { return fmt.Sprintf("n%d", 1+rand.IntN(3)) }
	events := []func(){
		func() { l.sellWithoutNode(name()) },
		func() { l.forceLogTruncation(allocator.ShardID(rand.IntN(powerLossShards))) },
		func() {
			stopped := name()
			l.c.stop(stopped)
			l.sell(20)
			l.c.start(stopped)
		},
		func() { l.c.stopAll(); l.c.startAll() },
	}
	for _, i := range rand.Perm(len(events)) {
		events[i]()
		l.sell(20)
	}
}

// sell sells some units, and confirms and cancels some.
func (l *powerLossCluster) sell(units int) {
	for i := range units {
		shard := allocator.ShardID(l.requestCount % powerLossShards)
		l.requestCount++
		l.logClientEvent("asked %d", shard)
		res := l.c.apply(l.c.waitForLeader(shard), shard, l.reserve(l.requestCount).AppendTo(nil))
		id := res.Reservation.ID
		l.logClientEvent("reserved %d %d %d", l.requestCount, id.Shard, id.Seq)
		switch i % 4 {
		case 0:
			l.c.apply(l.c.waitForLeader(shard), shard, (&allocator.Confirm{ID: id}).AppendTo(nil))
			l.logClientEvent("confirmed %d %d %d", l.requestCount, id.Shard, id.Seq)
		case 2, 3: // so that logs have segments
			l.c.createLargeSKU(l.c.waitForLeader(shard), shard, fmt.Sprintf("large-%d", l.requestCount))
		case 1:
			l.logClientEvent("cancels %d", shard)
			l.c.apply(l.c.waitForLeader(shard), shard, (&allocator.Cancel{ID: id}).AppendTo(nil))
			l.logClientEvent("canceled %d %d %d", l.requestCount, id.Shard, id.Seq)
		}
	}
}

// reserve asks for a unit with a key made of a number.
func (l *powerLossCluster) reserve(no uint32) *allocator.Reserve {
	sku := l.sku[(no-1)%powerLossShards]
	cmd := &allocator.Reserve{Body: 1, Lines: []allocator.Line{{SKU: allocator.SKU(sku), Quantity: 1}}}
	cmd.Key[0] = 9
	binary.LittleEndian.PutUint32(cmd.Key[4:], no)
	return cmd
}

// sellWithoutNode sells without a node until the others have cut their logs: it needs a snapshot.
func (l *powerLossCluster) sellWithoutNode(name string) {
	lost := l.c.nodes[name]
	l.c.net.Isolate(name, true)
	delete(l.c.nodes, name)
	for range 3 {
		l.sell(30)
		<-time.After(3 * time.Second) // of virtual time: snapshots are taken
	}
	l.c.net.Isolate(name, false)
	l.c.nodes[name] = lost
	l.waitForConvergence()
}

// forceLogTruncation cuts off a leader whose log gets an entry that nobody else has, and is cut.
func (l *powerLossCluster) forceLogTruncation(shard allocator.ShardID) {
	leader := l.c.waitForLeader(shard)
	name := string(leader.ID())
	l.c.net.Isolate(name, true)
	answer := make(chan shardrpc.Response, 1)
	leader.Dispatcher().Propose(&shardrpc.Proposal{
		Shard: shard, Command: putSKU("nobody else's", 1).AppendTo(nil), Deadline: time.Now().Add(2 * time.Second),
		Done: func(r shardrpc.Response) { answer <- r },
	})
	delete(l.c.nodes, name)
	l.sell(10)
	<-answer
	l.c.net.Isolate(name, false)
	l.c.nodes[name] = leader
	l.waitForConvergence()
}

// waitForConvergence waits until all nodes have applied the same.
func (l *powerLossCluster) waitForConvergence() {
	l.t.Helper()
	for shard := range allocator.ShardID(powerLossShards) {
		eventually(l.t, fmt.Sprintf("the replicas of shard %d have applied the same", shard), func() bool {
			var all []allocator.BucketReport
			for _, n := range l.c.nodes {
				n.replica(shard).fsm.Read(func(s *ledger.State) { all = append(all, s.Bucket(allocator.SKU(l.sku[shard]))) })
			}
			for _, b := range all {
				if b.Applied == all[0].Applied && b.Hash != all[0].Hash {
					l.t.Fatalf("shard %d: replicas differ after command %d", shard, b.Applied)
				}
			}
			return !slices.ContainsFunc(all, func(b allocator.BucketReport) bool { return b.Applied != all[0].Applied })
		})
	}
}

// clientKnowledge is what clients knew when the power failed.
type clientKnowledge struct {
	created   [powerLossShards]bool
	requested [powerLossShards]int // how many reservations
	cancels   [powerLossShards]int // how many of them were to be canceled
	status    map[allocator.ReservationID]allocator.Status
	key       map[allocator.ReservationID]uint32
}

func parseClientLog(t *testing.T, marks []byte) clientKnowledge {
	k := clientKnowledge{status: map[allocator.ReservationID]allocator.Status{}, key: map[allocator.ReservationID]uint32{}}
	statuses := map[string]allocator.Status{
		"reserved": allocator.StatusReserved, "confirmed": allocator.StatusConfirmed, "canceled": allocator.StatusCanceled,
	}
	for line := range bytes.Lines(marks) {
		var what string
		var no uint32
		var id allocator.ReservationID
		n, _ := fmt.Sscan(string(line), &what, &no, &id.Shard, &id.Seq)
		switch {
		case n == 2 && what == "created":
			k.created[no] = true
		case n == 2 && what == "asked":
			k.requested[no]++
		case n == 2 && what == "cancels":
			k.cancels[no]++
		case n == 4:
			k.status[id], k.key[id] = statuses[what], no
		default:
			t.Fatalf("a mark: %q", line)
		}
	}
	return k
}

// restartAndVerify starts the cluster from what is left, and looks for what clients were told.
func (l *powerLossCluster) restartAndVerify(marks []byte) {
	k := parseClientLog(l.t, marks)
	l.c.startAll()
	defer l.c.stopAll()
	for shard := range allocator.ShardID(powerLossShards) {
		l.c.waitForLeader(shard)
		if res := l.c.createSKU(l.c.nodes["n1"], shard, skuAnchoredOn(shard, powerLossShards, "after")); !res.Created {
			l.t.Errorf("shard %d: %v", shard, res.Code)
		}
	}
	l.waitForConvergence()
	for id, want := range k.status {
		for name, n := range l.c.nodes {
			n.replica(id.Shard).fsm.Read(func(s *ledger.State) {
				// What was to end it may have been under way.
				got, found := s.Reservation(id)
				if !found || got.Status != want && want != allocator.StatusReserved {
					l.t.Errorf("%s: reservation %v of key %d is %v (found: %v), its client was told %v", name, id, k.key[id], got.Status, found, want)
				}
			})
		}
	}
	for id, no := range k.key {
		if res := l.c.apply(l.c.nodes["n2"], id.Shard, l.reserve(no).AppendTo(nil)); res.Reservation.ID != id {
			l.t.Errorf("key %d has reservation %v, its client was told %v", no, res.Reservation.ID, id)
		}
	}
	for shard, created := range k.created {
		if created {
			l.checkBalance(shard, k)
		}
	}
}

// checkBalance compares the units of a SKU with what clients asked for and were told.
func (l *powerLossCluster) checkBalance(shard int, k clientKnowledge) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	all := l.c.nodes["n1"].Dispatcher().Buckets(ctx, allocator.SKU(l.sku[shard]), true)
	if b := all.Cut.Balance(); len(all.Missing) > 0 || !b.Balanced || b.OnHand != powerLossStock {
		l.t.Errorf("shards %v miss; %+v", all.Missing, b)
	}
	var taken, reserved, canceled int
	for i := range all.Cut {
		taken += int(all.Cut[i].Reserved + all.Cut[i].Committed)
	}
	for id, status := range k.status {
		if int(id.Shard) != shard {
			continue
		}
		reserved++
		if status == allocator.StatusCanceled {
			canceled++
		}
	}
	if least, most := reserved-k.cancels[shard], k.requested[shard]-canceled; taken < least || taken > most {
		l.t.Errorf("shard %d: %d units are taken; by what clients were told they are %d to %d", shard, taken, least, most)
	}
}
