package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// backWithin is how soon after a trouble everybody must be served again.
const backWithin = 10 * time.Second

// TestOutage stops all nodes for half a minute while buyers go on coming through HAProxy, to two routers that have a tenth of a
// processor each. Who is refused asks again each second, so that thousands wait when the nodes are back.
func TestOutage(t *testing.T) {
	askedFor(t, chaosMinutesEnv, "chaos")
	nodes, at, dir := newNodes(t.TempDir()), loopback(), filepath.Join(t.TempDir(), "certs")
	for _, p := range nodes {
		p.startFor(t)
	}
	startAll(t, nodes)
	must(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/outage", "", map[string]any{"on_hand": 1_000_000})
	var routers []*process
	for _, n := range []string{"1", "2"} {
		runArgs(t, "certs", "make", dir, "--router", "r"+n+"="+at+n).want(t, exitOK)
		routers = append(routers, startRouter(t, "r"+n, "--join", nodes[0].Gossip, "--http", at+n+":8400", "--ops", at+n+":8401",
			"--certs", filepath.Join(dir, "r"+n), "--accept-plain", "--gossip-key-file", ""))
	}
	s := startQueue(t, at+"3", filepath.Join(dir, "ca.crt"), routers, "outage", 100)
	for _, p := range routers {
		s.running.Go(func() { throttle(s.ctx, p) })
	}
	<-time.After(5 * time.Second)
	for _, p := range nodes {
		p.kill(t)
	}
	<-time.After(30 * time.Second)
	startAll(t, nodes)
	waiting := s.waiting.Load()
	took, err := s.served()
	if t.Logf("%d buyers waited, and were served after %v", waiting, took); err != nil {
		t.Error(err)
	}
}

// throttle lets a process run for a tenth of the time.
func throttle(ctx context.Context, p *process) {
	for ctx.Err() == nil {
		_ = p.cmd.Process.Signal(syscall.SIGSTOP)
		<-time.After(90 * time.Millisecond)
		_ = p.cmd.Process.Signal(syscall.SIGCONT)
		<-time.After(10 * time.Millisecond)
	}
}

// queue has buyers come through HAProxy at a steady pace, each with a connection of its own, as PHP makes them.
type queue struct {
	ctx     context.Context
	running sync.WaitGroup
	waiting atomic.Int64 // buyers who were refused, or have waited for a second, and have no unit yet
	bought  atomic.Int64
}

// startQueue starts HAProxy on a host, and so many buyers a second.
func startQueue(t *testing.T, host, authority string, routers []*process, sku string, rate time.Duration) *queue {
	t.Helper()
	front := startHAProxy(t, host, authority, routers)
	ctx, cancel := context.WithCancel(context.Background())
	s := &queue{ctx: ctx}
	t.Cleanup(func() { cancel(); s.running.Wait() })
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 30 * time.Second}
	s.running.Go(func() {
		for n, tick := 0, time.Tick(time.Second/rate); ctx.Err() == nil; n++ {
			<-tick
			s.running.Go(func() { s.buy(client, "http://"+front+"/v1/reservations", sku, fmt.Sprint("shop-", n)) })
		}
	})
	return s
}

// buy asks until the buyer has a unit.
func (s *queue) buy(client *http.Client, url, sku, key string) {
	var late sync.Once
	waits := func() { late.Do(func() { s.waiting.Add(1) }) }
	patience := time.AfterFunc(time.Second, waits)
	for s.ctx.Err() == nil {
		r, _ := http.NewRequestWithContext(s.ctx, http.MethodPost, url, strings.NewReader(`{"sku":"`+sku+`","quantity":1,"ttl_seconds":60}`)) // the URL is good
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Idempotency-Key", key)
		if answer, err := client.Do(r); err == nil {
			_, _ = io.Copy(io.Discard, answer.Body)
			if _ = answer.Body.Close(); answer.StatusCode == http.StatusCreated {
				break
			}
		}
		waits()
		<-time.After(time.Second)
	}
	patience.Stop()
	waits()
	s.waiting.Add(-1)
	s.bought.Add(1)
}

// served waits until somebody has bought and nobody waits. It is an error if that takes longer than backWithin.
func (s *queue) served() (took time.Duration, err error) {
	began, bought := time.Now(), s.bought.Load()
	for (s.waiting.Load() > 0 || s.bought.Load() == bought) && time.Since(began) < 6*backWithin {
		<-time.After(50 * time.Millisecond)
	}
	if took = time.Since(began).Round(100 * time.Millisecond); took > backWithin {
		err = fmt.Errorf("buyers have waited at the load balancer for %v more; %d still do", took, s.waiting.Load())
	}
	return took, err
}
