package bulk

import (
	"slices"
	"strings"

	"stockade/router/api"
	"stockade/router/problems"
	"stockade/router/warnings"
)

const (
	// maxListedSKUs is the number of SKUs that a result names as examples.
	maxListedSKUs = 10
	// maxListedRejections is the number of rejected SKUs that a result lists. A request can name as many.
	maxListedRejections = 100_000
)

// Progress adds up the result of a bulk change or of an undo.
type Progress struct {
	Result api.BulkResult
	// OnChange is called for each SKU that was changed. It gets the old and the new values of the policy fields, if any.
	OnChange func(sku string, before, after api.MergePatch)
	// OnReplay is called instead of OnChange for a SKU that another attempt has changed.
	OnReplay func(sku string, before, after api.MergePatch)
	// OnUnknownOutcome is called for each SKU that may or may not have been changed.
	OnUnknownOutcome func(sku string)
	OnRound          func() // OnRound is called at the start and after each round.

	ListsRejected bool // The final result lists the rejected SKUs.
	rejected      []api.BulkRejection
}

// Finish returns the final result.
func (p *Progress) Finish() *api.BulkResult {
	slices.SortFunc(p.rejected, func(a, b api.BulkRejection) int { return strings.Compare(a.SKU, b.SKU) })
	p.Result.Rejected = p.rejected
	p.Result.Done = true
	return &p.Result
}

// Begin reports the selected SKUs.
func (p *Progress) Begin(skus []string) {
	p.Result.Total = len(skus)
	p.Result.SKUs = append([]string{}, skus[:min(len(skus), maxListedSKUs)]...)
	p.Result.Reasons = []api.BulkReason{}
	p.OnRound()
}

// AddWarning adds a warning, which may be empty, to the result.
func (p *Progress) AddWarning(warning string) {
	p.Result.Warning = warnings.Join(p.Result.Warning, warning)
}

// AddUnchecked warns that a dry run could not check something, such as "whether this change leaves a shortfall".
func (p *Progress) AddUnchecked(question string) {
	p.Result.Unchecked = true
	p.AddWarning("Stockade could not check " + question + ", because it could not read all SKUs.")
}

// addDone counts a SKU that was changed or needed no change.
func (p *Progress) addDone(sku string, changed bool) {
	if changed {
		p.addChanged(sku, "", "")
	} else {
		p.Result.Same++
	}
}

// addChanged counts a SKU that was changed.
func (p *Progress) addChanged(sku string, before, after api.MergePatch) {
	p.Result.Changed++
	p.OnChange(sku, before, after)
}

// addReplayed counts a SKU that another attempt has changed.
func (p *Progress) addReplayed(sku string, before, after api.MergePatch) {
	p.Result.Changed++
	p.OnReplay(sku, before, after)
}

// addError counts a SKU that failed with an error.
func (p *Progress) addError(sku string, err error) {
	p.addErrorWith(api.BulkRejection{SKU: sku}, err)
}

// addErrorWith is addError for a rejection that lacks only the code and the detail.
func (p *Progress) addErrorWith(rejection api.BulkRejection, err error) {
	why := reasonFor(rejection.SKU, err)
	if why.retryable {
		p.Result.Retryable++
	}
	if why.code == problems.UnknownOutcome {
		p.OnUnknownOutcome(rejection.SKU)
	}
	rejection.Code, rejection.Detail = why.code, why.detail
	p.addRejected(rejection)
}

// addRejected counts a rejected SKU.
func (p *Progress) addRejected(r api.BulkRejection) {
	p.Result.Refused++
	if p.ListsRejected && len(p.rejected) < maxListedRejections {
		p.rejected = append(p.rejected, r)
	}
	i := slices.IndexFunc(p.Result.Reasons, func(reason api.BulkReason) bool { return reason.Code == r.Code })
	if i < 0 {
		i = len(p.Result.Reasons)
		p.Result.Reasons = append(p.Result.Reasons, api.BulkReason{Code: r.Code, SKU: r.SKU, Detail: r.Detail})
	}
	p.Result.Reasons[i].Count++
}

// addPendingShards reports the shards that have not acknowledged a change.
func (p *Progress) addPendingShards(effect api.Effect) {
	for _, shard := range effect.PendingShards {
		if i, found := slices.BinarySearch(p.Result.PendingShards, shard); !found {
			p.Result.PendingShards = slices.Insert(p.Result.PendingShards, i, shard)
		}
	}
}
