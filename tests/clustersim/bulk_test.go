package clustersim

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/router"
	"stockade/router/api"
)

const (
	// bulkSKUsEnv overrides the number of SKUs in TestBulkJobSurvivesKills.
	bulkSKUsEnv = "CLUSTERSIM_BULK_SKUS"
	// maxImportedSKUs is the number of SKUs that the import counts, and the number that it creates.
	maxImportedSKUs = 100
	// killsPerRequest is how often a bulk request is interrupted before it may finish.
	killsPerRequest = 2
	// killWindowPerSKU is about half the virtual time that a bulk request needs for each SKU.
	killWindowPerSKU = 200 * time.Microsecond
	// abandonedRequestTime is enough virtual time for the requests of killed nodes to give up. A real process would
	// exit.
	abandonedRequestTime = 10 * time.Minute
)

// TestBulkJobSurvivesKills kills the node that runs a bulk job or its undo at random points, and retries on a random
// node. Afterward, exactly the selected SKUs have changed exactly once, or no SKU has changed.
func TestBulkJobSurvivesKills(t *testing.T) {
	size := uint64(2100) // The job has three rounds. "make sim" uses 20,000 SKUs.
	if !suite.Includes(suite.Full) {
		size = 100
	}
	size = uintFromEnv(t, bulkSKUsEnv, size)
	seed := testseed.Seed(t, bulkSKUsEnv)
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, seed, defaultHosts, 2)
		c.baseConfig.InUse = 1 + int(seed%2)
		defer func() {
			c.close()
			<-time.After(abandonedRequestTime)
		}()
		if err := c.openAll(); err != nil {
			t.Fatal(err)
		}
		s := &bulkShop{cluster: c, random: rand.New(rand.NewPCG(seed, 11)), size: int(size)}
		s.createSKUs()
		// Both filters stop matching a SKU once the job has changed it.
		expect := new(int64(size))
		s.runAndUndoJobs("restock", api.BulkRequest{Filter: "sold_out", Delta: 5, Expect: expect}, skuState{onHand: 5})
		s.importAndUndo()
		s.runAndUndoJobs("pause", api.BulkRequest{Filter: "not_paused", Paused: new(true), Expect: expect}, skuState{paused: true})
	})
}

// bulkShop is a cluster with size SKUs that are sold out, and one bystander that no job selects.
type bulkShop struct {
	*cluster
	random *rand.Rand
	size   int
}

// skuState is the part of a SKU that the jobs change.
type skuState struct {
	onHand int64
	paused bool
}

var bystanderState = skuState{onHand: 7, paused: true}

func (s *bulkShop) createSKUs() {
	shop := apiClient{s.t, s.hosts[0]}
	shop.mustCall(http.StatusCreated, "PUT", "/v1/skus/bystander", "", map[string]any{"on_hand": bystanderState.onHand}, nil)
	shop.mustCall(http.StatusOK, "POST", "/v1/skus/bystander/pause", "", nil, nil)
	err := router.InParallel(500, s.size, func(i int) error {
		name := fmt.Sprintf("sku-%05d", i)
		response, err := shop.host.call(true, "PUT", "/v1/skus/"+name, name, map[string]any{"on_hand": 0})
		if err == nil && response.status != http.StatusCreated {
			err = fmt.Errorf("creating %s returned %d: %s", name, response.status, response.body)
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// runAndUndoJobs undoes one job that was abandoned after a kill, and another that was retried until it finished.
func (s *bulkShop) runAndUndoJobs(name string, req api.BulkRequest, want skuState) {
	abandoned := name + "-abandoned"
	s.sendAndKillNode("/v1/bulk", abandoned, req)
	s.undo(abandoned)
	s.checkSKUStates("after the undo of "+abandoned, skuState{})

	for range killsPerRequest {
		s.sendAndKillNode("/v1/bulk", name, req)
	}
	if result := s.retryUntilDone("/v1/bulk", name, req); result.Total != s.size || result.Changed != s.size {
		s.t.Fatalf("%s returned %+v, want %d changed SKUs", name, result, s.size)
	}
	s.checkSKUStates("after "+name, want)
	if result := s.undo(name); result.Total != s.size {
		s.t.Fatalf("the undo of %s returned %+v, want %d SKUs", name, result, s.size)
	}
	s.checkSKUStates("after the undo of "+name, skuState{})
}

// importAndUndo imports a count for some existing SKUs and as many new SKUs, and undoes the import across kills.
func (s *bulkShop) importAndUndo() {
	var rows []api.ImportSKU
	for i := range min(s.size, maxImportedSKUs) {
		rows = append(rows, api.ImportSKU{SKU: fmt.Sprintf("sku-%05d", i), OnHand: 3})
		rows = append(rows, api.ImportSKU{SKU: fmt.Sprintf("new-%05d", i), OnHand: 3})
	}
	response, err := s.hosts[0].call(true, "POST", "/v1/skus/import?existing=count&booked=now&allow=count-creates-sku", "", rows)
	if err != nil || response.status != http.StatusOK {
		s.t.Fatalf("the import failed: %v %+v", err, response)
	}
	if result := s.undo(response.importID); result.Total != len(rows) {
		s.t.Fatalf("the undo of the import returned %+v, want %d SKUs; the import returned %.1000s",
			result, len(rows), response.body)
	}
	s.checkSKUStates("after the undo of the import", skuState{})
}

func (s *bulkShop) undo(id string) api.BulkResult {
	for range killsPerRequest {
		s.sendAndKillNode("/v1/bulk/undo", "", api.UndoRequest{ID: id})
	}
	return s.retryUntilDone("/v1/bulk/undo", "", api.UndoRequest{ID: id})
}

func (s *bulkShop) randomHost() *host { return s.hosts[s.random.IntN(len(s.hosts))] }

// sendAndKillNode sends a request to a random node, kills that node at a random point, and restarts it.
func (s *bulkShop) sendAndKillNode(path, key string, body any) {
	victim := s.randomHost()
	go func() { _, _ = victim.call(true, "POST", path, key, body) }() // The call ends when the node is killed.
	window := 200*time.Millisecond + time.Duration(s.size)*killWindowPerSKU
	<-time.After(time.Duration(s.random.Int64N(int64(window))))
	if err := victim.kill(); err != nil {
		s.t.Fatal(err)
	}
	victim.reconnect()
	if err := victim.open(); err != nil {
		s.t.Fatal(err)
	}
	s.readSKUs("limit=1") // This waits until all shards have a leader.
}

// retryUntilDone retries a request until no SKU is left. An attempt that times out keeps running beside the next
// one.
func (s *bulkShop) retryUntilDone(path, key string, body any) api.BulkResult {
	for deadline := time.Now().Add(retryTimeout); time.Now().Before(deadline); <-time.After(5 * time.Second) {
		response, err := s.randomHost().call(true, "POST", path, key, body)
		if err != nil || response.status >= http.StatusInternalServerError {
			continue
		}
		if path == "/v1/bulk/undo" && response.status == http.StatusBadRequest {
			return api.BulkResult{} // The job was killed before it started, so no SKU may have changed.
		}
		var result api.BulkResult
		if response.status != http.StatusOK || json.Unmarshal(response.body, &result) != nil || result.Refused > result.Retryable {
			s.t.Fatalf("POST %s returned %d, want 200 without permanent rejections: %s", path, response.status, response.body)
		}
		if result.Refused == 0 {
			return result
		}
	}
	s.t.Fatalf("POST %s did not finish within %v", path, retryTimeout)
	return api.BulkResult{}
}

// readSKUs returns one page of SKUs, and retries until the cluster responds.
func (s *bulkShop) readSKUs(query string) (page api.SKUPage) {
	for deadline := time.Now().Add(retryTimeout); time.Now().Before(deadline); <-time.After(100 * time.Millisecond) {
		response, err := s.hosts[0].call(true, "GET", "/v1/skus?"+query, "", nil)
		if err == nil && response.status == http.StatusOK && json.Unmarshal(response.body, &page) == nil {
			return page
		}
	}
	s.t.Fatalf("the SKUs could not be listed within %v", retryTimeout)
	return page
}

func (s *bulkShop) checkSKUStates(when string, want skuState) {
	count := 0
	for query := "limit=1000"; ; {
		page := s.readSKUs(query)
		for _, sku := range page.Data {
			expected := want
			if sku.SKU == "bystander" {
				expected = bystanderState
			}
			if got := (skuState{sku.OnHand, sku.Paused}); got != expected {
				s.t.Fatalf("%s: %s has %+v, want %+v", when, sku.SKU, got, expected)
			}
		}
		count += len(page.Data)
		if page.NextCursor == nil {
			break
		}
		query = "limit=1000&cursor=" + *page.NextCursor
	}
	if count != s.size+1 {
		s.t.Fatalf("%s: found %d SKUs, want %d", when, count, s.size+1)
	}
}
