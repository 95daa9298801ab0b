package bulk

import (
	"slices"

	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// maxListedSKUs is the number of SKUs that a result names.
const maxListedSKUs = 10

// Progress adds up the result of a bulk change or of an undo.
type Progress struct {
	Result   api.BulkResult
	OnChange func(sku string) // OnChange is called for each SKU that counts as changed.
	OnRound  func()           // OnRound is called at the start and after each round.
}

// Begin reports the selected SKUs.
func (p *Progress) Begin(skus []string) {
	p.Result.Total = len(skus)
	p.Result.SKUs = append([]string{}, skus[:min(len(skus), maxListedSKUs)]...)
	p.Result.Reasons = []api.BulkReason{}
	p.OnRound()
}

// addDone counts a SKU that was changed or needed no change.
func (p *Progress) addDone(sku string, changed bool) {
	if !changed {
		p.Result.Same++
		return
	}
	p.Result.Changed++
	p.OnChange(sku)
}

// addError counts a SKU that failed with an error.
func (p *Progress) addError(sku string, err error) {
	problem := toProblem(err)
	if problem.Retryable {
		p.Result.Retryable++
	}
	p.addRejected(sku, problem.Code, problem.Detail)
}

// addRejected counts a rejected SKU. Only the detail of the first SKU with each code is reported.
func (p *Progress) addRejected(sku, code, detail string) {
	p.Result.Refused++
	i := slices.IndexFunc(p.Result.Reasons, func(reason api.BulkReason) bool { return reason.Code == code })
	if i < 0 {
		i = len(p.Result.Reasons)
		p.Result.Reasons = append(p.Result.Reasons, api.BulkReason{Code: code, SKU: sku, Detail: detail})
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

// toProblem returns the problem that a single request would have returned for an error.
func toProblem(err error) *api.Problem {
	return problems.Describe(err, problems.Origin{Op: "change_skus", SafeToRetry: true})
}
