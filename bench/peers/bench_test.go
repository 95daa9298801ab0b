package peers

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// redis starts Redis or Valkey for as long as f measures it.
func (b *bench) redis(which server, f func(addr string)) {
	b.Helper()
	s := servers(b, which)
	defer s.Close()
	p, err := openLua(b.Context(), s)
	b.must(err)
	b.must(p.Stock(b.Context(), 1_000_000_000))
	f(s.RedisAddr)
}

// cluster is nodes of Stockade, each a process.
type cluster struct {
	*bench
	*Servers
	addr  string   // of the selling port of the first node
	addrs []string // of those of all
	ops   []string // URLs
}

// stockade starts three nodes with default settings except for args while f measures them.
func (b *bench) stockade(f func(*cluster), args ...string) {
	b.Helper()
	c := b.cluster(b.builds[0], 3, args...)
	defer c.Close()
	c.settle()
	f(c)
}

// cluster starts nodes, and waits until they are ready.
func (b *bench) cluster(of build, nodes int, args ...string) *cluster {
	b.Helper()
	c := &cluster{bench: b, Servers: servers(b, 0)}
	ports, err := freePorts(3 * nodes)
	b.must(err)
	var members, ready []string
	for i := range ports {
		ports[i] = "127.0.0.1:" + ports[i]
	}
	for i := range nodes {
		members = append(members, nodeName(i)+"="+ports[i])
	}
	c.addr, c.addrs = ports[nodes], ports[nodes:2*nodes]
	for i, ops := range ports[2*nodes:] {
		name := nodeName(i)
		b.must(c.start(name, exec.Command(of.program, append([]string{"node", "--id", name, "--data-dir", filepath.Join(c.dir, "data-"+name),
			"--initial-cluster", strings.Join(members, ","), "--http", c.addrs[i], "--ops", ops, "--stop-timeout", "1s"}, args...)...)))
		c.ops = append(c.ops, "http://"+ops)
		ready = append(ready, c.ops[i]+"/readyz")
	}
	b.must(c.await(b.Context(), healthy(ready...)))
	c.create("demo", 1_000_000_000)
	c.create("gone", 1)
	return c
}

func nodeName(i int) string { return string(rune('a' + i)) }

// settle waits until the shards are led where they stay: after the first elections most are handed over once. Of three nodes the
// last leads the first shard then.
func (c *cluster) settle() {
	c.Helper()
	c.must(c.await(c.Context(), func(ctx context.Context) error {
		var open struct{ Operations []struct{ Kind, Node string } }
		err := c.get(ctx, "/v1/cluster/operations", &open)
		if err == nil && len(open.Operations) > 0 {
			err = fmt.Errorf("the cluster is not done with %v", open.Operations)
		}
		return err
	}))
}

// get reads a document from the ops port of the first node.
func (c *cluster) get(ctx context.Context, path string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.ops[0]+path, http.NoBody)
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, res.Status)
	}
	return json.NewDecoder(res.Body).Decode(into)
}

func (c *cluster) create(sku string, units int) {
	c.Helper()
	req, err := http.NewRequestWithContext(c.Context(), http.MethodPut, c.ops[0]+"/v1/skus/"+sku, strings.NewReader(fmt.Sprintf(`{"on_hand":%d}`, units)))
	c.must(err)
	req.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(req)
	c.must(err)
	if res.Body.Close(); res.StatusCode != http.StatusCreated {
		c.Fatal(res.Status)
	}
}

// metric sums a metric over all shards and nodes.
func (c *cluster) metric(name string) (sum float64) {
	c.Helper()
	for _, url := range c.ops {
		res, err := http.Get(url + "/metrics")
		c.must(err)
		for lines := bufio.NewScanner(res.Body); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), name+"{") {
				v, err := strconv.ParseFloat(lines.Text()[strings.LastIndexByte(lines.Text(), ' ')+1:], 64)
				c.must(err)
				sum += v
			}
		}
		res.Body.Close()
	}
	return sum
}

// processor is the nodes' processor time.
func (c *cluster) processor() (sum time.Duration) {
	c.Helper()
	for node := range c.processes {
		sum += c.processorOf(node)
	}
	return sum
}

func (c *cluster) processorOf(node int) time.Duration {
	c.Helper()
	var t unix.Timespec
	c.must(unix.ClockGettime(int32(^c.processes[node].cmd.Process.Pid<<3|2), &t)) // clock_getcpuclockid(3)
	return time.Duration(t.Nano())
}

// warmUp sends requests for a second without measuring.
func (c *cluster) warmUp(p protocol) {
	c.Helper()
	_, err := p.load(64, time.Second, c.addr)
	c.must(err)
}

// atRest is the processor time of the idle nodes, in milliseconds per second.
func (c *cluster) atRest() float64 {
	<-time.After(time.Second) // let the start complete
	before := c.processor()
	<-time.After(each)
	return (c.processor() - before).Seconds() * 1000 / each.Seconds()
}

// median of what f takes.
func (b *bench) median(n int, f func() error) time.Duration {
	b.Helper()
	took := make([]time.Duration, n)
	for i := range took {
		began := time.Now()
		b.must(f())
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[n/2]
}

// sync is the time to append 4 KiB to a file and sync it.
func (b *bench) sync() time.Duration {
	file, err := os.Create(filepath.Join(b.programs, "sync"))
	b.must(err)
	defer file.Close()
	return b.median(500, func() error {
		if _, err := file.Write(make([]byte, 4096)); err != nil {
			return err
		}
		return file.Sync()
	})
}

// roundTrip is the time to send 64 bytes over loopback and back.
func (b *bench) roundTrip() time.Duration {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	b.must(err)
	defer l.Close()
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = io.Copy(c, c) // until the other end closes
			c.Close()
		}
	}()
	c, err := net.Dial("tcp", l.Addr().String())
	b.must(err)
	defer c.Close()
	text := make([]byte, 64)
	return b.median(2000, func() error {
		if _, err := c.Write(text); err != nil {
			return err
		}
		_, err := io.ReadFull(c, text)
		return err
	})
}
