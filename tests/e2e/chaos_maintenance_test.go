package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	// unrecordedSKU is for the test's own reservations, which the campaign does not record.
	unrecordedSKU = "probe"
	// probesPerRouter is so many that each active shard is the home of some of them.
	probesPerRouter = 16

	// soldOutSKU sells out before the first step, and is then requested missedRequests more times.
	soldOutSKU     = "sold-out"
	missedRequests = 5
)

// maintenanceRun is a campaign against the grown layout, during which an operator works.
type maintenanceRun struct {
	*chaosTest
	operator    *impatientOperator
	cluster     *testCluster
	random      *rand.Rand
	auditedSKUs []string // The test has created each of these SKUs once, just before a step.
	probeCount  int
	warehouse   *restockingWarehouse
}

// startMaintenanceRun grows a cluster in three zones, and starts the campaign.
func startMaintenanceRun(t *testing.T, seed uint64, mayKill bool) *maintenanceRun {
	cluster := newTestCluster(t, grownLayout, "--in-use", "1")
	random := testseed.NewRand(seed)
	m := &maintenanceRun{cluster: cluster, random: random, operator: newImpatientOperator(t, cluster, random, mayKill)}
	cluster.start(t)
	cluster.grow(t)
	proctest.CreateSKU(t, cluster.routers[0], unrecordedSKU, 1_000_000)

	// The campaign uses only the routers while it runs, because the nodes and their addresses change.
	campaign := newCampaign(t, seed, cluster.routers)
	m.chaosTest = &chaosTest{t: t, seed: seed, nodes: cluster.nodes, routers: cluster.routers, campaign: campaign}
	campaign.start()
	m.warehouse = startRestocking(t, cluster.routers)
	m.operator.waitForGate(cluster.routers[0])
	return m
}

// runSteps runs steps without a pause between them.
func (m *maintenanceRun) runSteps(steps []maintenanceStep) {
	for _, step := range steps {
		if m.t.Failed() {
			m.t.FailNow()
		}
		sku := fmt.Sprint("audited-", len(m.auditedSKUs))
		if !m.operator.mayKill {
			proctest.CreateSKU(m.t, m.operator.randomNode(), sku, 1)
			m.auditedSKUs = append(m.auditedSKUs, sku)
		}
		began := time.Now()
		step.run()
		m.nodes = m.cluster.nodes
		m.healedAt = append(m.healedAt, time.Now())
		m.t.Logf("%s: %v", step.name, time.Since(began).Round(time.Millisecond))
	}
}

// runRandomSteps runs whole rounds of all steps until the duration is over. If the operator may kill processes,
// a fault follows some of the steps.
func (m *maintenanceRun) runRandomSteps(duration time.Duration) {
	fault := maintenanceStep{"a fault of random processes", func() {
		m.t.Log(m.injectProcessFault(m.random))
		for _, router := range m.routers {
			m.operator.waitForGate(router)
		}
	}}
	for end := time.Now().Add(duration); time.Now().Before(end); {
		for _, step := range m.operator.randomSteps() {
			m.runSteps([]maintenanceStep{step})
			if m.operator.mayKill && m.random.IntN(2) == 0 {
				m.runSteps([]maintenanceStep{fault})
			}
		}
	}
}

// finish checks that every router sells, also after the failure that the cluster claims to tolerate. It then stops the
// campaign, with all nodes running, and checks the audit log.
func (m *maintenanceRun) finish() {
	m.expectEveryRouterSells()
	victims := m.tolerableFailure()
	for _, node := range victims {
		node.Kill(m.t)
	}
	m.expectEveryRouterSells()
	proctest.StartAll(m.t, victims)
	m.waitForProgress()
	m.campaign.stop()
	m.campaign.nodes = m.nodes
	m.warehouse.expectAuditLogHasEachRestock(m.t, m.operator.mayKill)
}

// tolerableFailure returns the nodes of a zone if the status says that the cluster survives its loss, and otherwise one
// node. It fails the test if the cluster claims less than its nodes allow.
func (m *maintenanceRun) tolerableFailure() []*proctest.Process {
	nodesByZone := map[string][]*proctest.Process{}
	for _, node := range m.nodes {
		zone := flagOf(node, "--zone")
		nodesByZone[zone] = append(nodesByZone[zone], node)
	}
	want := api.ZoneSurvivalNo
	if len(nodesByZone) == zoneCount {
		want = api.ZoneSurvivalYes
	}
	await.Eventually(m.t, "the status claims the tolerance that the nodes allow", func() error {
		var status api.Cluster
		if err := getJSON(m.routers[0].Ops, "/v1/cluster", &status); err != nil {
			return err
		}
		if status.FailureTolerance != 1 || status.SurvivesZoneLoss != want {
			return fmt.Errorf("the cluster tolerates %d failures and survives a zone's loss: %s, want 1 and %s; the voters are %v",
				status.FailureTolerance, status.SurvivesZoneLoss, want, activeVoters(&status))
		}
		return nil
	})
	victim := m.operator.randomNode()
	if want == api.ZoneSurvivalYes {
		return nodesByZone[flagOf(victim, "--zone")]
	}
	return []*proctest.Process{victim}
}

func (m *maintenanceRun) expectEveryRouterSells() {
	m.t.Helper()
	for _, router := range m.routers {
		for range probesPerRouter {
			m.expectReservation(router, unrecordedSKU, http.StatusCreated)
		}
	}
}

// expectReservation reserves one unit through one router, and retries until the outcome is known.
func (m *maintenanceRun) expectReservation(router *proctest.Process, sku string, wantStatus int) {
	m.t.Helper()
	m.probeCount++
	key := fmt.Sprint("probe-", m.probeCount)
	body := api.ReserveRequest{SKU: sku, Quantity: 1}
	resp, err := sendWithRetries([]*proctest.Process{router}, 0, clitest.Timeout, func(p *proctest.Process) (apitest.Response, error) {
		return apitest.Call(http.MethodPost, p.HTTP, "/v1/reservations", key, body)
	})
	if err != nil || resp.Status != wantStatus {
		m.t.Fatalf("a reservation of %s through %s returned %d %s (error %v), want %d", sku, router.ID, resp.Status, resp.Body, err, wantStatus)
	}
}

// sellOut creates the missed demand that expectCompleteHistory looks for. Only the sales history records a rejection.
func (m *maintenanceRun) sellOut() {
	router := m.routers[0]
	proctest.CreateSKU(m.t, router, soldOutSKU, 1)
	m.expectReservation(router, soldOutSKU, http.StatusCreated)
	for range missedRequests {
		m.expectReservation(router, soldOutSKU, http.StatusConflict)
	}
	m.expectCompleteHistory()
}

// expectCompleteHistory checks that the audit log has each of the test's changes once, and that the sales report has
// no gap and counts each request once.
func (m *maintenanceRun) expectCompleteHistory() {
	m.t.Helper()
	address := m.routers[0].Ops
	await.Eventually(m.t, "the audit log and the sales report are complete", func() error {
		for _, sku := range m.auditedSKUs {
			var auditLog api.Notes
			if err := getJSON(address, "/v1/diary?sku="+sku, &auditLog); err != nil {
				return err
			}
			if len(auditLog.Data) != 1 {
				return fmt.Errorf("the audit log has %d records of %s, want 1", len(auditLog.Data), sku)
			}
		}
		var sales api.SalesPage
		if err := getJSON(address, "/v1/sales?limit=1000", &sales); err != nil {
			return err
		}
		i := slices.IndexFunc(sales.Data, func(row api.SKUSale) bool { return row.SKU == soldOutSKU })
		if i < 0 || len(sales.Gaps) > 0 || sales.Data[i].Held != 1 || sales.Data[i].MissedDemand != missedRequests {
			return fmt.Errorf("the sales report has the gaps %v and the rows %+v, want no gap, and 1 reserved and %d missed units of %s",
				sales.Gaps, sales.Data, missedRequests, soldOutSKU)
		}
		return nil
	})
}
