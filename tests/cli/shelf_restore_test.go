package cli

// This part of the shelf test destroys the cluster, restores a backup, and re-enters the exporter's files. Its rules are:
//   - With complete files, whole or in pieces, the command succeeds, and the stock equals the shelf. So it does after a
//     count from the outage.
//   - With damaged files, the same holds, or the command fails, or the end that it reports precedes every lost event.

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
)

const (
	shiftsBeforeBackup = 6
	shiftsAfterBackup  = 16
	damagedReentries   = 4
)

// shelfDisaster is what remains of a destroyed cluster.
type shelfDisaster struct {
	*shelfSimulation
	backup  string
	files   []string // The contents of the exporter's files.
	lossAt  api.Time // The backup lacks the events from this time on.
	isMixed bool     // An earlier release has written some of the files after the backup.
}

func TestShelfAfterRestore(t *testing.T) {
	suite.Require(t, suite.Full)
	for i, c := range []struct {
		name             string
		activeShards     int
		splits, upgrades bool
	}{
		{"one shard", 1, false, false},
		{"two shards", 2, false, false},
		{"a split", 1, true, false},
		{"an upgraded exporter", 2, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			rnd := rand.New(rand.NewPCG(testseed.Seed(t), uint64(i)))
			s := newShelfSimulation(t, rnd, startShelfCluster(t, c.activeShards), reportsEachOrder)
			d := s.runUntilDisaster(c.splits, c.upgrades)
			for range damagedReentries {
				d.checkDamagedFiles(damageFiles(rnd, d.files))
			}
			secondToLast := len(d.files) - 2
			if result := d.checkDamagedFiles(slices.Delete(slices.Clone(d.files), secondToLast, secondToLast+1)); result.ExitCode != exitError {
				t.Errorf("without a file in the middle, the command returned %+v, want exit code 1", result.Result)
			}
			d.checkLostLine()
			d.checkCompleteFiles(cutIntoPieces(rnd, d.files))
			d.checkCompleteFiles(d.files)
			d.checkCountFromOutage()
			t.Log(d.tally["failed re-entries"], "re-entries failed, and", d.tally["early ends"], "reported an early end")
		})
	}
}

func (s *shelfSimulation) mustRun(args ...string) {
	s.t.Helper()
	if result := s.tryToRun(args...); result.ExitCode != exitOK {
		s.t.Fatalf("%q returned %+v, want success", args, result)
	}
}

func (s *shelfSimulation) tryToRun(args ...string) clitest.Result {
	return runCLI(s.t, append(args, "--ops-url", "http://"+s.cluster.addrs.Ops)...)
}

// moveToRestoredCluster replaces the cluster without any loss, while some paperwork is outstanding.
func (s *shelfSimulation) moveToRestoredCluster(activeShards int) {
	s.clerk.expectsRestore = true
	s.doOfficeWork(false)
	s.clerk.expectsRestore = false
	backup := filepath.Join(s.t.TempDir(), "backup")
	s.mustRun("backup", backup)
	s.cluster.stop(s.t, exitOK)
	levels := s.cluster.levels
	s.cluster = startShelfCluster(s.t, activeShards)
	s.cluster.levels = levels
	s.cluster.advanceClock(s.now.Add(officeDuration / 2))
	s.mustRun("restore", backup, "--yes")
	s.mustRun("cluster", "resume-sales", "--allow", api.ObjectionMissingOrders)
	s.compareAllShelves()
}

// runUntilDisaster takes a backup, continues, and stops the cluster.
func (s *shelfSimulation) runUntilDisaster(splits, upgrades bool) *shelfDisaster {
	exporter := startShelfExporter(s.t, s.cluster)
	for shift := 1; shift <= shiftsBeforeBackup; shift++ {
		s.runShift(shift == shiftsBeforeBackup)
	}
	d := &shelfDisaster{
		shelfSimulation: s, backup: filepath.Join(s.t.TempDir(), "backup"), lossAt: api.TimeOf(s.now.Add(officeDuration)), isMixed: upgrades,
	}
	s.mustRun("backup", d.backup)
	s.shops[0].isBeforeDisaster = true
	for shift := 1; shift <= shiftsAfterBackup; shift++ {
		s.runShift(shift == shiftsAfterBackup)
		if s.rnd.IntN(2) == 0 {
			exporter.catchUp()
		}
		disturbances := []func(){exporter.rotate, exporter.rotate, exporter.restart, exporter.kill, func() {}}
		disturbances[s.rnd.IntN(len(disturbances))]()
		if shift == shiftsAfterBackup/2 && splits {
			s.mustRun("cluster", "split", "--to", "2", "--yes")
		}
		if shift == shiftsAfterBackup/2 && upgrades {
			exporter.upgrade()
		}
	}
	s.shops[0].isBeforeDisaster = false
	for range 2 { // The newest exporter writes at least one file in the middle.
		exporter.catchUp()
		exporter.rotate()
	}
	exporter.catchUp()
	exporter.stop()
	s.cluster.stop(s.t, exitOK)
	d.files = slices.DeleteFunc(exporter.contents(), func(content string) bool { return content == "" })
	return d
}

// reentryResult is the part of the command's result that the rules need.
type reentryResult struct {
	clitest.Result
	EndsAt    api.Time `json:"source_ends_at"`
	Unchecked []string `json:"unchecked_files"`
}

// restoreAndReenter replaces the cluster by a new one, a shift after the disaster.
func (d *shelfDisaster) restoreAndReenter(files []string) (result reentryResult) {
	d.cluster.stop(d.t, exitOK)
	d.cluster = startShelfCluster(d.t, 1)
	d.cluster.advanceClock(d.now.Add(shiftDuration))
	d.mustRun("restore", d.backup, "--yes")
	args := []string{"reenter", d.backup, "--json", "--yes", "--ids", filepath.Join(d.t.TempDir(), "ids")}
	for i, content := range files {
		args = append(args, testfile.Write(d.t, fmt.Sprint("events-", i), content))
	}
	result.Result = d.tryToRun(args...)
	if result.ExitCode == exitOK {
		if err := json.Unmarshal([]byte(result.Stdout), &result); err != nil {
			d.t.Fatal(err)
		}
	}
	return result
}

func (d *shelfDisaster) checkDamagedFiles(files []string) reentryResult {
	lost := eventTimes(d.files)
	for id := range eventTimes(files) {
		delete(lost, id)
	}
	var firstLoss api.Time
	for _, at := range lost {
		if at >= d.lossAt && (firstLoss == 0 || at < firstLoss) {
			firstLoss = at
		}
	}
	result := d.restoreAndReenter(files)
	switch {
	case result.ExitCode == exitError && len(lost) > 0 && strings.Contains(result.Stdout, `"unresolved"`):
		d.tally["failed re-entries"]++
	case result.ExitCode != exitOK:
		d.t.Fatalf("no event is lost, but the command returned %+v", result.Result)
	case firstLoss == 0:
		d.compareAllShelves()
	case result.EndsAt <= firstLoss:
		d.tally["early ends"]++
	case !d.isMixed || len(result.Unchecked) == 0:
		d.t.Fatalf("an event of %s is lost, but the command succeeded with a later end: %s", firstLoss, result.Stdout)
	}
	return result
}

// checkLostLine removes one line of a file that the newest exporter has written, and that another file follows.
func (d *shelfDisaster) checkLostLine() {
	files := slices.Clone(d.files)
	secondToLast := len(files) - 2
	line := d.rnd.IntN(strings.Count(files[secondToLast], "\n"))
	files[secondToLast] = withoutLine(files[secondToLast], line)
	if result := d.checkDamagedFiles(files); result.ExitCode != exitError {
		d.t.Errorf("without line %d of a file, the command returned %+v, want exit code 1", line+1, result.Result)
	}
}

func (d *shelfDisaster) checkCompleteFiles(files []string) {
	result := d.restoreAndReenter(files)
	if result.ExitCode != exitOK || len(result.Unchecked) > 0 && !d.isMixed {
		d.t.Fatalf("the files are complete, but the command returned %+v", result.Result)
	}
	d.compareAllShelves()
}

// checkCountFromOutage lets staff count all shelves before the re-entry, and enter that count after it.
func (d *shelfDisaster) checkCountFromOutage() {
	countedAt := d.now.Add(officeDuration)
	d.now = d.now.Add(shiftDuration)
	d.takeInventory(countedAt)
}
