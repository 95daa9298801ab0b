package clustersim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"stockade/router/api"
)

const (
	shopperCount = 4
	// ampleRestock is more than the waitlist entries, backorders and shortfall of a SKU can add up to.
	ampleRestock = 5000
)

// shoppers send the calls of the differential test concurrently, together with those in swarm_calls_test.go. Nothing predicts
// their responses, so the checks are those that hold for any calls.
type shoppers struct {
	*swarm

	mu        sync.Mutex // guards the following fields
	generator *callGenerator
	ids       map[int]string    // reservation IDs, by the number of the call that created the reservation
	sentAt    map[int]time.Time // by call number
	succeeded []scriptCall      // with their placeholders resolved
}

// newShoppers selects the features of the shoppers, and creates their SKUs.
func (s *swarm) newShoppers() *shoppers {
	sh := &shoppers{swarm: s, generator: newCallGenerator(s.seed), ids: map[int]string{}, sentAt: map[int]time.Time{}}
	sh.generator.state, sh.generator.largeCartLines = shopState{}, 0
	for _, call := range sh.generator.catalogStep() {
		sh.perform(sh.resolve(call))
	}
	return sh
}

// start starts the shoppers, which end when the simulation stops.
func (sh *shoppers) start() {
	for range shopperCount {
		sh.repeatUntilStopped(150*time.Millisecond, func(round int) {
			sh.perform(sh.nextCall())
			if round%3 == 0 {
				sh.refreshSKU(pick(sh.rand, shopSKUs...))
			}
		})
	}
}

// A resolvedCall is a call without placeholders.
type resolvedCall struct {
	scriptCall
	subject int // the number of the call that created the reservation in the path, or 0
}

func (sh *shoppers) nextCall() resolvedCall {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.resolve(sh.generator.withNumber(sh.generator.randomSwarmCall()))
}

// resolve replaces the placeholders of a call. A retry gets the same times as its first attempt. While the shoppers run, the
// caller must hold mu.
func (sh *shoppers) resolve(call scriptCall) resolvedCall {
	if _, isRetry := sh.sentAt[call.number]; !isRetry {
		sh.sentAt[call.number] = time.Now().Add(-time.Second)
	}
	subject := call.reservation()
	resolveID := func(placeholder string) string { return sh.ids[placeholderNumber(placeholder)] }
	call.path = idPlaceholder.ReplaceAllStringFunc(call.path, resolveID)
	call.body = idPlaceholder.ReplaceAllStringFunc(call.body, resolveID)
	call.body = timePlaceholder.ReplaceAllStringFunc(call.body, func(placeholder string) string {
		return sh.sentAt[min(call.number, placeholderNumber(placeholder))].UTC().Format(time.RFC3339Nano)
	})
	return resolvedCall{call, subject}
}

// perform sends a call, and passes the new state of its reservation to the generator.
func (sh *shoppers) perform(call resolvedCall) {
	resp := sh.sendCall(call.scriptCall)
	if !resp.succeeded() {
		return
	}
	sh.occurred.add(call.operation())
	var reservation struct{ ID, Status string }
	_ = json.Unmarshal(resp.body, &reservation) // Other responses lack these fields.

	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.succeeded = append(sh.succeeded, call.scriptCall)
	if resp.status == http.StatusCreated && reservation.ID != "" {
		if first := sh.ids[call.number]; first != "" && first != reservation.ID {
			sh.t.Errorf("%v created both %s and %s, want one reservation", call, first, reservation.ID)
		}
		call.subject, sh.ids[call.number] = call.number, reservation.ID
	}
	if call.subject != 0 && reservation.Status != "" {
		sh.generator.state["reservation "+strconv.Itoa(call.subject)] = resp.document()
	}
}

// refreshSKU passes the current levels and policy of a SKU to the generator.
func (sh *shoppers) refreshSKU(sku string) {
	resp := sh.send(adminGet("/v1/skus/" + sku))
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.generator.state["sku "+sku] = resp.document()
}

// sendCall sends a call that has no placeholders.
func (sh *shoppers) sendCall(call scriptCall) httpResponse {
	req := httpRequest{admin: needsAdminPort(call.path), method: call.method, path: call.path, ifMatch: call.ifMatch}
	if call.body != "" {
		req.body = json.RawMessage(call.body)
	}
	if call.method != http.MethodGet && !strings.HasSuffix(call.path, "/batch") { // The items of a batch have their own keys.
		req.key = callKey(call.number)
	}
	return sh.send(req)
}

func needsAdminPort(path string) bool {
	adminPrefixes := []string{"/v1/skus", "/v1/bulk", "/v1/movements", "/v1/buyers", "/v1/sales", "/v1/reservations?"}
	return slices.ContainsFunc(adminPrefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

func (r httpResponse) document() document {
	return documentOf(&httptest.ResponseRecorder{Code: r.status, Body: bytes.NewBuffer(r.body)})
}

func (sh *shoppers) deletesSKUs() bool { return sh.generator.features["pause"] }

// checkRetries sends each successful call again whose key must still be retained, and expects a replay.
func (sh *shoppers) checkRetries() {
	operations := []string{"reservations", "waitlist", "change", "exchange", "return", "cancel-shipment"}
	if !sh.deletesSKUs() { // The keys of a SKU are deleted with it.
		operations = append(operations, "restock", "adjust", "count", "move")
	}
	for _, call := range sh.succeeded {
		if !slices.Contains(operations, call.operation()) {
			continue
		}
		if resp := sh.sendCall(call); !resp.succeeded() || !resp.replayed {
			sh.t.Errorf("%v succeeded, but its retry returned %d, want a replay: %s", call, resp.status, resp.body)
			return
		}
	}
}

// checkAmpleStockServesAll restocks every SKU, which must serve all waitlist entries and backorders. It then cancels the open
// reservations, after which the stock must be at rest.
func (sh *shoppers) checkAmpleStockServesAll() {
	for _, sku := range shopSKUs { // The shoppers may have deleted the SKU, so both requests can fail.
		req := httpRequest{admin: true, method: http.MethodPost, path: "/v1/skus/" + sku + "/resume", key: "last"}
		sh.send(req)
		req.path, req.body = "/v1/skus/"+sku+"/restock", jsonObject{"quantity": ampleRestock}
		sh.send(req)
	}
	for _, sku := range shopSKUs {
		sh.eventually("ample stock serves all reservations of "+sku, recoveryTimeout, func() error { return sh.checkServed(sku) })
	}
	for _, sku := range shopSKUs {
		for _, reservation := range sh.searchBySKU(sku) {
			if reservation.Status != api.StatusConfirmed {
				sh.send(httpRequest{method: http.MethodPost, path: "/v1/reservations/" + reservation.ID + "/cancel"})
			}
		}
	}
	for _, sku := range shopSKUs {
		sh.eventually("the stock of "+sku+" is at rest", recoveryTimeout, func() error { return sh.checkAtRest(sku) })
	}
}

func (sh *shoppers) checkServed(sku string) error {
	for _, reservation := range sh.searchBySKU(sku) {
		if reservation.Status == api.StatusWaiting || len(reservation.Backordered) > 0 {
			return fmt.Errorf("a reservation is still %+v", reservation)
		}
	}
	return nil
}

func (sh *shoppers) checkAtRest(sku string) error {
	resp := sh.send(adminGet("/v1/skus/" + sku + "/audit"))
	if resp.status == http.StatusNotFound && sh.deletesSKUs() {
		return nil
	}
	var got reconciliation
	sh.decode(resp, &got)
	if !got.Balanced || got.Reserved != 0 || got.InTransit != 0 || got.Short != 0 || got.Backordered != 0 {
		return fmt.Errorf("the stock reconciliation is %s", resp.body)
	}
	return nil
}

// checkEvents checks that two running readers receive the same events, and that those events describe the shoppers'
// reservations as the API does.
func (sh *shoppers) checkEvents(readers []*eventReader) {
	for _, number := range slices.Sorted(maps.Keys(sh.ids)) {
		var want api.Reservation
		sh.mustSend(httpRequest{method: http.MethodGet, path: "/v1/reservations/" + sh.ids[number]}, &want)
		sh.eventually("the events describe "+want.ID+" as the API does", recoveryTimeout, func() error {
			got := readers[0].reservation(want.ID)
			isErased := want.BuyerID == "" // The reader has received the buyer before the erasure.
			if got.Status != want.Status || got.BuyerID != want.BuyerID && !isErased {
				return fmt.Errorf("the events say %+v, but the API says %+v", got, want)
			}
			return nil
		})
	}
	sh.eventually("two readers have received the same events", recoveryTimeout, func() error {
		first, second := readers[0].receivedIDs(), readers[1].receivedIDs()
		if !maps.EqualFunc(first, second, slices.Equal) {
			return fmt.Errorf("the IDs are\n%v\nand\n%v", first, second)
		}
		return nil
	})
}
