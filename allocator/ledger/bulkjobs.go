package ledger

import (
	"bytes"
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

const (
	// bulkEntryOverhead is the number of bytes that an entry costs in addition to its length. It also bounds the
	// number of entries.
	bulkEntryOverhead = 64
	// bulkJobOverhead estimates the memory of a job without its entries.
	bulkJobOverhead = 128
	// maxBulkPurgesPerTimestamp limits the jobs that are purged at one timestamp.
	maxBulkPurgesPerTimestamp = 64
	// bulkPageBytes is the size at which a page of entries ends.
	bulkPageBytes = 1 << 20
)

// bulkJob is one stored job. It is immutable, because views share it.
type bulkJob struct {
	id      allocator.Key
	created allocator.Millis
	entries []allocator.BulkEntry // Empty if the job was evicted.
	bytes   int                   // The entries' share of allocator.MaxTotalBulkJobBytes.
}

// bulkJobs stores the bulk jobs of the cluster. Jobs are evicted and purged in the order of their creation. An
// evicted job loses its entries but keeps its ID, so that it is not mistaken for a new job.
type bulkJobs struct {
	all        []*bulkJob // The oldest job is first.
	numEvicted int        // The number of jobs at the start of all that were evicted.
	bytes      int        // The sum of the jobs' bytes.

	// The position of each job in all, plus numPurged. Views do not have this map.
	absolutePositionByID map[allocator.Key]int
	numPurged            int
	sharedWithView       bool // A view refers to all, which must be copied before it is modified.
}

// freeze returns the jobs for a view.
func (j *bulkJobs) freeze() bulkJobs {
	j.sharedWithView = true
	return bulkJobs{all: j.all, numEvicted: j.numEvicted, bytes: j.bytes}
}

// find returns the position of a job in all.
func (j *bulkJobs) find(id allocator.Key) (position int, ok bool) {
	number, ok := j.absolutePositionByID[id]
	return number - j.numPurged, ok
}

// add stores a new job and returns its position.
func (j *bulkJobs) add(job *bulkJob) int {
	if j.absolutePositionByID == nil {
		j.absolutePositionByID = make(map[allocator.Key]int)
	}
	j.absolutePositionByID[job.id] = j.numPurged + len(j.all)
	j.all = append(j.all, job) // This writes only beyond the part that views can see.
	j.bytes += job.bytes
	return len(j.all) - 1
}

// replace overwrites the job at a position.
func (j *bulkJobs) replace(position int, job *bulkJob) {
	if j.sharedWithView {
		j.all = slices.Clone(j.all)
		j.sharedWithView = false
	}
	j.bytes += job.bytes - j.all[position].bytes
	j.all[position] = job
}

// evictOldest deletes the entries of the oldest job that still has them.
func (j *bulkJobs) evictOldest() {
	job := j.all[j.numEvicted]
	j.replace(j.numEvicted, &bulkJob{id: job.id, created: job.created})
	j.numEvicted++
}

// purgeOldest removes the oldest job together with its ID.
func (j *bulkJobs) purgeOldest() {
	if j.numEvicted == 0 {
		j.evictOldest() // The backing array of all must not keep the entries alive.
	}
	delete(j.absolutePositionByID, j.all[0].id)
	j.all = j.all[1:]
	j.numEvicted--
	j.numPurged++
}

// purgeExpired removes jobs that are older than allocator.BulkJobRetention.
func (j *bulkJobs) purgeExpired(now allocator.Millis) {
	for range maxBulkPurgesPerTimestamp {
		if len(j.all) == 0 || j.all[0].created+allocator.BulkJobRetention >= now {
			return
		}
		j.purgeOldest()
	}
}

// estimateMemory returns the approximate number of bytes that the jobs use.
func (j *bulkJobs) estimateMemory() int64 { return int64(j.bytes + len(j.all)*bulkJobOverhead) }

// appendBulkEntry applies an allocator.AppendBulkEntry. Each eviction frees at least bulkEntryOverhead bytes, so
// the length of the entry bounds the work.
func (s *State) appendBulkEntry(c *allocator.AppendBulkEntry) {
	jobs := &s.bulkJobs
	position, known := jobs.find(c.Job)
	if !known && c.Index == 0 {
		if len(jobs.all) == allocator.MaxBulkJobs {
			jobs.purgeOldest()
		}
		position = jobs.add(&bulkJob{id: c.Job, created: s.clock.now})
	} else if !known || position < jobs.numEvicted {
		s.result.Code = allocator.CodeKeyExpired
		return
	}
	job := *jobs.all[position]
	if uint64(len(job.entries)) != uint64(c.Index) {
		s.result.Code = allocator.CodePreconditionFailed
		return
	}
	job.append(allocator.BulkEntry{AppendedAt: s.clock.now, Data: bytes.Clone(c.Entry)})
	jobs.replace(position, &job)
	for jobs.bytes > allocator.MaxTotalBulkJobBytes {
		jobs.evictOldest()
	}
	if position < jobs.numEvicted {
		s.result.Code = allocator.CodeKeyExpired
	}
}

// append adds an entry to a job that is not stored yet, or to a copy of a stored job.
func (job *bulkJob) append(entry allocator.BulkEntry) {
	job.entries = append(job.entries, entry)
	job.bytes += len(entry.Data) + bulkEntryOverhead
}

// evictBulkJobsAfterRestore adapts the jobs to a restored backup. The shards of a backup are from slightly
// different moments. If other shards anchor SKUs, the jobs may therefore not match those SKUs, and all jobs are
// evicted.
func (s *State) evictBulkJobsAfterRestore() {
	for s.cfg.InUse > 1 && s.bulkJobs.numEvicted < len(s.bulkJobs.all) {
		s.bulkJobs.evictOldest()
	}
}

// BulkJobPage returns the entries of a bulk job, starting at the given index.
func (s *persistentState) BulkJobPage(id allocator.Key, from int) allocator.BulkJobPage {
	position, known := s.bulkJobs.find(id)
	if !known {
		return allocator.BulkJobPage{}
	}
	entries := s.bulkJobs.all[position].entries
	entries = entries[min(from, len(entries)):]
	count := 0
	for size := 0; count < len(entries) && size < bulkPageBytes; count++ {
		size += len(entries[count].Data) + bulkEntryOverhead
	}
	return allocator.BulkJobPage{
		Entries: entries[:count:count],
		More:    count < len(entries),
		Evicted: position < s.bulkJobs.numEvicted,
	}
}

func (j *bulkJobs) writeTo(w *container.SnapshotWriter) {
	w.Uint64s(uint64(len(j.all)))
	for _, job := range j.all {
		w.Bytes(job.id[:])
		w.Uint64s(uint64(job.created), uint64(len(job.entries)))
		for _, entry := range job.entries {
			w.Uint64s(uint64(entry.AppendedAt), uint64(len(entry.Data)))
			w.Bytes(entry.Data)
		}
	}
}

func (r snapshotReader) readBulkJobs(s *State) {
	jobs := &s.bulkJobs
	for n := r.U64AtMost(allocator.MaxBulkJobs, "bulk jobs"); n > 0 && r.Err == nil; n-- {
		job := &bulkJob{id: r.Bytes16(), created: r.readTime("bulk job creation time")}
		for m := r.U64AtMost(allocator.MaxTotalBulkJobBytes/bulkEntryOverhead, "bulk entries"); m > 0 && r.Err == nil; m-- {
			at := r.readTime("bulk entry time")
			length := r.U64AtMost(allocator.MaxBulkEntryLen, "bulk entry length")
			job.append(allocator.BulkEntry{AppendedAt: at, Data: r.Bytes(int(length))})
		}
		if len(job.entries) == 0 {
			r.Check(jobs.numEvicted == len(jobs.all), "bulk job evicted out of order")
			jobs.numEvicted++
		}
		_, duplicate := jobs.find(job.id)
		r.Check(!duplicate, "duplicate bulk job")
		jobs.add(job)
		r.Check(jobs.bytes <= allocator.MaxTotalBulkJobBytes, "bulk jobs exceed their budget")
	}
}
