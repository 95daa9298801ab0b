package clustersim

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
)

// A callScript is the input of the differential test. Its text form has one call per line:
//
//	1 PUT /v1/skus/cap {"on_hand":3}
//	2 POST /v1/reservations {"lines":[{"sku":"cap","quantity":2}]}
//	+ 3 POST /v1/reservations/<id:2>/confirm If-Match:"1"
//	4 POST /v1/skus/cap/count {"counted":1,"counted_at":"<time:2>"}
//
// The number of a call determines its idempotency key, so a repeated line is a retry. <id:2> is the ID of the
// reservation that call 2 created, and <time:2> is a moment just before the step that contains call 2. A line that
// starts with "+" belongs to the same step as the line before it. A line that starts with "#" is a comment.
// differential_parts_test.go explains the placeholder for large carts.
type callScript []scriptStep

// A scriptStep is a list of calls that are sent without letting the cluster settle in between. Each call is sent as
// soon as the previous one has returned. The exception is a call with wait_ms, which stays in the wait queue while the
// rest of the step runs.
type scriptStep []scriptCall

// A scriptCall is one HTTP request.
type scriptCall struct {
	number  int
	method  string
	path    string
	ifMatch string
	body    string
}

// splitPath activates all shards. Only the cluster with several shards receives this call.
const splitPath = "/v1/cluster/split"

var (
	scriptLine      = regexp.MustCompile(`^(\+ )?(\d+) ([A-Z]+) (\S+)(?: If-Match:(\S+))?(?: (\{.*\}))?$`)
	idPlaceholder   = regexp.MustCompile(`<id:(\d+)>`)
	timePlaceholder = regexp.MustCompile(`<time:(\d+)>`)
)

// parseScript reads the text form of a script.
func parseScript(text string) (callScript, error) {
	var script callScript
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		match := scriptLine.FindStringSubmatch(line)
		if match == nil {
			return nil, fmt.Errorf("invalid call: %s", line)
		}
		if match[1] == "" || len(script) == 0 {
			script = append(script, nil)
		}
		number, _ := strconv.Atoi(match[2])
		call := scriptCall{number: number, method: match[3], path: match[4], ifMatch: match[5], body: match[6]}
		last := len(script) - 1
		script[last] = append(script[last], call)
	}
	return script, nil
}

func (s callScript) String() string {
	var text strings.Builder
	for _, step := range s {
		for i, call := range step {
			if i > 0 {
				text.WriteString("+ ")
			}
			fmt.Fprintln(&text, call)
		}
	}
	return text.String()
}

// calls returns all calls of the script in order.
func (s callScript) calls() []scriptCall { return slices.Concat(s...) }

// splits reports whether the script activates the shards itself, so that the cluster must start with one active shard.
func (s callScript) splits() bool {
	return slices.ContainsFunc(s.calls(), func(call scriptCall) bool { return call.path == splitPath })
}

// without returns a copy of the script that lacks count calls, starting at the given index of s.calls().
func (s callScript) without(first, count int) callScript {
	var rest callScript
	index := 0
	for _, step := range s {
		var kept scriptStep
		for _, call := range step {
			if index < first || index >= first+count {
				kept = append(kept, call)
			}
			index++
		}
		if len(kept) > 0 {
			rest = append(rest, kept)
		}
	}
	return rest
}

func (c scriptCall) String() string {
	text := fmt.Sprintf("%d %s %s", c.number, c.method, c.path)
	if c.ifMatch != "" {
		text += " If-Match:" + c.ifMatch
	}
	if c.body != "" {
		text += " " + c.body
	}
	return text
}

// operation names the kind of call, for example "reservations" for a reserve request, "confirm" or "PATCH".
func (c scriptCall) operation() string {
	if c.method != "POST" {
		return c.method
	}
	return c.path[strings.LastIndex(c.path, "/")+1:]
}

// reservation returns the number of the call that created the reservation in the path, or 0 if the path has none.
func (c scriptCall) reservation() int { return placeholderNumber(idPlaceholder.FindString(c.path)) }

// requestFields are the fields of a request body that the test itself needs to understand.
type requestFields struct {
	Lines       []api.Line `json:"lines"`
	BuyerID     string     `json:"buyer_id"`
	MaxPerBuyer int        `json:"max_per_buyer"`
	WaitMS      int        `json:"wait_ms"`
}

// request decodes the body. An empty or invalid body has no fields.
func (c scriptCall) request() requestFields {
	var request requestFields
	_ = json.Unmarshal([]byte(c.body), &request)
	return request
}

// placeholderNumber returns the call number in a placeholder such as <id:2>, or 0 for an empty string.
func placeholderNumber(placeholder string) int {
	_, digits, _ := strings.Cut(strings.TrimSuffix(placeholder, ">"), ":")
	number, _ := strconv.Atoi(digits)
	return number
}
