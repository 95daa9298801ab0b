package peers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// sizes are the numbers of machines; the others are compared with the first.
var sizes = []int{3, 6, 9}

// demand is a load of TestGrowth.
type demand struct {
	name string
	protocol
	prefix string // of the SKUs that it takes
	units  int    // of a reservation
	buyers int    // connections to each machine: enough to keep it busy, and so few that they are served before their deadline
}

var demands = []demand{{"hot SKU", reserve, "demo", 1, 128}, {"catalog", any1, "c-", 1, 96}, {"three-SKU carts", any3, "c-", 3, 48}}

// layout is a cluster that is measured.
type layout struct {
	build
	nodes   int
	sharded bool // each node leads a shard that sells; else one sells
}

func (l layout) shards() string {
	if l.sharded {
		return "one active shard per machine"
	}
	return "one active shard"
}

// trial is a load on a cluster.
type trial struct {
	layout
	demand string
}

// yield is what came of a trial in each round. All behind refused are parts of the processor time that the machines have.
type yield struct {
	sales         sample // a second
	refused       sample // part of the requests
	used, busiest sample // by all machines on average, and by one
	idle, polling sample // by the same cluster without requests: before any, and right after a rush
	history       sample // to write the history of the sales afterwards
}

// growth has the yields of all trials.
type growth map[trial]*yield

// TestGrowth measures what more machines sell, for docs/performance.md. The books must be right after each load. The figures are
// only valid on an otherwise idle machine with two processors or more.
func TestGrowth(t *testing.T) {
	picture := os.Getenv("GROWTH_PICTURE")
	if picture == "" {
		t.Skip("make growth runs it")
	}
	// The control groups must be removed, also when nobody reads the output any more.
	stopped, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	b, all, began := newBench(t), make(growth), time.Now()
	var layouts []layout
	for _, sharded := range []bool{false, true} {
		for _, nodes := range sizes {
			for _, of := range b.builds {
				layouts = append(layouts, layout{of, nodes, sharded})
			}
		}
	}
	for round := range rounds {
		for i, l := range layouts {
			b.must(stopped.Err())
			fmt.Printf("%v, round %d of %d, cluster %d of %d: %s%d machines, %s\n",
				time.Since(began).Round(time.Second), round+1, rounds, i+1, len(layouts), l.label, l.nodes, l.shards())
			all.measure(b, l)
		}
		slices.Reverse(layouts) // so that none is always the first
	}
	for _, of := range b.builds {
		fmt.Printf("\n%s%d rounds, %v per measurement\n\n%s\n", of.label, rounds, each, all.table(of))
	}
	b.must(os.WriteFile(picture, []byte(all.picture(b.builds[0])), 0o644))
	fmt.Println("wrote the chart to", picture)
}

// measure starts a cluster, and puts each load on it once. The limits hold only during the loads.
func (g growth) measure(b *bench, l layout) {
	var args []string
	if l.sharded {
		args = []string{"--shards", strconv.Itoa(l.nodes), "--in-use", strconv.Itoa(l.nodes)}
	}
	m := &machines{cluster: b.cluster(l.build, l.nodes, args...), promised: make(map[string]promises)}
	defer m.close()
	m.confine()
	m.createCatalogue()
	m.settle()
	m.writeHistory()
	idle := m.rest()
	m.sell(demands[0], time.Second/2) // to warm up
	m.writeHistory()
	polling := m.rest()
	for _, d := range demands {
		var sale tally
		m.writeHistory()
		used, busiest := m.limited(func() { sale = m.sell(d, each) })
		before := m.processor()
		m.writeHistory()
		history := partOfQuota(m.processor()-before, sale.lasted) / float64(l.nodes)
		m.checkBooks(d.prefix)
		fmt.Printf("  %-15s %6.0f reservations/s, median latency %v, %.0f%% of the CPU quota, stock balanced\n",
			d.name, sale.rate(), sale.p50().Round(time.Millisecond), 100*used)
		y := g[trial{l, d.name}]
		if y == nil {
			y = new(yield)
			g[trial{l, d.name}] = y
		}
		y.sales, y.refused = append(y.sales, sale.rate()), append(y.refused, 1-float64(sale.made)/float64(len(sale.took)))
		y.used, y.busiest = append(y.used, used), append(y.busiest, busiest)
		y.idle, y.polling, y.history = append(y.idle, idle), append(y.polling, polling), append(y.history, history)
	}
}

// table shows the yields of a build in Markdown. A ratio is of two figures of the same round.
func (g growth) table(of build) string {
	var text strings.Builder
	fmt.Fprintf(&text, "| workload | shards | machines | reservations/s | speedup over %d machines | adjusted speedup |", sizes[0])
	text.WriteString(" failed | CPU: mean; busiest | idle CPU: before; after load | history CPU |\n")
	text.WriteString("|---|---|---|---|---|---|---|---|---|---|\n")
	for _, d := range demands {
		for _, sharded := range []bool{false, true} {
			few := g[trial{layout{of, sizes[0], sharded}, d.name}]
			for _, nodes := range sizes {
				l := layout{of, nodes, sharded}
				y := g[trial{l, d.name}]
				var gross, net sample
				for i := range y.sales {
					gross = append(gross, y.sales[i]/few.sales[i])
					net = append(net, gross[i]*(1-few.idle[i])/(1-y.idle[i]))
				}
				ratios := fmt.Sprintf("%s | %s", gross, figure(net.median()))
				if y == few {
					ratios = "|"
				}
				fmt.Fprintf(&text, "| %s | %s | %d | %s | %s | %.0f%% | %.0f%%; %.0f%% | %.0f%%; %.0f%% | %.0f%% |\n",
					d.name, l.shards(), nodes, y.sales, ratios, 100*y.refused.median(), 100*y.used.median(), 100*y.busiest.median(),
					100*y.idle.median(), 100*y.polling.median(), 100*y.history.median())
			}
		}
	}
	return text.String()
}

// machines is a cluster with each node in a control group.
type machines struct {
	*cluster
	groups   []cgroup
	promised map[string]promises // by the prefix of the SKUs
}

// promises are units: that buyers were told they have, and of which they were told that it is not known.
type promises struct{ sure, unknown int }

func (m *machines) confine() {
	for i, p := range m.processes {
		g, err := newCgroup(nodeName(i))
		m.must(err)
		m.groups = append(m.groups, g)
		m.must(g.add(p.cmd.Process.Pid))
	}
}

func (m *machines) close() {
	for _, p := range m.processes {
		_ = p.cmd.Process.Kill() // it may have ended; an orderly stop takes seconds, and the data goes anyway
	}
	m.Close()
	for _, g := range m.groups {
		if err := g.remove(); err != nil {
			m.Error(err)
		}
	}
}

// limited holds the machines to their quota during f, and returns the part of it that they used: on average, and the most.
func (m *machines) limited(f func()) (mean, most float64) {
	before := make([]time.Duration, len(m.groups))
	for i, g := range m.groups {
		m.must(g.limit(true))
		before[i] = m.cpuTime(m.processes[i])
	}
	began := time.Now()
	f()
	for i, g := range m.groups {
		part := partOfQuota(m.cpuTime(m.processes[i])-before[i], time.Since(began))
		mean, most = mean+part/float64(len(m.groups)), max(most, part)
		m.must(g.limit(false))
	}
	return mean, most
}

func partOfQuota(used, within time.Duration) float64 {
	return used.Seconds() / (within.Seconds() * quota.Seconds() / period.Seconds())
}

// sell puts a load on all nodes, and notes it for the books.
func (m *machines) sell(d demand, long time.Duration) tally {
	sale, err := d.load(d.buyers, long, m.StockadeAddrs...)
	m.must(err)
	p := m.promised[d.prefix]
	m.promised[d.prefix] = promises{p.sure + sale.made*d.units, p.unknown + sale.unknown*d.units}
	return sale
}

// rest is the part of their quota that the machines use in a second without requests.
func (m *machines) rest() float64 {
	used, _ := m.limited(func() { <-time.After(time.Second) })
	return used
}

// writeHistory has all nodes write what they have counted, as they do for whoever asks for it. By themselves they do so ten to
// sixty seconds after the last time, which would hit one short load and not the next.
func (m *machines) writeHistory() {
	m.must(m.await(m.Context(), func(ctx context.Context) error {
		began := time.Now()
		err := m.getAdmin(ctx, "/v1/skus/gone/history", new(struct{}))
		if err == nil && time.Since(began) > time.Second/2 { // nodes answer after a second, done or not
			err = errors.New("the history is still being written")
		}
		return err
	}))
}

// checkBooks compares the units of some SKUs that are not for sale with what buyers were told, and audits some of these SKUs.
func (m *machines) checkBooks(prefix string) {
	m.must(m.await(m.Context(), func(ctx context.Context) error { // units may still be on their way between shards
		held := 0
		for path := "/v1/skus?with=available&limit=1000&prefix=" + prefix; ; {
			var page struct {
				Data []struct {
					SKU       string
					OnHand    int `json:"on_hand"`
					Available int
				}
				Next string `json:"next_cursor"`
			}
			if err := m.getAdmin(ctx, path, &page); err != nil || len(page.Data) == 0 {
				return errors.Join(err, errAnswer)
			}
			for _, sku := range page.Data {
				held += sku.OnHand - sku.Available
			}
			var audit struct{ Balanced bool }
			if err := m.getAdmin(ctx, "/v1/skus/"+page.Data[0].SKU+"/audit", &audit); err != nil || !audit.Balanced {
				return errors.Join(err, fmt.Errorf("the audit of %s does not balance", page.Data[0].SKU))
			}
			if page.Next == "" {
				break
			}
			path, _, _ = strings.Cut(path, "&cursor=")
			path += "&cursor=" + page.Next
		}
		if p := m.promised[prefix]; held < p.sure || held > p.sure+p.unknown {
			return fmt.Errorf("the books are wrong: %d units of %s… are held, %d were promised, and of %d it is unknown", held, prefix, p.sure, p.unknown)
		}
		return nil
	}))
}
