package main

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "record new operations and new last arguments in "+argumentOrderPath)

// argumentOrderPath has a line for each operation, with its ID and its arguments.
const argumentOrderPath = "testdata/argument_order.txt"

// TestArgumentsKeepTheirPositions checks that new arguments only follow the recorded ones, because callers can pass them by
// position. The flag -update cannot move an argument.
func TestArgumentsKeepTheirPositions(t *testing.T) {
	api, err := readSpec("../../../httpapi/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	operations, err := api.Operations()
	if err != nil {
		t.Fatal(err)
	}
	recorded, err := os.ReadFile(argumentOrderPath)
	if err != nil {
		t.Fatal(err)
	}
	current := make(map[string][]string)
	for _, op := range operations {
		current[op.ID] = []string{op.ID}
		for _, f := range op.Fields {
			current[op.ID] = append(current[op.ID], f.Name)
		}
	}
	for line := range strings.Lines(string(recorded)) {
		was := strings.Fields(line)
		if now := current[was[0]]; len(now) < len(was) || !slices.Equal(now[:len(was)], was) {
			t.Errorf("the arguments %v have become %v: append each new one to the operation's x-added in openapi.json", was, now)
		}
	}
	if t.Failed() {
		return
	}
	var want strings.Builder
	for _, id := range slices.Sorted(maps.Keys(current)) {
		want.WriteString(strings.Join(current[id], " ") + "\n")
	}
	if *update {
		if err := os.WriteFile(argumentOrderPath, []byte(want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(recorded) != want.String() {
		t.Errorf("%s lacks new arguments: run go test ./router/client/internal/generate -update", argumentOrderPath)
	}
}
