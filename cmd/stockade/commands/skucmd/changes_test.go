package skucmd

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
		`{"replayed":true,"detail":{"quantity":50,"replayed":true}}`:             "\treplay, already applied\tquantity 50\n",
		`{"sku_uncertain":true}`:                                                 "may not concern this SKU",

		`{"operation":"put_sku","after":{"on_hand":5,"paused":false}}`:       "\tCreation\tcreated with on_hand 5\t",
		`{"operation":"put_sku","after":{"on_hand":0,"tracked":false}}`:      "\tCreation\tcreated\t",
		`{"operation":"put_sku","before":{"low_at":1},"after":{"low_at":2}}`: "\tPolicy change\tlow_at 1 → 2\t",
		`{"operation":"put_sku","replayed":true,"detail":{"low_at":2}}`:      "\tPolicy change\treplay",
		`{"operation":"delete_sku","before":{"on_hand":5,"paused":true}}`:    "\tDeletion\tdeleted with on_hand 5\t",
		`{"operation":"change_skus","detail":{"delta":-1}}`:                  "\tBulk adjustment\t1 unit removed\t",
		`{"operation":"change_skus","detail":{"delta":5}}`:                   "\tBulk adjustment\t5 units added\t",
		`{"operation":"change_skus","detail":{"paused":true}}`:               "\tBulk pause\tpaused\t",
		`{"operation":"change_skus","detail":{"paused":false}}`:              "\tBulk resume\tresumed\t",
		`{"operation":"change_skus","detail":{"delete":true}}`:               "\tBulk deletion\tdeleted\t",
		`{"operation":"stop_sales"}`:                                         "\tStop sales\t-\t",

		`{"operation":"change_skus","detail":{"delta":-10,"allow_negative":true}}`: "\t10 units removed (shortfall allowed)\t",
		`{"operation":"undo_change","detail":{"import":true,"undo":"k"}}`:          "\timport undone\tundo of import \"k\"\n",

		`{"detail":{"import":true},"before":{"low_at":2},"after":{"low_at":1}}`: "\timport undone: low_at 2 → 1\t",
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

func TestEmptyListOfChangesNamesItsLimits(t *testing.T) {
	var out strings.Builder
	showSKUChanges(&out, "hat", nil)
	if want := "not restored from backups"; !strings.Contains(out.String(), want) {
		t.Errorf("an empty list is shown as %q, want %q in it", out.String(), want)
	}
}
