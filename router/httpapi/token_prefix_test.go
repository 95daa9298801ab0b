package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
)

func TestTokenUpdateKeepsPrefix(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	admin := headers["boss"]
	const till = "/v1/cluster/tokens/till"
	h.do("PUT", till, `{"role":"sell","sku_prefix":"a:","sha256":"`+strings.Repeat("ab", 32)+`"}`, admin).wantStatus(http.StatusCreated)
	h.do("PUT", till, `{"role":"sell","sku_prefix":"b:"}`, admin).wantStatus(http.StatusOK)

	const withoutPrefix = `{"role":"sell","requests_per_second":9}`
	h.do("PUT", till, withoutPrefix, admin).wantProblem(http.StatusConflict, api.ObjectionAllSKUs)
	if got := prefixOfToken(h.members.Cluster(), "till"); got != "b:" {
		t.Errorf("the prefix is %q after a rejected update, want b:", got)
	}
	h.do("PUT", till+"?allow=all-skus", withoutPrefix, admin).wantStatus(http.StatusOK)
	h.do("PUT", till, withoutPrefix, admin).wantStatus(http.StatusOK)
}

func TestRetryOfTokenWithInheritedPrefix(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	restored := *h.members.Cluster()
	restored.RecordedTokens = []clusterconfig.RecordedToken{{Name: "till", Role: roleSell, SKUPrefix: "a:"}}
	h.members.mu.Lock()
	h.members.cluster = &restored
	h.members.mu.Unlock()
	for _, status := range []int{http.StatusCreated, http.StatusOK} {
		h.do("PUT", "/v1/cluster/tokens/till", `{"role":"sell","sha256":"`+strings.Repeat("ab", 32)+`"}`, headers["boss"]).wantStatus(status)
	}
}
