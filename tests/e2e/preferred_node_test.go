package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestNodeNamesPreferredNode checks that a real node measures its CPU time, and names an address that clients have.
func TestNodeNamesPreferredNode(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	dev := proctest.StartDev(t, "--nodes", "1", "--in-use", "1")
	// If its start has made the node busy, the node needs half a minute of low load.
	await.EventuallyWithin(t, "the node prefers itself", time.Minute+clitest.Timeout, func() error {
		// The request is invalid, so that the polls reserve nothing.
		request := api.ReserveRequest{SKU: "demo", Quantity: -1}
		response := apitest.MustCall(t, http.StatusBadRequest, http.MethodPost, dev.HTTP, "/v1/reservations", "", &request)
		if got := response.Header.Get(api.HeaderPreferredNode); got != dev.HTTP {
			return fmt.Errorf("the preferred node is %q, want %q", got, dev.HTTP)
		}
		return nil
	})
}
