package bulk

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/problems"
)

// job is a node's copy of a bulk job. Shard 0 stores the job as a list of entries, and the copy is the result of
// applying them in order. An entry is accepted only from a node that has seen all earlier entries. Concurrent attempts
// therefore agree on the selection and on the outcome for each SKU.
type job struct {
	router     *router.Router
	memory     *Memory // memory is nil while an import stores its rows, because the import has claimed their memory.
	id         string
	entryCount int  // The number of entries that this copy includes.
	evicted    bool // Shard 0 no longer stores the job's entries.

	selectionsByAttempt map[string][]string // The selections that attempts have stored before the start, by attempt.
	header              *jobHeader          // header is nil until the job has started.
	skus                []string            // The selection, sorted.
	steps               []step              // The step of each SKU in skus.
	startedAt           api.Time            // The time at which the header was stored.
	undoStartedAt       api.Time            // The time of the first undo, or zero.

	allowed plan.Allowed // The objections that the first attempt or this one overrides.

	// writeErr is the error with which an entry could not be stored. The attempt changes no further SKUs after that.
	writeErr error

	ownChanges map[int]bool // The indexes of the SKUs that this attempt has changed, rather than another one.
}

// jobEntry is one entry of a job. It is stored as compressed JSON, which is part of format 6.
type jobEntry struct {
	AttemptID string     `json:"attempt,omitempty"` // A random name for the attempt that stores SKUs or Header.
	SKUs      []string   `json:"skus,omitempty"`    // The next part of that attempt's selection.
	Header    *jobHeader `json:"header,omitempty"`  // Header starts the job with that attempt's selection.

	Steps      []step `json:"steps,omitempty"` // Steps replace the stored steps with the same index.
	StartsUndo bool   `json:"undo,omitzero"`   // Undo starts the undo. No plan is stored afterward.
}

// jobHeader describes the request that started a job.
type jobHeader struct {
	// Fingerprint is a hash of a bulk request. For an import, it is the random idempotency key of the commands.
	Fingerprint string `json:"fingerprint"`
	Action
	// Allow is the parameter allow of the first attempt. It is empty in the jobs of formats 6 to 11, which meet no objection.
	Allow string `json:"allow,omitempty"`
	// HasDatedUndo means that the job began under format 13, so that the ledger compares a dated movement and its undo alike.
	HasDatedUndo bool `json:"dated_undo,omitzero"`
}

// allowed returns the objections that the job overrides.
func (h *jobHeader) allowed() plan.Allowed {
	if h.Allow == "" {
		return api.ObjectionCodes()
	}
	return plan.ParseAllowed(h.Allow)
}

// stepState is the progress of a job for one SKU. The package comment shows the transitions.
type stepState string

const (
	stepPending   stepState = ""         // No command for the SKU has taken effect, and none can.
	stepPlanned   stepState = "planned"  // The planned command may have taken effect, or may still do so.
	stepChanged   stepState = "changed"  // The job changed the SKU.
	stepUnchanged stepState = "same"     // The SKU needed no change.
	stepRejected  stepState = "rejected" // The change was rejected, and will not be retried.
	stepReverted  stepState = "reverted" // The job changed the SKU, and there is nothing left to undo.
)

// step is everything that a job stores about one SKU.
type step struct {
	SKUIndex int       `json:"i"`
	State    stepState `json:"state,omitempty"`

	// PlanVersion identifies the plan. For a pause or a policy change, it is the public version of the SKU that the
	// plan applies to. For a stock change, it counts the plans.
	PlanVersion uint64           `json:"version,omitzero"`
	Incarnation allocator.Millis `json:"born,omitzero"`   // Incarnation distinguishes a re-created SKU from a deleted one.
	Before      api.MergePatch   `json:"before,omitzero"` // The previous values of the policy fields that change.
	After       api.MergePatch   `json:"after,omitzero"`  // The new values of those fields.
	At          api.Time         `json:"at,omitzero"`     // When the plan was stored, or the time of an applied movement.
	Row         importedRow      `json:"row,omitzero"`    // What an import does besides changing policy fields.

	// Shortfall is the number of units that the undo has removed although buyers had taken them. It is stored so that a
	// repeated undo reports it again.
	Shortfall int64 `json:"shortfall,omitzero"`

	Code   string `json:"code,omitempty"`   // The error code of a rejection.
	Detail string `json:"detail,omitempty"` // Its message.
}

// errEvicted is the error for a job that was evicted.
var errEvicted = &problems.Error{
	Code: allocator.CodeKeyExpired.String(),
	Detail: "the data of this bulk change is no longer stored, so the change cannot be continued or undone. " +
		"Check the SKUs, and use a new bulk change to correct them",
}

func newJob(r *router.Router, id string, memory *Memory) *job {
	return &job{router: r, memory: memory, id: id, selectionsByAttempt: make(map[string][]string)}
}

// loadNewEntries applies the stored entries that this copy does not include yet. They concern the SKUs for which the
// request has already claimed memory.
func (j *job) loadNewEntries(ctx context.Context) error {
	return j.loadAndClaimEntries(ctx, func(*jobEntry) error { return nil })
}

// loadAndClaimEntries is like loadNewEntries, but first calls claim for each entry. It stops if that returns an error.
func (j *job) loadAndClaimEntries(ctx context.Context, claim func(*jobEntry) error) error {
	for page := (allocator.BulkJobPage{More: true}); page.More; {
		err := router.Retry(ctx, func() (err error) {
			page, err = j.router.BulkJob(ctx, j.id, j.entryCount)
			return err
		})
		if err != nil {
			return err
		}
		j.evicted = page.Evicted
		for _, stored := range page.Entries {
			var e jobEntry
			if err := json.NewDecoder(flate.NewReader(bytes.NewReader(stored.Data))).Decode(&e); err != nil {
				return fmt.Errorf("decode entry %d of bulk job %q: %w", j.entryCount, j.id, err)
			}
			if err := claim(&e); err != nil {
				return err
			}
			j.applyEntry(&e, api.Time(stored.AppendedAt))
		}
	}
	return nil
}

// applyEntry applies the next entry to this copy. It takes all times from the log, because a node's clock may be wrong.
func (j *job) applyEntry(e *jobEntry, at api.Time) {
	j.entryCount++
	if len(e.SKUs) > 0 {
		j.selectionsByAttempt[e.AttemptID] = append(j.selectionsByAttempt[e.AttemptID], e.SKUs...)
	}
	if e.Header != nil {
		j.header = e.Header
		j.startedAt = at
		j.skus = j.selectionsByAttempt[e.AttemptID]
		j.steps = make([]step, len(j.skus))
		for i := range j.steps {
			j.steps[i].SKUIndex = i
		}
		clear(j.selectionsByAttempt)
	}
	for _, s := range e.Steps {
		if s.State == stepPlanned {
			s.At = at
		}
		j.steps[s.SKUIndex] = s
	}
	if e.StartsUndo {
		j.undoStartedAt = at
	}
}

// appendEntries stores the entries that next returns, until next returns nil. next must derive each entry from the
// current state of the job, because another attempt may have stored entries in the meantime.
func (j *job) appendEntries(ctx context.Context, next func() *jobEntry) error {
	for e := next(); e != nil && j.writeErr == nil; e = next() {
		j.writeErr = j.appendOrCatchUp(ctx, e)
	}
	return j.writeErr
}

// appendOrCatchUp stores an entry. If another entry was stored first, it catches up instead.
func (j *job) appendOrCatchUp(ctx context.Context, e *jobEntry) error {
	encoded := e.encode()
	if len(encoded) > allocator.MaxBulkEntryLen {
		return fmt.Errorf("entry %d of bulk job %q is too long: %d bytes", j.entryCount, j.id, len(encoded))
	}
	var at api.Time
	err := router.Retry(ctx, func() (err error) {
		at, err = j.router.AppendBulkEntry(ctx, j.id, j.entryCount, encoded)
		return err
	})
	switch {
	case err == nil:
		j.applyEntry(e, at)
		j.noteOwnChanges(e)
	case hasCode(err, allocator.CodePreconditionFailed):
		return j.loadNewEntries(ctx)
	case hasCode(err, allocator.CodeKeyExpired):
		return errEvicted
	}
	return err
}

// encode returns the stored form of an entry.
func (e *jobEntry) encode() []byte {
	var encoded bytes.Buffer
	// The level is valid, every entry can be marshaled, and a buffer does not fail.
	w, _ := flate.NewWriter(&encoded, flate.DefaultCompression)
	_ = json.NewEncoder(w).Encode(e)
	_ = w.Close()
	return encoded.Bytes()
}

// hasCode reports whether a shard rejected a command with the given code.
func hasCode(err error, code allocator.Code) bool {
	rejection, ok := errors.AsType[*router.Rejection](err)
	return ok && rejection.Code == code
}

// noteOwnChanges records the SKUs that an entry of this attempt has stored as changed.
func (j *job) noteOwnChanges(e *jobEntry) {
	for i := range e.Steps {
		if s := &e.Steps[i]; s.State == stepChanged {
			if j.ownChanges == nil {
				j.ownChanges = make(map[int]bool)
			}
			j.ownChanges[s.SKUIndex] = true
		}
	}
}
