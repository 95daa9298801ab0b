package clients

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// batchingClients starts the runner of each client library that batches calls automatically.
var batchingClients = map[string]func(*testing.T) *callRunner{
	"go":         startGoRunner,
	"typescript": func(t *testing.T) *callRunner { return startRunnerProcess(t, "node", "batching.mjs") },
	"python":     func(t *testing.T) *callRunner { return startRunnerProcess(t, "python3", "batching.py") },
	"asyncio":    func(t *testing.T) *callRunner { return startRunnerProcess(t, "python3", "batching.py", "async") },
}

// batchingScenario checks one behavior that must be the same with and without batching.
type batchingScenario struct {
	name    string
	run     func(*batchingRound)
	clients []string // The clients that have the feature under test, or nil for all.
	// The scenario needs a queue in the client. The Go client has one only for the calls that it batches.
	needsQueue bool
	// The scenario must finish its steps within attemptTimeout, because the proxy holds a request without wait_ms.
	holdsRequests bool
}

func (s batchingScenario) appliesTo(client string, batch bool) bool {
	hasQueue := batch || client != "go"
	return (s.clients == nil || slices.Contains(s.clients, client)) && (hasQueue || !s.needsQueue)
}

var batchingScenarios = []batchingScenario{
	{name: "lone calls", run: checkLoneCalls},
	{name: "actions", run: checkActions},
	{name: "same key", run: checkSameKey},
	{name: "key spellings", run: checkKeySpellings},
	{name: "purchase tokens", run: checkPurchaseTokenKeys},
	{name: "rejected reservations", run: checkRejectedReservations},
	{name: "rejected actions", run: checkRejectedActions},
	{name: "unencodable calls", run: checkUnencodableCalls},
	{name: "large carts", run: checkLargeCarts},

	{name: "lone reads", run: checkLoneReads},
	{name: "turns", run: checkTurns},
	{name: "token requests", run: checkTokenRequests},
	{name: "group tokens", run: checkGroupTokens, holdsRequests: true},
	{name: "rejected reads", run: checkRejectedReads},
	{name: "reads with a prefix", run: checkReadsWithPrefix},
	{name: "lost reads", run: checkLostReads},
	{name: "no route for turns", run: checkMissingRoute("/v1/turns/batch", "404 as path-not-found", (*batchingRound).turn, (*batchingRound).token)},
	{name: "no route for tokens", run: checkMissingRoute("/v1/tokens/batch", "405", (*batchingRound).token, (*batchingRound).turn)},

	{name: "batch rejected with 400", run: checkRejectedBatch("400")},
	{name: "batch rejected with 413", run: checkRejectedBatch("413")},
	{name: "route blocked with 403", run: checkBlockedRoute("403")},
	{name: "route blocked with 404", run: checkBlockedRoute("404")},
	{name: "route blocked with 405", run: checkBlockedRoute("405")},
	{name: "lost response", run: checkDamagedResponse(loseResponse)},
	{name: "foreign response", run: checkDamagedResponse(replaceWithLoginPage)},
	{name: "missing result", run: checkDamagedResponse(dropFirstResult)},
	{name: "empty results", run: checkDamagedResponse(emptyResults)},
	{name: "retry after", run: checkRetryAfter},
	{name: "failed shard", run: checkFailedShard},

	{name: "slow shard", run: checkSlowShard, holdsRequests: true},
	{name: "waiting calls", run: checkWaitingCalls},
	{name: "rate limit", run: checkRateLimit},
	{name: "burst", run: checkBurst, needsQueue: true},

	{name: "timeout in flight", run: checkTimeoutInFlight, holdsRequests: true},
	{name: "timeout in queue", run: checkTimeoutInQueue, needsQueue: true, holdsRequests: true},
	{name: "different deadlines", run: checkDifferentDeadlines, clients: []string{"go"}},
	{name: "cancel in flight", run: checkCancelInFlight, clients: []string{"go", "asyncio"}, holdsRequests: true},
	{name: "cancel in queue", run: checkCancelInQueue, clients: []string{"go", "asyncio"}, needsQueue: true, holdsRequests: true},
	{name: "cancel between retries", run: checkCancelBetweenRetries, clients: []string{"asyncio"}},

	{name: "fork", run: checkSecondContext("start in fork"), clients: []string{"python", "asyncio"}, holdsRequests: true},
	{name: "second event loop", run: checkSecondContext("start in new loop"), clients: []string{"asyncio"}, holdsRequests: true},
	{name: "browser", run: checkBrowser, clients: []string{"typescript"}},
	{name: "edge runtime", run: checkEdgeRuntime, clients: []string{"typescript"}},
}

// TestClientBatching runs the same scenarios with every client that batches calls, with batching on and off.
func TestClientBatching(t *testing.T) {
	cluster := startBatchingCluster(t)
	// The runs mostly wait for timers, so they all run at once, which the limit of t.Parallel would prevent.
	var runs sync.WaitGroup
	defer runs.Wait()
	for name, startRunner := range batchingClients {
		for mode, batch := range map[string]bool{"on": true, "off": false} {
			runs.Go(func() {
				t.Run(name+"/"+mode, func(t *testing.T) {
					run := batchingRun{cluster: cluster, runner: startRunner(t), language: name, batch: batch}
					for _, scenario := range batchingScenarios {
						if scenario.appliesTo(name, batch) {
							t.Run(scenario.name, func(t *testing.T) { run.play(t, scenario) })
						}
					}
				})
			})
		}
	}
}

// batchingCluster is the cluster that all scenarios share. It requires API tokens, because rate limits belong to tokens.
type batchingCluster struct {
	node       *proctest.Process
	adminToken string
	client     *client.Client // It bypasses the proxies.
	stock      *client.Stock
	warmUpSKU  string
	cartSKUs   []string // There are more than a truncated reservation lists.
	lastName   atomic.Int64
}

const (
	// initialUnits is the stock of every SKU.
	initialUnits = 100_000
	// truncatedLines is the number of lines that a truncated reservation keeps.
	truncatedLines = 32
)

func startBatchingCluster(t *testing.T) *batchingCluster {
	t.Helper()
	c := &batchingCluster{node: proctest.StartCluster(t)[0]}
	c.adminToken = c.createToken(t, api.PutTokenRequest{Role: api.RoleAdmin})
	config := client.Config{Nodes: []string{c.node.HTTP}, FixedNodes: true, Token: c.adminToken, Timeout: clitest.Timeout}
	var err error
	if c.client, err = client.New(config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.client.Close)
	config.Nodes = []string{c.node.Ops}
	if c.stock, err = client.NewStock(config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.stock.Close)
	c.warmUpSKU = c.createSKU(t, api.PolicyRequest{})
	for range truncatedLines + 1 {
		c.cartSKUs = append(c.cartSKUs, c.createSKU(t, api.PolicyRequest{}))
	}
	return c
}

// newName returns a name that is unique in the cluster.
func (c *batchingCluster) newName(prefix string) string {
	return fmt.Sprintf("%s-%d", prefix, c.lastName.Add(1))
}

func (c *batchingCluster) createSKU(t *testing.T, policy api.PolicyRequest) string {
	t.Helper()
	sku := c.newName("sku")
	request := api.PutSKURequest{OnHand: new(int64(initialUnits)), PatchSKURequest: api.PatchSKURequest{PolicyRequest: policy}}
	if _, err := c.stock.Create(t.Context(), "", sku, request); err != nil {
		t.Fatal(err)
	}
	return sku
}

// createToken creates an API token, and returns its secret.
func (c *batchingCluster) createToken(t *testing.T, settings api.PutTokenRequest) string {
	t.Helper()
	name := c.newName("token")
	secret := "stk_" + name + "_secret"
	settings.SHA256 = fmt.Sprintf("%x", sha256.Sum256([]byte(secret)))
	body, err := json.Marshal(settings)
	if err != nil {
		t.Fatal(err)
	}
	authorization := c.adminToken
	if authorization == "" {
		authorization = secret // A retry needs the token that the first attempt may have created.
	}
	await.Eventually(t, "the token is created", func() error {
		url := "http://" + c.node.Ops + "/v1/cluster/tokens/" + name
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Authorization", "Bearer "+authorization)
		response, err := apitest.Send(apitest.Client, request)
		if err == nil && response.Status/100 != 2 {
			err = fmt.Errorf("status %d: %s", response.Status, response.Body)
		}
		return err
	})
	return secret
}
