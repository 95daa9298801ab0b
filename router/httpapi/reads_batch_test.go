package httpapi

import (
	"net/http"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
)

func TestReadsOfBatchFailSeparately(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	var reserved api.Reservation
	h.do("POST", "/v1/reservations", `{"sku":"mug","quantity":1}`, headers["boss"]).wantStatus(http.StatusCreated).decode(&reserved)
	body := `{"reads":[{"id":"` + reserved.ID + `"},{"sku":"mug"},{"id":"` + unknownReservationID + `"},{"sku":"none"},{}]}`
	read := func(token string) (statuses []int, results []api.ReadResult) {
		var response api.ReadsAnswer
		h.do("POST", "/v1/reads/batch", body, headers[token]).wantStatus(http.StatusOK).decode(&response)
		for _, result := range response.Results {
			statuses = append(statuses, result.Status)
		}
		return statuses, response.Results
	}
	statuses, results := read("boss")
	if want := []int{200, 200, 404, 404, 400}; !slices.Equal(statuses, want) {
		t.Fatalf("the reads have the statuses %v, want %v", statuses, want)
	}
	if results[0].Reservation.ID != reserved.ID || results[1].Availability.Available != 9 {
		t.Errorf("the reads returned %+v and %+v, want the reservation and 9 mugs", results[0].Reservation, results[1].Availability)
	}
	statuses, _ = read("own")
	if want := []int{403, 403, 404, 403, 400}; !slices.Equal(statuses, want) {
		t.Errorf("the reads of a token for other SKUs have the statuses %v, want %v", statuses, want)
	}
}

func TestFindOpenReservations(t *testing.T) {
	h := newHarness(t)
	sold := h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated)
	h.do("POST", "/v1/reservations/"+sold.ID+"/confirm", "").wantStatus(http.StatusOK)
	open := h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated)
	var page api.ReservationPage
	h.do("GET", "/v1/reservations?open=1", "").wantStatus(http.StatusOK).decode(&page)
	if len(page.Data) != 1 || page.Data[0].ID != open.ID {
		t.Errorf("the search found %+v, want only %s", page.Data, open.ID)
	}
	h.do("GET", "/v1/reservations?open=1&ended=1", "").wantStatus(http.StatusBadRequest)
}

// TestReconcileSeveralSKUs has units in transit, whose outbox only a complete report shows.
func TestReconcileSeveralSKUs(t *testing.T) {
	h := newHarness(t)
	h.createSKU("lossy", 5)
	h.shards.HoldShardMessages = true
	anchor := allocator.AnchorShard("mug", shardCount)
	transfer := allocator.TransferOut{SKU: "mug", To: (anchor + 1) % shardCount, Quantity: 1, OpenBucket: true}
	h.shards.MustApply(anchor, transfer.AppendTo(nil))
	h.shards.AlterBucketReport = func(report *allocator.BucketReport) {
		if report.SKU == "lossy" && report.IsAnchor {
			report.Available--
		}
	}
	var summary api.AuditSummary
	h.do("POST", "/v1/stock/audit", `{"skus":["demo","mug","lossy","none"]}`).wantStatus(http.StatusOK).decode(&summary)
	if summary.Balanced != 2 || len(summary.Unbalanced) != 1 || summary.Unbalanced[0].SKU != "lossy" {
		t.Errorf("the summary is %+v, want two balanced SKUs, and lossy as unbalanced", summary)
	}
}
