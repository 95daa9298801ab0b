package cli

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"stockade/cmd/stockade/server"
	"stockade/internal/testutil/alertrules"
	"stockade/internal/testutil/await"
	"stockade/tests/harness/apitest"
)

var (
	seriesSelector = regexp.MustCompile(`\b(stockade_\w+)(?:\{([^}]*)\})?`)
	labelMatcher   = regexp.MustCompile(`(\w+)(=~|!=|=)"([^"]*)"`)
)

// checkAlerts checks that every selector in the alert rules matches a series of an idle cluster. A counter must
// exist before its first increment, because increase() and rate() would otherwise miss that increment.
func checkAlerts(t *testing.T, nodes []*server.Service) {
	t.Helper()
	for _, r := range alertrules.Load(t) {
		for _, s := range seriesSelector.FindAllStringSubmatch(r.Expr, -1) {
			if strings.HasPrefix(s[1], "stockade_sink_") {
				continue // "stockade events" exports these. TestMetricsPage covers them.
			}
			if s[1] == "stockade_token_expiry_timestamp_seconds" {
				continue // This gauge has series only for tokens that expire, and the cluster has no tokens.
			}
			await.Eventually(t, r.Alert+r.Record+" finds "+s[0], func() error {
				for _, p := range nodes {
					page := apitest.MustCall(t, http.StatusOK, http.MethodGet, p.Addresses.Ops, "/metrics", "", nil)
					for line := range strings.Lines(string(page.Body)) {
						if matchesSeries(s[1], s[2], line) {
							return nil
						}
					}
				}
				return fmt.Errorf("no node has such a series")
			})
		}
	}
}

// matchesSeries reports whether a line of /metrics is a series with the given name that satisfies the label
// matchers.
func matchesSeries(name, matchers, line string) bool {
	labels, ok := strings.CutPrefix(line, name)
	if !ok || labels[0] != '{' && labels[0] != ' ' {
		return false
	}
	for _, m := range labelMatcher.FindAllStringSubmatch(matchers, -1) {
		value := ""
		if found := regexp.MustCompile(`[{,]` + m[1] + `="([^"]*)"`).FindStringSubmatch(labels); found != nil {
			value = found[1]
		}
		switch m[2] {
		case "=":
			ok = value == m[3]
		case "!=":
			ok = value != m[3]
		case "=~":
			ok = regexp.MustCompile("^(?:" + m[3] + ")$").MatchString(value)
		}
		if !ok {
			return false
		}
	}
	return true
}
