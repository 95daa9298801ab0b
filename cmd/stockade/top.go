package main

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
	"stockade/cmd/stockade/settings"
	"stockade/router/api"
)

const (
	topWidth   = 78   // columns, which every terminal has
	topChart   = 40   // seconds in a chart
	topSKUs    = 8    // SKUs in the list
	topMessage = 4096 // KiB at most that the stream sends at once
)

func newTopCommand() *cobra.Command {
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
	return withSettings(cmd, settings.ForCommands, func(cmd *cobra.Command, s settings.Values) error {
		client, err := admin.ClientOf(s)
		if err != nil {
			return err
		}
		out := cmd.OutOrStdout()
		t := &top{out: out, terminal: isTerminal(out)}
		return t.run(cmd.Context(), client, *sku)
	})
}

// top shows what the console's stream sends.
type top struct {
	out      io.Writer
	terminal bool
	seconds  []api.Second // the oldest first
}

// run shows moments until ctx ends, or one if this is no terminal.
func (t *top) run(ctx context.Context, client *admin.Client, sku string) error {
	answer, err := client.Stream(ctx, admin.Request{Method: http.MethodGet, Path: "/console/stream", Query: map[string]string{"sku": sku}})
	if err != nil {
		return err
	}
	defer func() { _ = answer.Close() }()
	if t.terminal {
		fmt.Fprint(t.out, "\x1b[?1049h\x1b[?25lLoading …") // another screen, no cursor
		defer fmt.Fprint(t.out, "\x1b[?25h\x1b[?1049l")    // and back
	}
	events := bufio.NewScanner(answer)
	events.Buffer(nil, topMessage<<10)
	for events.Scan() {
		text, ok := bytes.CutPrefix(events.Bytes(), []byte("data: "))
		if !ok {
			continue
		}
		var m api.Moment
		if err := decode(text, &m); err != nil {
			return err
		}
		t.show(&m)
		if !t.terminal {
			return nil
		}
	}
	if ctx.Err() != nil {
		return nil // Ctrl-C
	}
	return errors.Join(errors.New("the node closed the stream, probably because it is shutting down"), events.Err())
}

// take adds the seconds of a moment to those that are known.
func (t *top) take(m *api.Moment) {
	if len(m.Seconds) > 0 {
		for len(t.seconds) > 0 && t.seconds[len(t.seconds)-1].At >= m.Seconds[0].At {
			t.seconds = t.seconds[:len(t.seconds)-1]
		}
	}
	t.seconds = append(t.seconds, m.Seconds...)
	t.seconds = t.seconds[max(0, len(t.seconds)-topChart):]
}

// show prints a moment, on a terminal over the one before.
func (t *top) show(m *api.Moment) {
	t.take(m)
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+t.code("K")+"\n", args...) }
	line("%s%s %s", t.bold(m.Health.What), since(m.Health.Since), m.Health.Do)
	if m.Health.Command != "" && !m.Demo {
		line("%s", strings.TrimSpace(helps(m.Health.Command, m.Health.Nodes, m.Health.Runbook)))
	}
	line("")
	if m.SKU == nil {
		line("%s", nothing(m))
		line("")
	} else {
		t.stock(line, m)
	}
	t.requests(line)
	t.audit(line, m.Busy)
	line("")
	for _, s := range m.Busy[:min(len(m.Busy), topSKUs)] {
		if m.SKU != nil && s.SKU == m.SKU.SKU {
			continue // it has the lines above
		}
		line("%-30.30s %11s available %9.1f units/s requested", s.SKU, grouped(s.Available), s.Rate)
	}
	fmt.Fprint(t.out, t.code("H")+b.String()+t.code("J"))
}

// nothing says why there is no SKU to show.
func nothing(m *api.Moment) string {
	switch {
	case m.Uncounted != "":
		return "Sales figures are unavailable: " + m.Uncounted + "."
	case m.Name != "":
		return "SKU " + m.Name + " does not exist."
	}
	return "No sales at the moment."
}

// audit adds up what is wrong with the SKUs that sell.
func (t *top) audit(line func(string, ...any), busy []api.BusySKU) {
	over, stranded := "–", "–" // nothing is counted
	if len(busy) > 0 {
		var sum api.BusySKU
		for _, s := range busy {
			sum.Oversold, sum.Stranded = sum.Oversold+s.Oversold, sum.Stranded+s.Stranded
		}
		over, stranded = grouped(sum.Oversold), grouped(sum.Stranded)
	}
	line("Reconciliation      oversold %s   stranded %s", t.bold(over), t.bold(stranded))
}

// stock shows the SKU that is watched: sold, held and left have the colors of the console.
func (t *top) stock(line func(string, ...any), m *api.Moment) {
	s := m.SKU
	line("%s  %s", t.bold(s.SKU), m.State)
	parts := []struct {
		units       int64
		color, fill string
	}{{s.Committed, "32m", "█"}, {s.Reserved, "33m", "▓"}, {s.Available + s.InTransit, "34m", "░"}}
	bar, at, sum := "", 0, int64(0)
	for _, p := range parts {
		sum += p.units
		end := 0
		if s.OnHand > 0 {
			end = int(sum * topWidth / s.OnHand)
		}
		bar += t.code(p.color) + strings.Repeat(p.fill, end-at) + t.code("0m")
		at = end
	}
	line("%s", bar)
	line("%s available of %s on hand   %s reserved   %s committed", t.bold(grouped(s.Available)), grouped(s.OnHand), grouped(s.Reserved), grouped(s.Committed))
	line("")
}

// requests shows how much is asked for, and how fast it is answered.
func (t *top) requests(line func(string, ...any)) {
	var asked, took []float64
	for i := range t.seconds {
		s := &t.seconds[i]
		asked, took = append(asked, float64(s.Reserved+s.SoldOut+s.Refused+s.Failed)), append(took, s.P99)
	}
	if len(asked) == 0 {
		return
	}
	last := len(asked) - 1
	if slices.Max(asked) == 0 {
		line("Requests, all SKUs  none on the nodes (standalone routers are not included)")
		return
	}
	line("Requests, all SKUs  %s %s/s", chart(asked), t.bold(grouped(int64(asked[last]))))
	within := "–" // nothing was asked
	if took[last] > 0 {
		exact := 100 * time.Microsecond
		if took[last] >= 1000 {
			exact = 100 * time.Millisecond
		}
		within = time.Duration(took[last] * float64(time.Millisecond)).Round(exact).String()
	}
	line("p99 latency         %s %s", chart(took), t.bold(within))
}

func (t *top) bold(s string) string { return t.code("1m") + s + t.code("0m") }

// code is a control sequence for a terminal; "" if there is none.
func (t *top) code(sequence string) string {
	if !t.terminal {
		return ""
	}
	return "\x1b[" + sequence
}

// chart draws values as high as they are, the last topChart of them.
func chart(values []float64) string {
	const blocks = "▁▂▃▄▅▆▇█"
	highest := 0.0
	for _, v := range values {
		highest = max(highest, v)
	}
	steps := []rune(blocks)
	text := strings.Repeat(" ", max(0, topChart-len(values)))
	for _, v := range values {
		if v == 0 {
			text += " "
			continue
		}
		text += string(steps[int(v/highest*float64(len(steps)-1))])
	}
	return text
}

// grouped writes a number with commas.
func grouped(n int64) string {
	text := fmt.Sprint(n)
	for at := len(text) - 3; at > 0 && text[at-1] != '-'; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
