package e2e

import (
	"fmt"
	"net/http"

	"stockade/internal/testutil/await"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const guestSKUPath = "/v1/skus/" + guestSKU

// guestRequest has no buyer, although its SKU has a per-buyer limit.
var guestRequest = api.ReserveRequest{SKU: guestSKU, Quantity: 1}

// reserveAsGuest returns the ID of a new reservation without a buyer.
func (s *replayShop) reserveAsGuest(p *proctest.Process) string {
	s.t.Helper()
	var r api.Reservation
	s.sendWithRetries(p, http.StatusCreated, "/v1/reservations", client.NewKey(), guestRequest).Decode(s.t, &r)
	return r.ID
}

// changePolicy sends a request for guestSKU to one process. The request must succeed.
func (s *replayShop) changePolicy(p *proctest.Process, method, action, key string, body any) (sku api.SKU) {
	s.t.Helper()
	callAnyNode(s.t, []*proctest.Process{p}, http.StatusOK, method, guestSKUPath+action, key, body).Decode(s.t, &sku)
	return sku
}

// expectRulesOfFormat12 checks that every process rejects a guest under a limit, and replays a resume. The reservation that
// a guest created before the finalization must still confirm.
func (s *replayShop) expectRulesOfFormat12(guestID string) {
	s.t.Helper()
	for _, p := range s.processes {
		await.Eventually(s.t, p.ID+" rejects a guest", func() error {
			resp, err := apitest.Call(http.MethodPost, p.HTTP, "/v1/reservations", client.NewKey(), guestRequest)
			if err != nil {
				return err
			}
			if code := (recordedCall{Response: resp.Body}).field("code"); code != "buyer-required" {
				return fmt.Errorf("got %d %s, want buyer-required", resp.Status, resp.Body)
			}
			return nil
		})
	}
	s.sendWithRetries(s.processes[0], http.StatusOK, "/v1/reservations/"+guestID+"/confirm", "", nil)

	key := client.NewKey()
	s.changePolicy(s.processes[0], http.MethodPost, "/resume", key, nil)
	s.changePolicy(s.processes[0], http.MethodPost, "/pause", "", nil)
	for _, p := range s.processes {
		if !s.changePolicy(p, http.MethodPost, "/resume", key, nil).Paused {
			s.t.Errorf("the retry of a resume through %s ended a later pause, want a replay", p.ID)
		}
	}
}
