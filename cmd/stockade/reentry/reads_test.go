package reentry

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"stockade/cmd/stockade/admin"
)

func TestReadOfLongSKUsFitsIntoItsBody(t *testing.T) {
	const bodyLimit = 64 << 10
	stock := make(map[string]int64)
	var names []string
	for i := range pageSize {
		names = append(names, fmt.Sprintf("%04d", i)+strings.Repeat(`"`, 124))
		stock[names[i]] = 1
	}
	s := newScenario(stock)
	s.intercept = func(r admin.Request, apply func() ([]byte, error)) ([]byte, error) {
		if body, err := json.Marshal(r.Body); err != nil || len(body) > bodyLimit {
			t.Errorf("the body has %d bytes (error %v), want at most %d", len(body), err, bodyLimit)
		}
		return apply()
	}
	if got, err := readSKUs(t.Context(), s, names); err != nil || len(got) != len(names) {
		t.Errorf("readSKUs returned %d SKUs and %v, want %d", len(got), err, len(names))
	}
}
