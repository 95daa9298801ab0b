package ledger

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"

	"stockade/allocator"
)

// jobShard is a shard on which a test stores bulk jobs, which it identifies by number.
type jobShard struct {
	*State
	t *testing.T
}

func newJobShard(t *testing.T, shards int) *jobShard {
	state := newTestState(t, Config{Shards: shards})
	s := &jobShard{state, t}
	s.begin(1000)
	return s
}

func jobID(number int) (id allocator.Key) {
	binary.LittleEndian.PutUint64(id[:], uint64(number))
	return id
}

func (s *jobShard) begin(now allocator.Millis) {
	s.t.Helper()
	if err := s.BeginBatch(now); err != nil {
		s.t.Fatal(err)
	}
}

func (s *jobShard) append(job, index int, entry []byte, want allocator.Code) {
	s.t.Helper()
	command := allocator.AppendBulkEntry{Job: jobID(job), Index: uint32(index), Entry: entry}
	result, err := s.Apply(command.AppendTo(nil), nil)
	if got := allocator.ResultCode(result); err != nil || got != want {
		s.t.Fatalf("appending entry %d of job %d returned %s (%v), want %s", index, job, got, err, want)
	}
}

func (s *jobShard) wantJob(job, entries int, evicted bool) {
	s.t.Helper()
	got := 0
	page := allocator.BulkJobPage{More: true}
	for page.More {
		page = s.BulkJobPage(jobID(job), got)
		got += len(page.Entries)
	}
	if got != entries || page.Evicted != evicted {
		s.t.Errorf("job %d has %d entries and evicted=%t, want %d and %t", job, got, page.Evicted, entries, evicted)
	}
}

// load replaces the state with a snapshot of the view.
func (s *jobShard) load(view *View) {
	s.t.Helper()
	var snapshot bytes.Buffer
	_, err := view.WriteTo(&snapshot)
	if err == nil {
		s.State, err = Restore(&snapshot)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestBulkJobAcceptsOnlyTheNextEntry(t *testing.T) {
	s := newJobShard(t, 1)
	s.append(1, 1, []byte("unknown job"), allocator.CodeKeyExpired)
	s.append(1, 0, []byte("first"), allocator.CodeOK)
	s.append(1, 0, []byte("concurrent"), allocator.CodePreconditionFailed)
	s.append(1, 2, []byte("gap"), allocator.CodePreconditionFailed)
	s.begin(2000)
	s.append(1, 1, []byte("second"), allocator.CodeOK)
	view := s.Freeze()
	s.append(1, 2, []byte("after the snapshot"), allocator.CodeOK)
	s.append(2, 0, []byte("after the snapshot"), allocator.CodeOK)
	s.load(view)
	want := []allocator.BulkEntry{{AppendedAt: 1000, Data: []byte("first")}, {AppendedAt: 2000, Data: []byte("second")}}
	if got := s.BulkJobPage(jobID(1), 0).Entries; !reflect.DeepEqual(got, want) {
		t.Errorf("the snapshot has the entries %v, want %v", got, want)
	}
	s.wantJob(2, 0, false)
}

func TestBulkJobsAreEvictedWhole(t *testing.T) {
	const entriesInBudget = allocator.MaxTotalBulkJobBytes / (allocator.MaxBulkEntryLen + bulkEntryOverhead)
	s := newJobShard(t, 1)
	large := make([]byte, allocator.MaxBulkEntryLen)
	s.append(1, 0, large, allocator.CodeOK)
	s.append(1, 1, large, allocator.CodeOK)
	s.append(2, 0, large, allocator.CodeOK)
	for i := range entriesInBudget - 2 {
		s.append(3, i, large, allocator.CodeOK)
	}
	s.wantJob(1, 0, true)
	s.wantJob(2, 1, false)
	s.wantJob(3, entriesInBudget-2, false)
	s.append(1, 0, large, allocator.CodeKeyExpired)

	s.append(2, 1, large, allocator.CodeOK)
	s.append(2, 2, large, allocator.CodeKeyExpired) // The oldest job evicts itself.
	s.append(4, 0, large, allocator.CodeOK)
	s.append(4, 1, large, allocator.CodeOK)
	s.append(4, 2, large, allocator.CodeOK)
	s.load(s.Freeze())
	s.wantJob(3, 0, true)
	s.wantJob(4, 3, false)
}

func TestBulkJobsArePurged(t *testing.T) {
	s := newJobShard(t, 1)
	entry := []byte("x")
	s.append(0, 0, entry, allocator.CodeOK)
	s.append(1, 0, entry, allocator.CodeOK)
	s.begin(2000)
	for job := 2; job <= allocator.MaxBulkJobs; job++ {
		s.append(job, 0, entry, allocator.CodeOK)
	}
	s.wantJob(0, 0, false)
	s.begin(1000 + allocator.BulkJobRetention)
	s.wantJob(1, 1, false)
	s.begin(1001 + allocator.BulkJobRetention)
	s.wantJob(1, 0, false)
	s.wantJob(2, 1, false)

	before := len(s.bulkJobs.all)
	s.begin(3000 + allocator.BulkJobRetention)
	if purged := before - len(s.bulkJobs.all); purged != maxBulkPurgesPerTimestamp {
		t.Errorf("one timestamp purged %d jobs, want %d", purged, maxBulkPurgesPerTimestamp)
	}
}

func TestRestoreKeepsBulkJobsOnlyWithOneAnchorShard(t *testing.T) {
	for shards, entries := range map[int]int{1: 1, 2: 0} {
		s := newJobShard(t, shards)
		s.append(1, 0, []byte("x"), allocator.CodeOK)
		s.MarkRestoredFromBackup(2000)
		s.wantJob(1, entries, entries == 0)
	}
}
