package httpapi

import (
	"encoding/json"
	"net/http"
	"path"
	"regexp"
	"testing"
)

// TestStorefrontOutcomesAreDocumented compares the successes and client errors of the metrics with the OpenAPI document.
func TestStorefrontOutcomesAreDocumented(t *testing.T) {
	type response struct {
		Ref         string `json:"$ref"`
		Description string
	}
	type operation struct {
		OperationID string
		Responses   map[int]response
	}
	var document struct {
		Paths      map[string]struct{ Get, Post operation }
		Components struct{ Responses map[string]response }
	}
	if err := json.Unmarshal(openAPIDocument, &document); err != nil {
		t.Fatal(err)
	}
	responses := make(map[string]map[int]response)
	for _, methods := range document.Paths {
		responses[methods.Get.OperationID] = methods.Get.Responses
		responses[methods.Post.OperationID] = methods.Post.Responses
	}
	listedCode := regexp.MustCompile("(?m)^- `([a-z-]+)`:")
	for _, route := range dataRoutes {
		if route.role == rolePublic {
			continue
		}
		documented := make(map[requestOutcome]bool)
		for status, r := range responses[route.op] {
			if status < http.StatusBadRequest {
				documented[requestOutcome{status, codeOK}] = true
				continue
			}
			if r.Description == "" {
				r = document.Components.Responses[path.Base(r.Ref)]
			}
			for _, match := range listedCode.FindAllStringSubmatch(r.Description, -1) {
				documented[requestOutcome{status, match[1]}] = true
			}
		}
		for _, outcome := range storefrontOutcomes(route.op) {
			if !documented[outcome] && outcome.status < statusClientGone {
				t.Errorf("the metrics of %s have the outcome %v, want it in openapi.json too", route.op, outcome)
			}
			delete(documented, outcome)
		}
		for outcome := range documented {
			t.Errorf("openapi.json lists the outcome %v for %s, want it in rejectionsByOperation too", outcome, route.op)
		}
	}
}
