package clustersim

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"stockade/internal/testutil/suite"
	"stockade/router"
)

// Parts are the SKUs that make the carts of a script large. The placeholder <parts:1-127> stands for the first 127 of
// them. As the SKU of a line, it repeats the line for each part. In a path, it repeats the call for each part.

const (
	// partPrefix sorts before the names of the shopSKUs, which therefore are the last lines of a large cart.
	partPrefix = "bolt-"
	// concurrentPartCalls is the number of parts for which a call is in flight at a time.
	concurrentPartCalls = 250
	// pageLimit is the largest page of a list of SKUs.
	pageLimit = 1000
)

var (
	partsPlaceholder = regexp.MustCompile(`<parts:(\d+)-(\d+)>`)
	partsLine        = regexp.MustCompile(`\{"sku":"<parts:\d+-\d+>"[^}]*\}`)
)

func partName(number int) string { return fmt.Sprintf("%s%04d", partPrefix, number) }

// firstParts returns the placeholder for the given number of parts.
func firstParts(count int) string { return fmt.Sprintf("<parts:1-%d>", count) }

// forEachPart returns a copy of a text for each part that its placeholder stands for.
func forEachPart(text string) []string {
	match := partsPlaceholder.FindStringSubmatch(text)
	first, _ := strconv.Atoi(match[1])
	last, _ := strconv.Atoi(match[2])
	var copies []string
	for number := first; number <= last; number++ {
		copies = append(copies, strings.Replace(text, match[0], partName(number), 1))
	}
	return copies
}

// expandParts replaces each line of a request body that has a placeholder with the lines of its parts.
func expandParts(body string) string {
	return partsLine.ReplaceAllStringFunc(body, func(line string) string { return strings.Join(forEachPart(line), ",") })
}

// sendForEachPart sends a call for each part in its path. It returns the first failure, or else the last response.
func (s *shopCluster) sendForEachPart(call scriptCall) document {
	paths := forEachPart(call.path)
	responses := make([]document, len(paths))
	_ = router.InParallel(concurrentPartCalls, len(paths), func(i int) error {
		partCall := call
		partCall.path = paths[i]
		responses[i] = s.send(partCall)
		return nil
	})
	s.parts = max(s.parts, len(paths))
	for _, response := range responses {
		if !response.succeeded() {
			return response
		}
	}
	return responses[len(responses)-1]
}

// readParts adds the book inventory and the on-hand stock of all parts to a state, and the other stock levels of a few.
func (s *shopCluster) readParts(state shopState) {
	if s.parts == 0 {
		return
	}
	for _, number := range []int{1, s.parts/2 + 1, s.parts} {
		state["sku "+partName(number)] = s.get("/v1/skus/" + partName(number) + "?consistency=strong")
	}
	firstPage := fmt.Sprintf("/v1/skus?prefix=%s&limit=%d", partPrefix, pageLimit)
	path := firstPage
	for number := 1; number <= s.parts; number += pageLimit {
		page := s.get(path)
		path = firstPage + "&cursor=" + page["next_cursor"]
		state["parts from "+partName(number)] = page
	}
}

// largeCartScript takes a cart through its whole life. ALL stands for all its parts, and SOME for about half of them.
// Only the last call is rejected.
const largeCartScript = `
1 PUT /v1/skus/ALL POLICY
2 PUT /v1/skus/cap {"on_hand":0}
3 POST /v1/reservations {"buyer_id":"ann","lines":[{"sku":"ALL","quantity":2}]}
4 POST /v1/reservations/<id:3>/change {"lines":[{"sku":"ALL","quantity":4}]}
5 POST /v1/reservations/<id:3>/confirm {"lines":[{"sku":"ALL","quantity":3}]}
6 POST /v1/reservations/<id:3>/exchange {"lines":[{"sku":"ALL","quantity":1}]}
7 POST /v1/reservations/<id:3>/exchange {"instead_of":[{"sku":"SOME","quantity":1}]}
8 POST /v1/reservations/<id:3>/ship {"lines":[{"sku":"ALL","quantity":3}]}
9 POST /v1/reservations/<id:3>/cancel-shipment {"happened_at":"<time:9>","lines":[{"sku":"ALL","quantity":1}]}
+ 8 POST /v1/reservations/<id:3>/ship {"lines":[{"sku":"ALL","quantity":3}]}
10 POST /v1/reservations/<id:3>/return {"from":"shipped","happened_at":"<time:10>","lines":[{"sku":"SOME","quantity":1,"restock_sku":"cap"}]}
11 POST /v1/reservations/<id:3>/return {"from":"unshipped"}
12 POST /v1/reservations/<id:3>/return {"from":"shipped"}
+ 3 POST /v1/reservations {"buyer_id":"ann","lines":[{"sku":"ALL","quantity":2}]}
13 POST /v1/reservations {"buyer_id":"bob","lines":[{"sku":"ALL","quantity":7}]}
`

// TestDifferentialLargeCarts compares one and several shards throughout the life of a large cart. The sizes lie around
// the limits of the encodings.
func TestDifferentialLargeCarts(t *testing.T) {
	const inStock, backordered = `{"on_hand":6}`, `{"on_hand":0,"backorder_limit":6}`
	for _, test := range []struct {
		lines  int
		policy string
	}{
		{1, inStock}, {33, inStock}, {127, inStock}, {127, backordered}, {128, backordered}, {256, inStock}, {2000, inStock},
	} {
		t.Run(fmt.Sprint(test.lines, " lines ", test.policy), func(t *testing.T) {
			if test.lines > 33 {
				suite.Require(t, suite.Full)
			}
			all, some := firstParts(test.lines), firstParts(test.lines/2+1)
			names := strings.NewReplacer("ALL", all, "SOME", some, "POLICY", test.policy)
			script, err := parseScript(names.Replace(largeCartScript))
			if err != nil {
				t.Fatal(err)
			}
			result := replayScript(t, 1, script)
			if result.undocumented != nil {
				t.Fatalf("undocumented difference: %v\nafter these calls:\n\n%v", result.undocumented, result.script)
			}
			successes := 0
			for _, count := range result.succeeded {
				successes += count
			}
			if want := len(script.calls()) - 1; successes != want {
				t.Errorf("the successful calls are %v, want %d in total", result.succeeded, want)
			}
		})
	}
}
