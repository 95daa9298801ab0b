package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"stockade/router/problems"
	"stockade/shard/cluster/clusterconfig"
)

func TestNewTokenInheritsNoPastExpiry(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	admin := headers["boss"]
	restored := *h.members.Cluster()
	restored.RecordedTokens = []clusterconfig.RecordedToken{{Name: "till", Role: roleSell, ExpiresAtMS: 9}, {Name: "kiosk", Role: roleSell, ExpiresAtMS: 9}}
	h.members.mu.Lock()
	h.members.cluster = &restored
	h.members.mu.Unlock()
	const till, kiosk = "/v1/cluster/tokens/till", "/v1/cluster/tokens/kiosk"
	fields := `"role":"sell","sha256":"` + strings.Repeat("ab", 32) + `"`
	h.do("PUT", till, `{`+fields+`}`, admin).wantProblem(http.StatusConflict, problems.ClusterChangeRejected)
	h.do("PUT", till, `{`+fields+`,"expires_at":"2100-01-01T00:00:00Z"}`, admin).wantStatus(http.StatusCreated)
	h.do("DELETE", kiosk, "", admin).wantStatus(http.StatusNoContent)
	h.do("PUT", kiosk, `{`+fields+`}`, admin).wantStatus(http.StatusCreated)
}
