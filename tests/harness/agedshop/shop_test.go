package agedshop

import (
	"bytes"
	"testing"
	"time"

	"stockade/raftfsm"
)

var testTime = time.Date(2030, time.March, 1, 12, 0, 0, 0, time.UTC)

func backupOf(t *testing.T, shop *Shop) []byte {
	t.Helper()
	var backup bytes.Buffer
	if err := shop.WriteBackup(&backup); err != nil {
		t.Fatal(err)
	}
	return backup.Bytes()
}

func TestBackupIsValid(t *testing.T) {
	for _, active := range []int{1, Shards} {
		shop := Generate(t, Config{Orders: 3001, ActiveShards: active, Now: testTime})
		_, totals, err := raftfsm.VerifyBackup(bytes.NewReader(backupOf(t, shop)), nil)
		if want := len(shop.SKUs) + 1; err != nil || totals.SKUs != want {
			t.Errorf("%d active shards: VerifyBackup returned %d SKUs and %v, want %d SKUs", active, totals.SKUs, err, want)
		}
		orders := 0
		for _, state := range shop.Ledgers {
			orders += state.Stats().Receipts
		}
		// The newest orders can still have records instead of receipts.
		if orders > shop.Orders || orders < shop.Orders-ordersPerBatch {
			t.Errorf("%d active shards: the ledgers have %d receipts, want about %d", active, orders, shop.Orders)
		}
	}
}

func TestSeedDeterminesTheShop(t *testing.T) {
	generate := func(seed uint64) []byte {
		return backupOf(t, Generate(t, Config{Orders: 500, Seed: seed, ActiveShards: 2, Now: testTime}))
	}
	first := generate(1)
	if !bytes.Equal(first, generate(1)) {
		t.Error("the same seed generated different backups, want identical ones")
	}
	if bytes.Equal(first, generate(2)) {
		t.Error("two seeds generated identical backups, want different ones")
	}
}
