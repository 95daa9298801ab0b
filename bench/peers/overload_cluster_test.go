package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/router/api"
)

const (
	// overloadQuota leaves most of a machine with two cores to the load generator.
	overloadQuota = cpuPeriod * 15 / 100

	probeInterval = 2 * time.Second
	probeTimeout  = 10 * time.Second

	noVictim = -1
)

// dropCluster has three nodes with TLS, tokens, default settings and equal CPU limits. A standalone router has the same
// limit, and HAProxy has none.
type dropCluster struct {
	limitedCluster
	program     string   // The binary of the servers, the commands and the crowd with its Go clients.
	victim      int      // The index of the node that is killed during the peak, or noVictim.
	target      string   // The address of HAProxy or the router, if there is one.
	credentials []string // The flags with which commands authenticate.
}

func (c *dropCluster) start(ctx context.Context, binary build, setup dropSetup) {
	certs := c.benchmark.certs
	c.Servers.certs = certs
	c.program = binary.program
	c.withGossip = true
	if setup == behindRouter {
		c.routers = 1
	}
	c.must(c.startNodes(ctx, c.program, 3))

	// Later commands get only the CA certificate, because the nodes would accept a client certificate instead of a token.
	token, err := c.command(ctx, "token", "create", "bench", "--role", "admin", "--certs", certs.nodeDir(0))
	c.must(err)
	authorityDir := c.TempDir()
	c.must(os.Symlink(certs.file(0, "ca.crt"), filepath.Join(authorityDir, "ca.crt")))
	c.credentials = []string{"--certs", authorityDir, "--token", strings.TrimSpace(string(token))}

	c.awaitStableLeaders()
	nodes := &system{Servers: c.Servers}
	c.must(c.await(ctx, nodes.findLeader))
	c.victim = chooseVictim(setup, nodes.leader)

	// The leaders must be stable first, because nodes that are short of CPU time postpone their balancing.
	c.createGroups(c.processes)
	c.setQuota(overloadQuota, cpuPeriod)
	if setup == behindRouter {
		c.target = c.routerAddrs[0]
	}
	if setup == behindHAProxy {
		c.target = c.startHAProxy()
		c.createGroups(c.processes[len(c.groups):])
	}
	for _, g := range c.groups {
		c.must(g.prioritize())
	}
}

// chooseVictim returns the index of the node to kill, given that of the active shard's leader. Neither is the first node,
// which receives the commands.
func chooseVictim(setup dropSetup, leader int) int {
	switch {
	case setup == leaderKilled:
		return leader
	case setup != followerKilled:
		return noVictim
	case leader == 1:
		return 2
	}
	return 1
}

// command runs a command of the cluster's build against the first node, and returns its output.
func (c *dropCluster) command(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, c.program, slices.Concat(args, c.credentials, []string{"--ops-url", c.StockadeAdminURLs[0]})...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("stockade %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return out, err
}

// runCrowd runs stockade bench crowd. If the stock verification fails, it fails the test but still returns the result.
func (c *dropCluster) runCrowd(ctx context.Context, flags ...string) (result crowdResult) {
	args := append([]string{"bench", "crowd", "--json", "--quiet"}, flags...)
	if c.target != "" {
		args = append(args, "--target", c.target)
	}
	out, err := c.command(ctx, args...)
	if err != nil && !strings.Contains(err.Error(), "the rehearsal's verdict is") { // A crowd above the capacity is not ready.
		c.Error(err)
	}
	c.must(json.Unmarshal(out, &result))
	return result
}

// awaitScheduledSale waits until the load generator has created a SKU whose sale starts after the given time, and
// returns that SKU and its start.
func (c *dropCluster) awaitScheduledSale(ctx context.Context, after time.Time) (name string, start time.Time, err error) {
	err = c.awaitEvery(ctx, 500*time.Millisecond, func(ctx context.Context) error {
		var skus struct {
			Data []struct {
				SKU       string
				SaleStart time.Time `json:"sale_starts_at"`
			}
		}
		if err := c.getAdmin(ctx, "/v1/skus?limit=100", &skus); err != nil {
			return err
		}
		for _, sku := range skus.Data {
			if sku.SaleStart.After(after) {
				name, start = sku.SKU, sku.SaleStart
				return nil
			}
		}
		return errors.New("no sale is scheduled")
	})
	return name, start, err
}

// awaitHalfSold waits until buyers have reserved half of a SKU's units. The others still compete, and winners are paying.
func (c *dropCluster) awaitHalfSold(ctx context.Context, name string) error {
	return c.awaitEvery(ctx, 100*time.Millisecond, func(ctx context.Context) error {
		var sku api.SKU
		if err := c.getAdmin(ctx, "/v1/skus/"+name, &sku); err != nil {
			return err
		}
		if 2*sku.Available > sku.OnHand {
			return fmt.Errorf("%d of %d units are still available", sku.Available, sku.OnHand)
		}
		return nil
	})
}

// probeLiveness probes admin ports until ctx ends. Like the kubelet, it opens a new connection for each probe.
func (c *dropCluster) probeLiveness(ctx context.Context, adminURLs []string) (slowest time.Duration, failures int) {
	prober := &http.Client{Timeout: probeTimeout, Transport: &http.Transport{TLSClientConfig: c.clientTLS(), DisableKeepAlives: true}}
	var mu sync.Mutex
	var probes sync.WaitGroup
	for sleep(ctx, probeInterval) {
		for _, url := range adminURLs {
			probes.Go(func() {
				began := time.Now()
				status, _, err := sendHTTP(c.Context(), prober, http.MethodGet, url+"/livez", "", "")
				mu.Lock()
				defer mu.Unlock()
				slowest = max(slowest, time.Since(began))
				if err != nil || status != http.StatusOK {
					failures++
				}
			})
		}
	}
	probes.Wait()
	return slowest, failures
}

// watchSeries returns a function that reports how much a counter has grown on the processes that are still running.
func (c *dropCluster) watchSeries(name, label string) func() float64 {
	var before []float64
	for _, url := range c.StockadeAdminURLs {
		before = append(before, c.sumSeries([]string{url}, name, label))
	}
	return func() (growth float64) {
		for i, url := range c.StockadeAdminURLs {
			if !c.processes[i].hasExited() {
				growth += c.sumSeries([]string{url}, name, label) - before[i]
			}
		}
		return growth
	}
}

func (p *process) hasExited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// sleep waits for the given time. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
