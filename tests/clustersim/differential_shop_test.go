package clustersim

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
)

const (
	// shopMaxNetworkDelay and shopMaxSyncDelay are the longest network hop and the longest fsync. They are short,
	// so that a cluster settles quickly.
	shopMaxNetworkDelay = 500 * time.Microsecond
	shopMaxSyncDelay    = 2 * time.Millisecond

	// electionTime is how long a new cluster gets to elect its leaders.
	electionTime = 5 * time.Second
	// queueTime is how long a request with wait_ms needs to reach the wait queue.
	queueTime = 50 * time.Millisecond
)

// The SKUs and buyers that scripts use. With shopSecret, their anchor shards and home shards cover all shards.
var (
	shopSKUs   = []string{"cap", "mug", "pin"}
	shopBuyers = []string{"ann", "bob", "lea", "ned"}
	shopSecret = [16]byte{1}
)

// A shopCluster is one of the two clusters that the differential test compares, as an HTTP client sees it.
type shopCluster struct {
	*cluster
	parts int // the number of parts that exist

	mu       sync.Mutex     // guards the following fields
	requests int            // sent so far; the nodes take turns
	ids      map[int]string // reservation IDs, by the number of the call that created the reservation
	expiries []time.Time    // of all reservations
}

// openShop starts a cluster. Its hash secret is fixed, so that a script reaches the same shards in every run.
func openShop(t *testing.T, nodes, shards, activeShards int) *shopCluster {
	c := newCluster(t, 1, nodes, shards)
	c.baseConfig.InUse = activeShards
	c.setMaxDelays(shopMaxNetworkDelay, shopMaxSyncDelay)
	if err := c.openAll(); err != nil {
		t.Fatalf("start the cluster: %v", err)
	}
	<-time.After(electionTime)
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if _, err := c.hosts[0].runningNode().Change(ctx, clusterconfig.BackupSettingsChange(shopSecret, activeShards, false, 0, 0)); err != nil {
		c.close()
		t.Fatalf("set the hash secret: %v", err)
	}
	<-time.After(time.Second) // All nodes learn the secret.
	for _, h := range c.hosts {
		n := h.runningNode()
		h.mu.Lock()
		h.setHandlers(n, n.Dispatcher())
		h.mu.Unlock()
	}
	return &shopCluster{cluster: c, ids: map[int]string{}}
}

// run sends the calls of a step and returns their responses. The function moment resolves a time placeholder.
func (s *shopCluster) run(step scriptStep, moment func(placeholder string) string) []document {
	responses := make([]document, len(step))
	var waiting sync.WaitGroup
	for i, call := range step {
		call.body = timePlaceholder.ReplaceAllStringFunc(call.body, moment)
		if !isWaiter(call) {
			responses[i] = s.send(call)
			continue
		}
		waiting.Go(func() { responses[i] = s.send(call) })
		<-time.After(queueTime)
	}
	waiting.Wait()
	return responses
}

// send sends one call to the next node. It returns nil if the call refers to a reservation that was never created.
func (s *shopCluster) send(call scriptCall) document {
	if partsPlaceholder.MatchString(call.path) {
		return s.sendForEachPart(call)
	}
	s.mu.Lock()
	id, created := s.ids[call.reservation()]
	h := s.hosts[s.requests%len(s.hosts)]
	s.requests++
	s.mu.Unlock()
	if call.reservation() != 0 && !created {
		return nil
	}

	path := idPlaceholder.ReplaceAllLiteralString(call.path, id)
	request := httptest.NewRequest(call.method, path, strings.NewReader(expandParts(call.body)))
	if call.body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	if call.method == http.MethodPost {
		request.Header.Set("Idempotency-Key", callKey(call.number))
	}
	if call.ifMatch != "" {
		request.Header.Set("If-Match", call.ifMatch)
	}
	handler := h.dataHandler
	if strings.HasPrefix(path, "/v1/skus") || path == splitPath {
		handler = h.adminHandler
	}
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)

	var reservation api.Reservation
	if response.Code == http.StatusCreated {
		_ = json.Unmarshal(response.Body.Bytes(), &reservation) // A new SKU has no ID.
	}
	if reservation.ID != "" {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ids[call.number] = reservation.ID
		s.expiries = append(s.expiries, reservation.ExpiresAt.Time())
	}
	return documentOf(response)
}

func callKey(number int) string { return "call-" + strconv.Itoa(number) }

func (s *shopCluster) get(path string) document {
	return s.send(scriptCall{method: http.MethodGet, path: path})
}

// A shopState is everything that a client can read, by subjects such as "sku cap" or "reservation 7".
type shopState map[string]document

func (s shopState) sku(name string) document { return s["sku "+name] }

func (s shopState) reservation(number int) document { return s["reservation "+strconv.Itoa(number)] }

// reservations returns the numbers of all reservations in ascending order.
func (s shopState) reservations() []int {
	var numbers []int
	for subject := range s {
		if digits, ok := strings.CutPrefix(subject, "reservation "); ok {
			number, _ := strconv.Atoi(digits)
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// readStock reads the stock levels and the policy of every SKU.
func (s *shopCluster) readStock() shopState {
	state := shopState{}
	for _, sku := range shopSKUs {
		state["sku "+sku] = s.get("/v1/skus/" + sku + "?consistency=strong")
	}
	return state
}

// readAll reads the SKUs and parts, the availability, the buyers' use of their limits, and the reservations.
func (s *shopCluster) readAll() shopState {
	state := s.readStock()
	s.readParts(state)
	for _, sku := range shopSKUs {
		state["availability "+sku] = s.get("/v1/skus/" + sku + "/availability")
		if state.sku(sku).number("max_per_buyer") == 0 {
			continue
		}
		for _, buyer := range shopBuyers {
			state["buyer "+buyer+" "+sku] = s.get("/v1/skus/" + sku + "/buyers/" + buyer)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(s.ids)) {
		state["reservation "+strconv.Itoa(number)] = s.get(fmt.Sprintf("/v1/reservations/<id:%d>", number))
	}
	return state
}

// A document is a response in a form that can be compared between clusters. Nested fields have dotted names, and the
// items of a list are named by their SKU, as in "lines.cap.quantity". The field "http" is the status code.
type document map[string]string

// incomparableFields lists the fields that describe the cluster rather than the shop, and texts that contain such
// fields.
var incomparableFields = []string{"id", "buckets", "shards", "detail"}

func documentOf(response *httptest.ResponseRecorder) document {
	d := document{"http": strconv.Itoa(response.Code)}
	for _, header := range []string{"ETag", "Idempotent-Replayed"} {
		if value := response.Header().Get(header); value != "" {
			d.add(header, value)
		}
	}
	var body map[string]any
	_ = json.Unmarshal(response.Body.Bytes(), &body) // A 204 has no body.
	for name, value := range body {
		d.add(name, value)
	}
	return d
}

var timestampInText = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)

// add adds a decoded JSON value under the given name. Of a timestamp, only its presence is kept, also within a warning.
func (d document) add(name string, value any) {
	field := name[strings.LastIndex(name, ".")+1:]
	if slices.Contains(incomparableFields, field) {
		return
	}
	switch value := value.(type) {
	case map[string]any:
		for member, inner := range value {
			d.add(name+"."+member, inner)
		}
	case []any:
		for i, item := range value {
			key := strconv.Itoa(i)
			if object, ok := item.(map[string]any); ok && object["sku"] != nil {
				key = fmt.Sprint(object["sku"])
				delete(object, "sku")
			}
			d.add(name+"."+key, item)
		}
	case string:
		d[name] = timestampInText.ReplaceAllString(value, "set")
		if strings.HasSuffix(field, "_at") || field == "as_of" {
			d[name] = "set"
		}
	default:
		d[name] = fmt.Sprint(value)
	}
}

// number returns a numeric field, or 0 if the field is absent.
func (d document) number(name string) int {
	number, _ := strconv.Atoi(d[name])
	return number
}

// units returns the quantity of a SKU in a list of lines, such as "lines" or "shipped".
func (d document) units(list, sku string) int { return d.number(list + "." + sku + ".quantity") }

func (d document) succeeded() bool { return d.number("http")/100 == 2 }

// differingFields returns the sorted names of the fields whose values differ between two documents.
func differingFields(a, b document) []string {
	var names []string
	for name, value := range a {
		if b[name] != value {
			names = append(names, name)
		}
	}
	for name := range b {
		if _, ok := a[name]; !ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
