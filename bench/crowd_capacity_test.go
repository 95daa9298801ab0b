package bench

import (
	"context"
	"testing"
	"time"
)

// oversellingApplication accepts every call, and interrupts the run at the first reservation.
type oversellingApplication struct{ interrupt context.CancelFunc }

func (a oversellingApplication) tryAcquire(operation) sendFunc { return a.send }
func (a oversellingApplication) acquire() sendFunc             { return a.send }
func (a oversellingApplication) close()                        {}

func (a oversellingApplication) send(k call) callResult {
	if k.op.reserves() {
		a.interrupt()
	}
	return callResult{outcome: Accepted}
}

func TestCapacityMeasurementNoticesOverselling(t *testing.T) {
	cfg := newFakeCluster(t, "").config(CrowdWorkload)
	cfg.Connections = 1
	cfg.CapacityDuration = time.Hour
	r := &benchmarkRun{cfg: cfg, admin: newAdminClient(&cfg), onProgress: serialize(nil), result: Result{Crowd: new(CrowdResult)}}
	defer r.admin.close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	r.measureCapacity(ctx, oversellingApplication{interrupt})
	if got := r.result.Proof.Oversold; got != 1 {
		t.Errorf("the proof counts %d oversold units, want 1", got)
	}
}
