// Package bulk does one thing with many SKUs, and takes it back. Nothing of it is replicated: the node that has the request makes an
// ordinary change of each SKU, so that the same request does the rest if that node dies.
//
// What the SKUs were like before is written down in pieces as it goes. An undo reads them, and leaves alone what somebody has changed since.
package bulk

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/input"
	"stockade/router/httpapi/problems"
)

// A round changes so many SKUs at the same time: enough to share log entries, few enough to leave room for sales. The names of a piece
// have so many bytes, which the history takes.
const (
	round      = 1000
	pieceBytes = 24 << 10
)

// Piece is an act, and some of the SKUs that it has changed.
type Piece struct {
	Paused *bool          `json:"paused,omitzero"`
	Rules  api.MergePatch `json:"rules,omitzero"`
	Delta  int64          `json:"delta,omitzero"`
	Sum    string         `json:"sum,omitzero"` // of the request
	Trace
	At     api.Time `json:"at"`              // when they were done
	Undone bool     `json:"undone,omitzero"` // it was taken back for these
	SKUs   []string `json:"skus"`
}

// Trace is what an undo has to know of a SKU.
type Trace struct {
	Was     api.MergePatch `json:"was,omitzero"`     // takes the rules back
	Version uint64         `json:"version,omitzero"` // that its pause or resumption has made
}

// Sum is a hash of what a request selects and does.
func Sum(req api.BulkRequest) string {
	req.Expect = nil
	text, _ := json.Marshal(req) // it was JSON
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8])
}

// Run is a change under way.
type Run struct {
	Router *router.Router
	ID     string
	Keep   func(Piece)      // is told what an undo needs
	Each   func(sku string) // is told of each SKU that was changed
	Round  func()           // is called when Result has changed
	Result api.BulkResult
}

// outcome is what became of one SKU.
type outcome struct {
	changed bool
	undo    bool // it is so by this change, maybe by an earlier attempt
	trace   Trace
	effect  api.Effect
	err     error
}

// Do does what a request says with SKUs, but for those that an earlier attempt is done with.
func (r *Run) Do(ctx context.Context, req *api.BulkRequest, skus []string, done map[string]bool) {
	act := Piece{Paused: req.Paused, Rules: api.MergePatch(req.Rules), Delta: req.Delta, Sum: Sum(*req)}
	r.Begin(skus)
	for some := range slices.Chunk(skus, round) {
		all := r.each(ctx, some, func(sku string, o *outcome) error {
			switch {
			case done[sku]:
				return nil
			case req.Paused != nil:
				return r.pause(ctx, sku, *req.Paused, o)
			case req.Delta != 0:
				return r.add(ctx, sku, "change "+r.ID, &api.AdjustRequest{Delta: req.Delta, Reason: req.Reference}, o)
			case req.SoldBefore != 0:
				_, err := r.Router.ShipSold(ctx, sku, &api.ShipSKURequest{SoldBefore: req.SoldBefore})
				o.changed = true
				return err
			}
			return r.patch(ctx, sku, api.MergePatch(req.Rules), "", o)
		})
		r.keep(act, some, all)
	}
}

// Undo takes back what pieces say, the newest first. It can be repeated: what it has taken back once it leaves alone.
func (r *Run) Undo(ctx context.Context, pieces []Piece) {
	of := make(map[string]*Piece)
	for i := range pieces {
		for _, sku := range pieces[i].SKUs {
			if of[sku] == nil || !of[sku].Undone { // of a request that was repeated the first time counts
				of[sku] = &pieces[i]
			}
		}
	}
	skus := slices.Sorted(maps.Keys(of))
	r.Begin(skus)
	for some := range slices.Chunk(skus, round) {
		all := r.each(ctx, some, func(sku string, o *outcome) error { return r.takeBack(ctx, sku, of[sku], o) })
		for i := range all {
			all[i].undo, all[i].trace = !of[some[i]].Undone, Trace{}
		}
		r.keep(Piece{Undone: true}, some, all)
	}
}

// takeBack undoes a piece for one SKU.
func (r *Run) takeBack(ctx context.Context, sku string, p *Piece, o *outcome) error {
	if p.Undone {
		return nil
	}
	now, err := r.Router.AtAnchor(ctx, sku)
	switch {
	case err != nil:
		return err
	case api.Time(now.Created) > p.At:
		return changedSince("SKU " + sku + " was deleted and re-created after the bulk change, so it was not reverted")
	case p.Paused != nil && now.Policy.Paused == *p.Paused && now.Policy.PublicVersion() != p.Version:
		return changedSince("SKU " + sku + " was modified after the bulk change, so it was not reverted. Pause or resume it manually")
	case p.Paused != nil:
		return r.pause(ctx, sku, !*p.Paused, o)
	case p.Delta == 0:
		return r.patch(ctx, sku, p.Was, p.Rules, o)
	}
	back := api.AdjustRequest{Delta: -p.Delta, Reason: "undone"}
	if r.Router.Agreed().Format >= format.Facts {
		back.HappenedAt = p.At // so that a later count stands
	}
	done, err := r.Router.Adjust(ctx, sku, "undo "+r.ID, &back)
	if err == nil && !done.Replayed {
		after, unknown := r.Router.AtAnchor(ctx, sku)
		o.changed = unknown != nil || after.Counted == now.Counted
	}
	return err
}

func changedSince(detail string) error {
	return &problems.Error{Code: allocator.CodePreconditionFailed.String(), Detail: detail}
}

// Begin tells which SKUs are selected.
func (r *Run) Begin(skus []string) {
	const some = 10
	r.Result.Total, r.Result.SKUs, r.Result.Reasons = len(skus), append([]string{}, skus[:min(len(skus), some)]...), []api.BulkReason{}
	r.Round()
}

// each changes some SKUs at the same time, and counts. An attempt whose outcome is unknown leaves what it knew for the next one.
func (r *Run) each(ctx context.Context, skus []string, do func(sku string, o *outcome) error) []outcome {
	all := make([]outcome, len(skus))
	_ = router.InParallel(round, len(skus), func(i int) error {
		all[i].err = router.Insist(ctx, func() error { return do(skus[i], &all[i]) })
		return nil
	})
	s := &r.Result
	for i, o := range all {
		switch s.PendingShards = append(s.PendingShards, o.effect.PendingShards...); {
		case o.err != nil:
			s.Refused++
			r.refuse(skus[i], o.err)
		case o.changed:
			s.Changed++
			r.Each(skus[i])
		default:
			s.Same++
		}
	}
	slices.Sort(s.PendingShards)
	s.PendingShards = slices.Compact(s.PendingShards)
	r.Round()
	return all
}

func (r *Run) refuse(sku string, err error) {
	p := problems.Describe(err, problems.Origin{Keyed: true})
	i := slices.IndexFunc(r.Result.Reasons, func(had api.BulkReason) bool { return had.Code == p.Code })
	if i < 0 {
		i, r.Result.Reasons = len(r.Result.Reasons), append(r.Result.Reasons, api.BulkReason{Code: p.Code, SKU: sku, Detail: p.Detail})
	}
	r.Result.Reasons[i].Count++
}

// keep writes down the SKUs that were changed, together with those that were alike.
func (r *Run) keep(act Piece, skus []string, all []outcome) {
	act.At = api.TimeOf(r.Router.Now())
	alike, size := make(map[Trace][]string), make(map[Trace]int)
	flush := func(t Trace) {
		act.Trace, act.SKUs = t, alike[t]
		r.Keep(act)
		delete(alike, t)
		delete(size, t)
	}
	for i, o := range all {
		if !o.undo || o.err != nil {
			continue
		}
		if alike[o.trace], size[o.trace] = append(alike[o.trace], skus[i]), size[o.trace]+len(skus[i]); size[o.trace] > pieceBytes {
			flush(o.trace)
		}
	}
	for t := range alike {
		flush(t)
	}
}

func (r *Run) pause(ctx context.Context, sku string, paused bool, o *outcome) error {
	now, err := r.Router.AtAnchor(ctx, sku)
	if err != nil || now.Policy.Paused == paused && !o.changed {
		return err
	}
	o.changed, o.undo = true, true
	done, err := r.Router.SetPaused(ctx, sku, paused)
	o.effect, o.trace.Version = done.Effect, done.Version
	return err
}

// add restocks, or corrects downwards.
func (r *Run) add(ctx context.Context, sku, key string, by *api.AdjustRequest, o *outcome) (err error) {
	var done router.Changed
	if by.Delta > 0 {
		done, err = r.Router.Restock(ctx, sku, key, &api.RestockRequest{Quantity: by.Delta, Reference: by.Reason})
	} else {
		done, err = r.Router.Adjust(ctx, sku, key, &api.AdjustRequest{Delta: by.Delta, Reason: cmp.Or(by.Reason, "corrected")})
	}
	o.changed, o.undo = o.changed || !done.Replayed, true
	return err
}

var errSame = errors.New("nothing would change")

// patch changes rules. With only, that is done only if the SKU is still as that patch has made it.
func (r *Run) patch(ctx context.Context, sku string, rules, only api.MergePatch, o *outcome) error {
	done, err := r.Router.PatchSKU(ctx, sku, 0, func(policy *api.PatchSKURequest) error {
		before := *policy
		if err := Apply(rules, policy); err != nil {
			return err
		}
		was := router.Difference(policy, &before)
		if was == "" {
			return errSame
		}
		if since := before; only != "" && (Apply(only, &since) != nil || router.Difference(&before, &since) != "") {
			return changedSince("the same policy fields of SKU " + sku + " were modified after the bulk change, so they were not reverted")
		}
		o.changed, o.undo, o.trace.Was = true, true, was
		return nil
	})
	if o.effect = done.Effect; errors.Is(err, errSame) {
		return nil
	}
	return err
}

// Apply reads rules onto a policy. The error is a *router.Invalid.
func Apply(rules api.MergePatch, policy *api.PatchSKURequest) error {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(rules), &fields) // else the document tells
	d := input.Document{Patch: true}
	for _, own := range []string{"components", "metadata"} {
		if fields[own] != nil {
			d.Errors = append(d.Errors, api.FieldAt("/"+own, "cannot be set in a bulk change: set it on each SKU individually"))
		}
	}
	if d.Errors == nil {
		d.Read([]byte(rules), policy)
	}
	for i := range d.Errors {
		*d.Errors[i].Pointer = "/rules" + *d.Errors[i].Pointer
	}
	if d.Errors != nil {
		return &router.Invalid{Errors: d.Errors}
	}
	router.FillDefaults(policy)
	return nil
}
