package allocator

// A bulk job applies one change to many SKUs. Routers carry it out with ordinary commands, and keep its progress in
// shard 0 as a list of entries that only grows. The ledger does not interpret the entries.

// BulkJobShard is the shard that stores all bulk jobs.
const BulkJobShard ShardID = 0

// Limits of the stored bulk jobs. Replicas must agree on them, so changing one requires a new rules version.
const (
	// BulkJobRetention is how long a job is kept after its first entry.
	BulkJobRetention = Millis(60 * 24 * 3600 * 1000)
	// MaxTotalBulkJobBytes is the number of bytes that all jobs may use together. Beyond it, the oldest jobs are
	// evicted.
	MaxTotalBulkJobBytes = 64 << 20
	// MaxBulkJobs is the number of jobs whose IDs are kept, including evicted jobs.
	MaxBulkJobs = 50_000
	// MaxBulkEntryLen is the maximum length of one entry. It leaves room for the rest of the command.
	MaxBulkEntryLen = 192 << 10
)

// AppendBulkEntry appends an entry to a bulk job, and creates the job if Index is zero. The result is
// CodePreconditionFailed if the job does not have exactly Index entries, and CodeKeyExpired if the job was purged.
type AppendBulkEntry struct {
	Job   Key
	Index uint32
	Entry []byte
}

// Kind implements Command.
func (*AppendBulkEntry) Kind() Kind { return KindAppendBulkEntry }

// AppendTo implements Command.
func (c AppendBulkEntry) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

func (c *AppendBulkEntry) codeFields(x *coder) {
	x.bytes(c.Job[:])
	codeNumber(x, &c.Index, 0, 1<<32-1)
	x.blob(&c.Entry, MaxBulkEntryLen, "bulk entry too long")
	x.check(len(c.Entry) > 0, "empty bulk entry")
}

// RequiredRules implements VersionedCommand.
func (*AppendBulkEntry) RequiredRules() RulesVersion { return Rules6 }

// BulkEntry is a stored entry of a bulk job.
type BulkEntry struct {
	AppendedAt Millis `json:"At"` // The log time at which the entry was appended.
	Data       []byte `json:"Data"`
}

// BulkJobPage contains consecutive entries of a bulk job. It is the zero value if the job is unknown.
type BulkJobPage struct {
	Entries []BulkEntry `json:"Entries"` // The entries are shared with the ledger and must not be modified.
	More    bool        `json:"More"`    // Further entries follow.
	Evicted bool        `json:"Evicted"` // The job's entries were deleted before the end of BulkJobRetention.
}

// SealKey resolves the unknown outcome of a Restock, an Adjust, an InventoryCount or a PutSKU at the SKU's anchor. If a
// command with the key was applied, Result.KeyUsedAt is the time at which that happened. Otherwise, that time is
// zero and the key can no longer be used, so that a delayed command has no effect.
type SealKey struct {
	Key Key
	SKU SKU
	// FirstSentAt is the time at which the command was first sent. It is returned if the exact time is no longer known.
	// If keys of that age may have been purged, the result is CodeKeyExpired.
	FirstSentAt Millis
}

// SealedKeyFingerprint is the fingerprint that a lookup reports for a key that SealKey has made unusable.
const SealedKeyFingerprint Fingerprint = 1<<64 - 1

// Kind implements Command.
func (*SealKey) Kind() Kind { return KindSealKey }

// AppendTo implements Command.
func (c SealKey) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

func (c *SealKey) codeFields(x *coder) {
	x.bytes(c.Key[:])
	x.check(c.Key != Key{}, "missing idempotency key")
	x.sku(&c.SKU)
	codeNumber(x, &c.FirstSentAt, 1, MaxLogTime)
}

// RequiredRules implements VersionedCommand.
func (*SealKey) RequiredRules() RulesVersion { return Rules6 }

// PauseChange describes the last pause or resume of a SKU. It is the zero value if none was recorded.
type PauseChange struct {
	Version uint64 `json:"Version"` // The public version that the change created.
	Job     uint64 `json:"Job"`     // The value of SetPaused.Job.

	// PausedAt is the log time of a pause, or of the creation of a paused SKU, which has neither a version nor a job here. Both
	// times are zero for a resume, and for a pause from before format 13.
	PausedAt Millis `json:"PausedAt,omitzero"`
	// ClosedSince is the time since which the SKU has sold nothing. It precedes PausedAt if all sales were already stopped.
	ClosedSince Millis `json:"ClosedSince,omitzero"`
}
