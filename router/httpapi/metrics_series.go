package httpapi

import (
	"encoding/json"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"stockade/router/httpapi/problems"
)

// createStorefrontSeries creates the counters for every outcome of a storefront request, with the value 0. Prometheus
// computes no increase for the first sample of a series, so it would otherwise miss a drop between two scrapes.
func (m *Metrics) createStorefrontSeries() {
	common := commonOutcomes()
	for i := range dataRoutes {
		r := &dataRoutes[i]
		if r.role == rolePublic {
			continue
		}
		for _, outcome := range slices.Concat(common, documentedOutcomes()[r.op]) {
			m.requests.WithLabelValues(r.op, strconv.Itoa(outcome.status), outcome.code)
			switch {
			case r.op == opReserve:
				m.batchItems.WithLabelValues(opReserveBatch, outcome.code)
			case r.op == opAvailability:
				m.batchItems.WithLabelValues(opTurnsBatch, outcome.code)
			case r.op == opCreatePurchaseToken:
				m.batchItems.WithLabelValues(opTokensBatch, outcome.code)
			case r.class == classAction:
				m.batchItems.WithLabelValues(opActionsBatch, outcome.code)
			}
		}
	}
}

// commonOutcomes returns the failures that do not depend on the storefront operation.
func commonOutcomes() []requestOutcome {
	outcomes := []requestOutcome{{statusClientGone, codeClientGone}}
	adminCodes := []string{problems.NotReady, problems.NotLive, problems.BackupOrRestoreIncomplete}
	for _, p := range problems.AllExplanations() {
		if p.Status >= http.StatusInternalServerError && !slices.Contains(adminCodes, p.Code) {
			outcomes = append(outcomes, requestOutcome{p.Status, p.Code})
		}
	}
	return outcomes
}

// openAPIResponse is a response in the OpenAPI document.
type openAPIResponse struct {
	Ref         string `json:"$ref"`
	Description string // If it is empty, the description of Ref applies.
}

// openAPIOperation is an operation in the OpenAPI document.
type openAPIOperation struct {
	OperationID string
	Responses   map[int]openAPIResponse
}

// listedCodePattern matches an entry in the list of error codes that describes an error response.
var listedCodePattern = regexp.MustCompile("(?m)^- `([a-z-]+)`:")

// documentedOutcomes returns the outcomes that the OpenAPI document lists for each GET and POST operation. Combining
// every operation with every error code would need three times as many series.
var documentedOutcomes = sync.OnceValue(func() map[string][]requestOutcome {
	var document struct {
		Paths      map[string]struct{ Get, Post openAPIOperation }
		Components struct{ Responses map[string]openAPIResponse }
	}
	if err := json.Unmarshal(openAPIDocument, &document); err != nil {
		panic(err) // The document is part of the program.
	}
	outcomes := make(map[string][]requestOutcome)
	for _, methods := range document.Paths {
		for _, operation := range []openAPIOperation{methods.Get, methods.Post} {
			outcomes[operation.OperationID] = operation.outcomes(document.Components.Responses)
		}
	}
	return outcomes
})

// outcomes returns the operation's statuses and codes. shared has the responses to which the operation can refer.
func (o openAPIOperation) outcomes(shared map[string]openAPIResponse) (all []requestOutcome) {
	for status, response := range o.Responses {
		if status < http.StatusBadRequest {
			all = append(all, requestOutcome{status, codeOK})
			continue
		}
		if response.Description == "" {
			response = shared[path.Base(response.Ref)]
		}
		for _, match := range listedCodePattern.FindAllStringSubmatch(response.Description, -1) {
			all = append(all, requestOutcome{status, match[1]})
		}
	}
	return all
}
