package httpapi

import (
	"net/http"
	"slices"
	"strconv"

	"stockade/router/problems"
)

// createStorefrontSeries creates the counters for every outcome of a storefront request, with the value 0. Prometheus
// computes no increase for the first sample of a series, so it would otherwise miss a drop between two scrapes.
func (m *Metrics) createStorefrontSeries() {
	for i := range dataRoutes {
		r := &dataRoutes[i]
		if r.role == rolePublic {
			continue
		}
		for _, outcome := range storefrontOutcomes(r.op) {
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

// storefrontOutcomes returns the statuses and codes with which a storefront operation can end.
func storefrontOutcomes(op string) []requestOutcome {
	success := requestOutcome{http.StatusOK, codeOK}
	if op == opReserve || op == opJoinWaitlist || op == opCreatePurchaseToken {
		success.status = http.StatusCreated
	}
	outcomes := []requestOutcome{success, {statusClientGone, codeClientGone}}
	rejections := slices.Concat(commonRejections, rejectionsByOperation[op])
	adminCodes := []string{problems.NotReady, problems.NotLive, problems.BackupOrRestoreIncomplete}
	for _, p := range problems.AllExplanations() {
		isServerError := p.Status >= http.StatusInternalServerError && !slices.Contains(adminCodes, p.Code)
		if isServerError || slices.Contains(rejections, p.Code) {
			outcomes = append(outcomes, requestOutcome{p.Status, p.Code})
		}
	}
	return outcomes
}
