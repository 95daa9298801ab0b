package diagnosecmd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/internal/keepalive"
	"stockade/internal/wording"
	"stockade/router/api"
)

const (
	topWidth        = 78   // The width in columns, which fits every terminal.
	topChartSeconds = 40   // The time span of a chart.
	topMaxSKUs      = 8    // The maximum length of the list of busy SKUs.
	topMaxEventKiB  = 4096 // The maximum size of one event of the console stream.
)

// NewTopCommand returns the "stockade top" command.
func NewTopCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "top",
		Short:   "Show live sales in the terminal",
		GroupID: "use",
		Long: `Show live sales in the terminal, with the same data as the console's Sale page. The
display refreshes every second until you press Ctrl-C. If the output is not a
terminal, the command prints the display once and exits.`,
		Example: `  stockade top
  stockade top --ops-url http://10.0.0.1:8401`,
	}
	sku := cmd.Flags().String("sku", "", "`SKU` to watch (default: the busiest SKU)")
	return cli.WithSettings(cmd, settings.ForClientCommands, func(cmd *cobra.Command, s settings.Values) error {
		client, err := admin.NewFromSettings(s)
		if err != nil {
			return err
		}
		out := cmd.OutOrStdout()
		t := &topView{out: cli.Unprotected(out), isTerminal: cli.IsTerminal(out)}
		return t.run(cmd.Context(), client, *sku)
	})
}

// topView draws the display of "stockade top" from the console's event stream.
type topView struct {
	out         io.Writer
	isTerminal  bool
	recentStats []api.Second // Recent per-second statistics, oldest first.
}

// run draws each update from the console stream until ctx is canceled. If the output is not a terminal, it returns
// after the first update.
func (t *topView) run(ctx context.Context, client *admin.Client, sku string) error {
	request := admin.Request{Method: http.MethodGet, Path: "/console/stream", Query: map[string]string{"sku": sku}}
	response, err := client.StreamUntilSilent(ctx, request, keepalive.Timeout) // The node sends an update every second.
	if err != nil {
		return err
	}
	defer func() { _ = response.Close() }()
	if t.isTerminal {
		fmt.Fprint(t.out, "\x1b[?1049h\x1b[?25lLoading …") // Switch to the alternate screen and hide the cursor.
		defer fmt.Fprint(t.out, "\x1b[?25h\x1b[?1049l")    // Restore both.
	}
	events := bufio.NewScanner(response)
	events.Buffer(nil, topMaxEventKiB<<10)
	for events.Scan() {
		text, ok := bytes.CutPrefix(events.Bytes(), []byte("data: "))
		if !ok {
			continue
		}
		var m api.Moment
		if err := cli.DecodeResponse(text, &m); err != nil {
			return err
		}
		t.show(&m)
		if !t.isTerminal {
			return nil
		}
	}
	if ctx.Err() != nil {
		return nil // The user pressed Ctrl-C.
	}
	if err := events.Err(); err != nil {
		return fmt.Errorf("the stream from the node failed: %w", err)
	}
	return errors.New("the node closed the stream, probably because it is shutting down")
}

// mergeRecentStats appends the per-second statistics of an update, replacing those that it overlaps. It keeps the last
// topChartSeconds seconds.
func (t *topView) mergeRecentStats(m *api.Moment) {
	if len(m.Seconds) > 0 {
		for len(t.recentStats) > 0 && t.recentStats[len(t.recentStats)-1].At >= m.Seconds[0].At {
			t.recentStats = t.recentStats[:len(t.recentStats)-1]
		}
	}
	t.recentStats = append(t.recentStats, m.Seconds...)
	t.recentStats = t.recentStats[max(0, len(t.recentStats)-topChartSeconds):]
}

// show draws one update. On a terminal, it overwrites the previous one.
func (t *topView) show(m *api.Moment) {
	t.mergeRecentStats(m)
	var b strings.Builder
	line := func(format string, args ...any) {
		for i, arg := range args {
			if text, isPlainText := arg.(string); isPlainText && t.isTerminal {
				args[i] = cli.EscapeControls(text)
			}
		}
		fmt.Fprintf(&b, format+t.escapeSequence("K")+"\n", args...)
	}
	line("%s%s %s", t.bold(cli.WithLocalTimes(m.Health.What)), cli.FormatSinceSentence(m.Health.Since), cli.WithLocalTimes(m.Health.Do))
	if m.Health.Command != "" && !m.Demo {
		line("%s", strings.TrimSpace(cli.FormatRemedy(m.Health.Command, m.Health.Nodes, m.Health.Runbook)))
	}
	line("")
	if m.SKU == nil {
		line("%s", noSKUMessage(m))
		line("")
	} else {
		t.drawStock(line, m)
	}
	t.drawRateAndLatencyCharts(line)
	t.drawOversoldAndStranded(line, m.Busy)
	line("")
	for _, s := range m.Busy[:min(len(m.Busy), topMaxSKUs)] {
		if m.SKU != nil && s.SKU == m.SKU.SKU {
			continue // drawStock has already shown this SKU.
		}
		stock := wording.Thousands(s.Available) + " available"
		if !api.IsTracked(s.Tracked) {
			stock = cli.NotTracked
		}
		line("%-30.30s %21s %9.1f units/s requested", s.SKU, stock, s.Rate)
	}
	fmt.Fprint(t.out, t.escapeSequence("H")+b.String()+t.escapeSequence("J"))
}

// noSKUMessage explains why an update contains no SKU to show.
func noSKUMessage(m *api.Moment) string {
	switch {
	case m.Uncounted != "":
		return "Sales figures are unavailable: " + m.Uncounted + "."
	case m.Name != "":
		return "SKU " + m.Name + " does not exist."
	}
	return "No sales at the moment."
}

// drawOversoldAndStranded draws the total numbers of oversold and stranded units of the busy SKUs.
func (t *topView) drawOversoldAndStranded(line func(string, ...any), busy []api.BusySKU) {
	oversold, stranded := "–", "–" // There are no figures without busy SKUs.
	if len(busy) > 0 {
		var sum api.BusySKU
		for _, s := range busy {
			sum.Oversold += s.Oversold
			sum.Stranded += s.Stranded
		}
		oversold, stranded = wording.Thousands(sum.Oversold), wording.Thousands(sum.Stranded)
	}
	line("Reconciliation      oversold %s   stranded %s", t.bold(oversold), t.bold(stranded))
}

// drawStock draws the stock of the watched SKU as a bar. Committed, reserved and available units have the same
// colors as in the console.
func (t *topView) drawStock(line func(string, ...any), m *api.Moment) {
	s := m.SKU
	line("%s  %s", t.bold(s.SKU), m.State)
	if !api.IsTracked(s.Tracked) {
		line("")
		line("%s   %s reserved   %s committed", t.bold("Not tracked"), wording.Thousands(s.Reserved), wording.Thousands(s.Committed))
		line("")
		return
	}
	parts := []struct {
		units       int64
		color, fill string
	}{{s.Committed, "32m", "█"}, {s.Reserved, "33m", "▓"}, {s.Available + s.InTransit, "34m", "░"}}
	var bar strings.Builder
	var at int    // The column at which the next part starts.
	var sum int64 // The units of the parts so far.
	for _, p := range parts {
		sum += p.units
		end := 0
		if s.OnHand > 0 { // With a shortfall or backorders, the parts exceed the stock on hand.
			end = int(min(sum, s.OnHand) * topWidth / s.OnHand)
		}
		bar.WriteString(t.escapeSequence(p.color) + strings.Repeat(p.fill, end-at) + t.escapeSequence("0m"))
		at = end
	}
	line("%s", styledText(bar.String()))
	line("%s available of %s on hand   %s reserved   %s committed",
		t.bold(wording.Thousands(s.Available)), wording.Thousands(s.OnHand),
		wording.Thousands(s.Reserved), wording.Thousands(s.Committed))
	line("")
}

// drawRateAndLatencyCharts draws charts of the request rate and the p99 latency.
func (t *topView) drawRateAndLatencyCharts(line func(string, ...any)) {
	var rates, latencies []float64
	for i := range t.recentStats {
		s := &t.recentStats[i]
		rates = append(rates, float64(s.Reserved+s.SoldOut+s.Refused+s.Failed))
		latencies = append(latencies, s.P99)
	}
	if len(rates) == 0 {
		return
	}
	last := len(rates) - 1
	if slices.Max(rates) == 0 {
		line("Requests, all SKUs  none on the nodes (standalone routers are not included)")
		return
	}
	line("Requests, all SKUs  %s %s/s", formatSparkline(rates), t.bold(wording.Thousands(int64(rates[last]))))
	latency := "–" // The last second may have had no requests.
	if latencies[last] > 0 {
		precision := 100 * time.Microsecond
		if latencies[last] >= 1000 {
			precision = 100 * time.Millisecond
		}
		latency = time.Duration(latencies[last] * float64(time.Millisecond)).Round(precision).String()
	}
	line("p99 latency         %s %s", formatSparkline(latencies), t.bold(latency))
}

// styledText is text with control sequences that are meant for the terminal.
type styledText string

func (t *topView) bold(s string) styledText {
	if t.isTerminal {
		s = cli.EscapeControls(s)
	}
	return styledText(t.escapeSequence("1m") + s + t.escapeSequence("0m"))
}

// escapeSequence returns an ANSI control sequence, or "" if the output is not a terminal.
func (t *topView) escapeSequence(sequence string) string {
	if !t.isTerminal {
		return ""
	}
	return "\x1b[" + sequence
}

// formatSparkline draws values as block characters, scaled to the largest value and right-aligned in
// topChartSeconds columns.
func formatSparkline(values []float64) string {
	const blocks = "▁▂▃▄▅▆▇█"
	highest := 0.0
	for _, v := range values {
		highest = max(highest, v)
	}
	steps := []rune(blocks)
	var text strings.Builder
	text.WriteString(strings.Repeat(" ", max(0, topChartSeconds-len(values))))
	for _, v := range values {
		if v == 0 {
			text.WriteString(" ")
			continue
		}
		text.WriteString(string(steps[int(v/highest*float64(len(steps)-1))]))
	}
	return text.String()
}
