package clients

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	// applicationCount is so large that chance gives one of two routers less than minShare in under one run in a million.
	applicationCount = 300
	// minShare is the least busy router's share of the calls, relative to an even share.
	minShare = 0.7
)

// applicationScripts stand for COUNT application processes, which are configured as the manual advises for several
// routers. Each makes one reservation.
var applicationScripts = map[string]struct{ command, script string }{
	"typescript": {"node --input-type=module -", `
import { Stockade } from './stockade.cjs'
for (let count = 0; count < process.env.COUNT; count++) {
  const client = new Stockade(process.env.ROUTERS.split(' '), { transport: 'node:http', randomStart: true, timeout: 60_000 })
  await client.reserve({ sku: 'routed', quantity: 1 })
}`},
	"python": {"python3 -B -", `
import os, stockade
for _ in range(int(os.environ["COUNT"])):
    stockade.Stockade(os.environ["ROUTERS"].split(), random_start=True, timeout=60).reserve(sku="routed", quantity=1)`},
	"php": {"php", `<?php
spl_autoload_register(fn ($class) => require 'src/' . substr($class, strlen('Stockade\\')) . '.php');
$client = new Stockade\Stockade(explode(' ', getenv('ROUTERS')), randomStart: true, timeout: 60);
for ($count = 0; $count < getenv('COUNT'); $count++) {
    if (pcntl_fork() === 0) {
        $client->reserve(sku: 'routed', quantity: 1);
        posix_kill(getmypid(), SIGKILL); // The shutdown of PHP is slow.
    }
    pcntl_wait($status);
}`},
}

// checkRouterShares adds two routers to the cluster of a node, and checks that each client library uses both.
func checkRouterShares(t *testing.T, node *proctest.Process) {
	needPHPSignals(t)
	proctest.CreateSKU(t, node, "routed", 1_000_000)
	var routers []*proctest.Process
	var addresses []string
	for _, id := range []string{"r1", "r2"} {
		router := proctest.StartRouter(t, id, "--join", node.Gossip)
		routers = append(routers, router)
		addresses = append(addresses, "http://"+router.HTTP)
	}
	env := []string{"ROUTERS=" + strings.Join(addresses, " "), "COUNT=" + strconv.Itoa(applicationCount), "no_proxy=*"}
	for language, c := range applicationScripts {
		shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, language), Env: env}
		expectEvenShares(t, language, routers, func() { shell.Run(c.command, []byte(c.script)) })
	}
	expectEvenShares(t, "go", routers, func() { reserveWithDefaultGoClient(t, addresses) })
	for _, router := range routers {
		router.Stop(t)
	}
}

// reserveWithDefaultGoClient makes all reservations with one client, which therefore has time to discover the nodes.
func reserveWithDefaultGoClient(t *testing.T, addresses []string) {
	c, err := client.New(client.Config{Nodes: addresses, Timeout: clitest.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range applicationCount {
		if _, err := c.Reserve(t.Context(), "", api.ReserveRequest{SKU: "routed", Quantity: 1}); err != nil {
			t.Fatal(err)
		}
	}
}

func expectEvenShares(t *testing.T, language string, routers []*proctest.Process, reserve func()) {
	t.Helper()
	before := make([]int, len(routers))
	for i, router := range routers {
		before[i] = servedReservations(t, router)
	}
	reserve()
	want := int(minShare*applicationCount) / len(routers)
	for i, router := range routers {
		if got := servedReservations(t, router) - before[i]; got < want {
			t.Errorf("%s: %s served %d of %d reservations, want at least %d", language, router.ID, got, applicationCount, want)
		}
	}
}

var reserveRequestsMetric = regexp.MustCompile(`(?m)^stockade_http_requests_total\{.*operation="reserve".*\} (\d+)$`)

func servedReservations(t *testing.T, router *proctest.Process) (total int) {
	t.Helper()
	page := apitest.MustCall(t, http.StatusOK, http.MethodGet, router.Ops, "/metrics", "", nil)
	for _, match := range reserveRequestsMetric.FindAllStringSubmatch(string(page.Body), -1) {
		count, _ := strconv.Atoi(match[1]) // The pattern admits only digits.
		total += count
	}
	return total
}
