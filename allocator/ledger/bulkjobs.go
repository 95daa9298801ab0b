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
	// bulkExpiriesPerStamp limits the jobs that are purged at one timestamp.
	bulkExpiriesPerStamp = 64
	// bulkPageBytes is the size at which a page of entries ends.
	bulkPageBytes = 1 << 20
)

// bulkJob is one stored job. It is immutable, because views share it.
type bulkJob struct {
	id      allocator.Key
	created allocator.Millis
	entries []allocator.BulkEntry // Empty if the job was evicted.
	bytes   int                   // The entries' share of allocator.BulkJobBudget.
}

// bulkJobs stores the bulk jobs of the cluster. Jobs are evicted and purged in the order of their creation. An evicted
// job loses its entries but keeps its ID, so that it is not mistaken for a new job.
type bulkJobs struct {
	all     []*bulkJob // The oldest job is first.
	evicted int        // The number of jobs at the start of all that were evicted.
	bytes   int        // The sum of the jobs' bytes.

	// The position of each job in all, plus numPurged. Views do not have this map.
	numbers map[allocator.Key]int
	purged  int
	shared  bool // A view refers to all, which must be copied before it is modified.
}

// freeze returns the jobs for a view.
func (j *bulkJobs) freeze() bulkJobs {
	j.shared = true
	return bulkJobs{all: j.all, evicted: j.evicted, bytes: j.bytes}
}

// find returns the position of a job in all.
func (j *bulkJobs) find(id allocator.Key) (position int, ok bool) {
	number, ok := j.numbers[id]
	return number - j.purged, ok
}

// add stores a new job and returns its position.
func (j *bulkJobs) add(job *bulkJob) int {
	if j.numbers == nil {
		j.numbers = make(map[allocator.Key]int)
	}
	j.numbers[job.id] = j.purged + len(j.all)
	j.all = append(j.all, job) // This writes only beyond the part that views can see.
	j.bytes += job.bytes
	return len(j.all) - 1
}

// replace overwrites the job at a position.
func (j *bulkJobs) replace(position int, job *bulkJob) {
	if j.shared {
		j.all = slices.Clone(j.all)
		j.shared = false
	}
	j.bytes += job.bytes - j.all[position].bytes
	j.all[position] = job
}

// evictOldest deletes the entries of the oldest job that still has them.
func (j *bulkJobs) evictOldest() {
	job := j.all[j.evicted]
	j.replace(j.evicted, &bulkJob{id: job.id, created: job.created})
	j.evicted++
}

// purgeOldest removes the oldest job together with its ID.
func (j *bulkJobs) purgeOldest() {
	if j.evicted == 0 {
		j.evictOldest() // The backing array of all must not keep the entries alive.
	}
	delete(j.numbers, j.all[0].id)
	j.all = j.all[1:]
	j.evicted--
	j.purged++
}

// purgeExpired removes jobs that are older than allocator.BulkJobRetention.
func (j *bulkJobs) purgeExpired(now allocator.Millis) {
	for range bulkExpiriesPerStamp {
		if len(j.all) == 0 || j.all[0].created+allocator.BulkJobRetention >= now {
			return
		}
		j.purgeOldest()
	}
}

// estimateMemory returns the approximate number of bytes that the jobs use.
func (j *bulkJobs) memory() int64 { return int64(j.bytes + len(j.all)*bulkJobOverhead) }

// appendBulkEntry applies an AppendBulkEntry. Each eviction frees at least bulkEntryOverhead bytes, so the length of
// the entry bounds the work.
func (s *State) appendBulkEntry(c *allocator.AppendBulkEntry) {
	jobs := &s.bulkJobs
	position, known := jobs.find(c.Job)
	if !known && c.Index == 0 {
		if len(jobs.all) == allocator.MaxBulkJobs {
			jobs.purgeOldest()
		}
		position = jobs.add(&bulkJob{id: c.Job, created: s.clock.now})
	} else if !known || position < jobs.evicted {
		s.answer.Code = allocator.CodeKeyExpired
		return
	}
	job := *jobs.all[position]
	if uint64(len(job.entries)) != uint64(c.Index) {
		s.answer.Code = allocator.CodePreconditionFailed
		return
	}
	job.append(allocator.BulkEntry{At: s.clock.now, Data: bytes.Clone(c.Entry)})
	jobs.replace(position, &job)
	for jobs.bytes > allocator.BulkJobBudget {
		jobs.evictOldest()
	}
	if position < jobs.evicted {
		s.answer.Code = allocator.CodeKeyExpired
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
func (s *State) restoreBulkJobs() {
	for s.cfg.InUse > 1 && s.bulkJobs.evicted < len(s.bulkJobs.all) {
		s.bulkJobs.evictOldest()
	}
}

// BulkJob returns the entries of a bulk job, starting at the given index.
func (s *data) BulkJob(id allocator.Key, from int) allocator.BulkJobPage {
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
		Evicted: position < s.bulkJobs.evicted,
	}
}

func (j *bulkJobs) writeTo(w *container.Writer) {
	w.Words(uint64(len(j.all)))
	for _, job := range j.all {
		w.Bytes(job.id[:])
		w.Words(uint64(job.created), uint64(len(job.entries)))
		for _, entry := range job.entries {
			w.Words(uint64(entry.At), uint64(len(entry.Data)))
			w.Bytes(entry.Data)
		}
	}
}

func (r reader) bulkJobs(s *State) {
	jobs := &s.bulkJobs
	for n := r.UpTo(allocator.MaxBulkJobs, "bulk jobs"); n > 0 && r.Err == nil; n-- {
		job := &bulkJob{id: r.Bytes16(), created: r.moment("bulk job creation time")}
		for m := r.UpTo(allocator.BulkJobBudget/bulkEntryOverhead, "bulk entries"); m > 0 && r.Err == nil; m-- {
			at := r.moment("bulk entry time")
			length := r.UpTo(allocator.MaxBulkEntryLen, "bulk entry length")
			job.append(allocator.BulkEntry{At: at, Data: r.Bytes(int(length))})
		}
		if len(job.entries) == 0 {
			r.Check(jobs.evicted == len(jobs.all), "bulk job evicted out of order")
			jobs.evicted++
		}
		_, duplicate := jobs.find(job.id)
		r.Check(!duplicate, "duplicate bulk job")
		jobs.add(job)
		r.Check(jobs.bytes <= allocator.BulkJobBudget, "bulk jobs exceed their budget")
	}
}
