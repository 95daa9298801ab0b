package httpapi

import (
	"net/http"
	"testing"

	"stockade/router/api"
	"stockade/router/problems"
)

func TestOnlyAdministratorAcceptsMissingOrders(t *testing.T) {
	const resume, override = "/v1/cluster/resume-sales", "/v1/cluster/resume-sales?allow=missing-orders"
	h, headers := newHarnessWithTokens(t)
	admin, staff := headers["boss"], headers["clerk"]
	h.do("POST", "/v1/cluster/stop-sales", "", staff).wantStatus(http.StatusOK)
	h.do("PUT", "/v1/cluster/reenter/status", `{"complete":false,"gap":true}`, admin).wantStatus(http.StatusNoContent)
	var cluster api.Cluster
	h.do("GET", "/v1/cluster", "", admin).wantStatus(http.StatusOK).decode(&cluster)
	if !cluster.SalesStopped.HasReentryGap {
		t.Errorf("the state of sales is %+v, want a gap", cluster.SalesStopped)
	}
	h.do("POST", resume, "", admin).wantProblem(http.StatusConflict, api.ObjectionMissingOrders)
	h.do("POST", override, "", staff).wantProblem(http.StatusForbidden, problems.Forbidden)
	h.do("POST", override, "", admin).wantStatus(http.StatusOK)

	h.do("POST", "/v1/cluster/stop-sales", "", staff).wantStatus(http.StatusOK)
	h.do("POST", override, "", staff).wantStatus(http.StatusOK) // A script may pass the override when none is needed.
}
