package main

import (
	"encoding/json"
	"strings"
	"testing"

	"stockade/router/api"
)

func TestShowSKUChanges(t *testing.T) {
	for entry, want := range map[string]string{
		`{"before":{"on_hand":5,"version":1},"after":{"on_hand":4,"version":2}}`: "\ton_hand 5 → 4\t-\n",
		`{"detail":{"delta":-1,"changed":120,"refused":3,"more_skus":20}}`:       "\t-\tchanged 120, delta -1, rejected 3\n",
		`{"target":{"sku":"cup"},"before":{"on_hand":5},"after":{"on_hand":4}}`:  "\treceived units from cup\t",
		`{"detail":{"delta":-1,"undo":"k"}}`:                                     "\treverted the change \"k\"\t",
		`{"sku_uncertain":true}`:                                                 "may not concern this SKU",
	} {
		entries := make([]api.Note, 1)
		if err := json.Unmarshal([]byte(entry), &entries[0]); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		showSKUChanges(&out, "hat", entries)
		if !strings.Contains(out.String(), want) {
			t.Errorf("the entry %s is shown as %q, want %q in it", entry, out.String(), want)
		}
	}
}
