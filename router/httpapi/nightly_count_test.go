package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"stockade/router/api"
)

const nightlyCount = "existing=count&missing=zero&allow=count-creates-sku&counted_at="

func (h *harness) wantOnHand(want map[string]int64) {
	h.t.Helper()
	for sku, units := range want {
		if got := h.stockLevels(sku).OnHand; got != units {
			h.t.Errorf("%d units of %s are on hand, want %d", got, sku, units)
		}
	}
}

func TestNightlyCountZeroesGoodsBesideNewProducts(t *testing.T) {
	h := newHarness(t)
	for _, sku := range []string{"quota:welcome", "berlin:quota:slot"} {
		h.createSKU(sku, 500)
	}
	if s := h.importFile(nightlyCount+h.moment(), "sku,on_hand\ndemo,3\nkettle,4\n"); s.Refused != 0 || *s.Omitted != 1 {
		t.Errorf("the import returned %+v, want one omitted SKU and no rejection", s)
	}
	h.wantOnHand(map[string]int64{"mug": 0, "kettle": 4, "quota:welcome": 500, "berlin:quota:slot": 500})
	if s := h.importFile("existing=count&dry_run=1&counted_at="+h.moment(), "sku,on_hand\ndemo,3\nkettle,4\n"); *s.Omitted != 1 {
		t.Errorf("without missing=zero, the import returned %+v, want the mugs as the only omitted SKU", s)
	}
}

// TestNightlyCountZeroesAProductOfALateFile enters the counts of two nights together.
func TestNightlyCountZeroesAProductOfALateFile(t *testing.T) {
	h := newHarness(t)
	monday, tuesday := h.moment(), h.moment()
	h.moment()
	h.importFile(nightlyCount+monday, "sku,on_hand\nmug,3\nkettle,4\n")
	h.createSKU("newest", 1)
	h.importFile(nightlyCount+tuesday, "sku,on_hand\nmug,3\n")
	h.wantOnHand(map[string]int64{"kettle": 0, "newest": 1})
}

func TestPrefixOfACountMustMatch(t *testing.T) {
	h := newHarness(t)
	query := "/v1/skus/import?" + nightlyCount + h.moment()
	p := h.do("POST", query+"&prefix=Mu", "sku,on_hand\nmug,3\n").wantProblem(http.StatusBadRequest, "invalid-request")
	if p.Errors[0].Parameter != "prefix" {
		t.Errorf("the errors are %+v, want one for the prefix", p.Errors)
	}
	h.wantMugsOnHand("after the rejection", 10)
	h.do("POST", query+"&prefix=new-store:", "sku,on_hand\nnew-store:mug,3\n").wantStatus(http.StatusOK)
}

func TestCountThatEmptiesTheCatalog(t *testing.T) {
	for _, c := range []struct {
		named, omitted, soldOut int
		objects                 bool
	}{{1, 101, 0, true}, {1, 100, 5, false}, {101, 101, 5, false}, {100, 101, 5, true}} {
		h := newHarness(t)
		rows := func(name string, count, units int) (text string) {
			for i := range count {
				text += fmt.Sprintf("s:%s-%d,%d\n", name, i, units)
			}
			return text
		}
		h.importFile("", "sku,on_hand\n"+rows("named", c.named, 5)+rows("omitted", c.omitted, 5)+rows("gone", c.soldOut, 0))
		query, file := "prefix=s:&"+nightlyCount+h.moment(), "sku,on_hand\n"+rows("named", c.named, 7)
		s := h.importFile(query, file)
		if objects := len(s.Reasons) == 1 && s.Reasons[0].Code == api.ObjectionEmptiesCatalog; objects != c.objects {
			t.Errorf("for %+v, the reasons are %+v, want the objection: %t", c, s.Reasons, c.objects)
		}
		if c.objects {
			h.wantOnHand(map[string]int64{"s:named-0": 7, "s:omitted-0": 5})
			h.importFile(strings.Replace(query, api.ObjectionCountCreatesSKU, api.ObjectionEmptiesCatalog, 1), file)
		}
		h.wantOnHand(map[string]int64{"s:named-0": 7, "s:omitted-0": 0})
	}
}

func TestShipmentOfAnOrderEndsShippingUnknown(t *testing.T) {
	h := newHarness(t)
	h.sellUnits("mug", 1, "ann")
	h.createSKU("cap", 5)
	h.sellUnits("cap", 1, "ann")
	count := func() *testResponse {
		return h.do("POST", "/v1/skus/mug/count", `{"counted":0,"counted_at":"`+h.moment()+`"}`, newKey())
	}
	h.do("POST", "/v1/skus/demo/ship", `{"sold_before":"`+h.moment()+`"}`).wantStatus(http.StatusOK)
	count().wantProblem(http.StatusConflict, "shipping-unknown")

	h.do("POST", h.sellUnits("demo", 1, "bob")+"/ship", "").wantStatus(http.StatusOK)
	count().wantStatus(http.StatusOK)
	h.importFile("existing=count&counted_at="+h.moment(), "sku,on_hand\ncap,3\n")
	if mugs, caps := h.stockLevels("mug"), h.stockLevels("cap"); mugs.Available != 0 || caps.Available != 2 || caps.Committed != 1 {
		t.Errorf("the mugs have %+v and the caps %+v, want the committed units on the shelf", mugs, caps)
	}
}

// TestOrderThatLeavesAfterACountIsSubtractedOnce has a source that counts 10 units, and has reserved 3 of them for an order of
// Stockade and 2 for a foreign one.
func TestOrderThatLeavesAfterACountIsSubtractedOnce(t *testing.T) {
	for action, want := range map[string]int64{"ship": 4, "return": 7} {
		h := newHarness(t)
		order := h.sellUnits("mug", 3, "ann")
		countedAt := h.moment()
		h.moment()
		later := h.sellUnits("mug", 1, "bob")
		h.moment()
		h.do("POST", later+"/ship", "").wantStatus(http.StatusOK)
		h.do("POST", order+"/"+action, "").wantStatus(http.StatusOK)
		h.importFile("existing=count&counted_at="+countedAt, "SKU,On hand,Committed\nmug,10,5\n")
		if got := h.stockLevels("mug").Available; got != want {
			t.Errorf("after %s, %d mugs are available, want %d", action, got, want)
		}
	}
}
