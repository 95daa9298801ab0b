package main

import (
	"bytes"
	"maps"
	"os"
	"testing"
)

func TestOpenAPILimitsAreCurrent(t *testing.T) {
	const path = "../../documented_limits.go"
	want, err := render("../../../httpapi/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is out of date (error: %v): run go generate ./router/input", path, err)
	}
}

func TestNameWithSeveralRanges(t *testing.T) {
	uses := []use{{"to", "", "text"}, {"to", "Split", "number"}, {"sku", "Line", "name"}, {"sku", "", "name"}}
	want := map[string]string{"to": "text", "Split.to": "number", "sku": "name"}
	if got, err := tableEntries(uses); err != nil || !maps.Equal(got, want) {
		t.Errorf("tableEntries returned %v and %v, want %v", got, err, want)
	}
	if _, err := tableEntries(append(uses, use{"to", "", "time"})); err == nil {
		t.Error("tableEntries accepted two ranges for one parameter, want an error")
	}
}
