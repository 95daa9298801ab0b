package diagnosecmd

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode/utf8"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
)

// TestTop checks the single update that "stockade top" prints when the output is not a terminal.
func TestTop(t *testing.T) {
	m := api.Moment{
		SKU: &api.SKU{SKU: "shoes", Sums: api.Sums{OnHand: 4000, Available: 1000, Reserved: 1000, Committed: 2000}}, State: "Sold out in about 40 s",
		Seconds: []api.Second{{At: 1, Reserved: 10, P99: 1}, {At: 2, Reserved: 30, SoldOut: 50, P99: 4.5}},
		Busy:    []api.BusySKU{{SKU: "shoes"}, {SKU: "socks", Rate: 3, Sums: api.Sums{Available: 1234567}, Stranded: 2}},
		Health:  api.Trouble{What: "3 nodes and 4 shards work."},
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/console/stream" || r.URL.Query().Get("sku") != "shoes" {
			http.NotFound(w, r)
			return
		}
		text, _ := json.Marshal(&m)
		fmt.Fprintf(w, "data: %s\n\n", text)
	}))
	defer node.Close()
	var out strings.Builder
	if err := (&topView{out: &out}).run(t.Context(), admin.New(node.URL, node.Client()), "shoes"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"3 nodes and 4 shards work.", "shoes  Sold out in about 40 s", "1,000 available of 4,000 on hand   1,000 reserved   2,000 committed", "▁█ 80", "4.5ms",
		strings.Repeat("█", 39) + strings.Repeat("▓", 19) + strings.Repeat("░", 20), "stranded 2", "1,234,567 available",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
	m.SKU, m.Busy, m.Seconds, m.Uncounted = nil, nil, nil, "shard 1 has no leader"
	out.Reset()
	(&topView{out: &out, recentStats: []api.Second{{At: 1}}}).show(&m)
	for _, want := range []string{"figures are unavailable: shard 1 has no leader.", "oversold –   stranded –", "standalone routers"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
	if strings.Contains(out.String(), "\x1b") {
		t.Errorf("the output %q contains escape sequences, want none without a terminal", out.String())
	}
	if err := (&topView{out: &out}).run(t.Context(), admin.New(node.URL, node.Client()), "other"); err == nil {
		t.Error("run succeeded although the stream returned 404, want an error")
	}
}

func TestTopStockBar(t *testing.T) {
	draw := func(sku *api.SKU) (lines []string) {
		addLine := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
		new(topView).drawStock(addLine, &api.Moment{SKU: sku})
		return lines
	}
	short := draw(&api.SKU{Sums: api.Sums{OnHand: 1, Committed: 3, Short: 2}})
	if width := utf8.RuneCountInString(short[1]); width != topWidth {
		t.Errorf("the bar of a SKU with a shortfall has %d columns, want %d", width, topWidth)
	}
	untracked := strings.Join(draw(&api.SKU{Sums: api.Sums{Available: 1e9}, Tracked: new(false)}), "\n")
	if !strings.Contains(untracked, "Not tracked") || strings.Contains(untracked, "available") {
		t.Errorf("an untracked SKU is shown as %q, want no available units", untracked)
	}
}
