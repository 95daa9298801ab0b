//go:build unix

package cli

// This part of the shelf test follows docs/operations/restore.md after the loss of all disks, with API tokens, a webhook, a
// file and PostgreSQL. Each run omits one command, or leaves the exporters running. Its rules are:
//   - A step fails only if its error names the omitted command. The procedure then continues with that command.
//   - In the end, the stock equals the shelf, and every destination has each order once.

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/pgtest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/internal/testutil/testseed"
	"stockade/router/access"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// procedureShifts is the number of shifts before the backup, and also after it.
const procedureShifts = 4

// lastBuyer places the last order of the old cluster, which gets a new ID in the re-entry.
const lastBuyer = "last before the disaster"

// restoreProcedure is one run of the manual.
type restoreProcedure struct {
	*shelfDisaster
	dataPort, adminPort *loadBalancer
	tokenFiles          map[string]string // By name.
	destinations        *shelfDestinations
	markerOrders        int // The orders that are not part of the simulation.
}

// procedureStep is a command of the manual, or the use of its result.
type procedureStep struct {
	name     string
	mentions string // The text with which an error names this step.
	run      func() error
}

func TestShelfRestoreProcedure(t *testing.T) {
	suite.Require(t, suite.Full)
	db := pgtest.Start(t)
	adminToken, _ := access.GenerateToken("ops")
	t.Setenv("STOCKADE_TOKEN", adminToken) // Some commands bypass the load balancers.
	for i, c := range []struct {
		omitted              string
		exportersRun, goesOn bool
	}{
		{goesOn: true},
		{goesOn: true, exportersRun: true},
		{omitted: "backup verify", goesOn: true},
		{omitted: "health", goesOn: true},
		{omitted: "token create ops"},
		{omitted: "restore"},
		{omitted: "reenter"},
		{omitted: "reenter", exportersRun: true},
		{omitted: "token create shop"},
		{omitted: "token create events"},
		{omitted: "resume-sales"},
		{omitted: "events --after"},
	} {
		t.Run(fmt.Sprintf("omitted=%s,exporters run=%t", c.omitted, c.exportersRun), func(t *testing.T) {
			t.Parallel()
			p := runUntilDisasterWithExporters(t, rand.New(rand.NewPCG(testseed.Seed(t), uint64(i))), db, !c.exportersRun)
			if !c.exportersRun {
				p.destinations.stop()
			}
			p.cluster = p.startCluster(t)
			p.cluster.advanceClock(p.now.Add(shiftDuration))
			if wasStopped := p.follow(c.omitted); wasStopped == c.goesOn {
				t.Errorf("an error has stopped the procedure: %t, want %t", wasStopped, !c.goesOn)
			}
			p.destinations.warehouse.awaitSnapshotOf(t, lastBuyer)
			p.compareAllShelves()
			p.destinations.expectOrders(p.countOrders())
		})
	}
}

// startCluster starts an empty cluster behind the load balancers.
func (p *restoreProcedure) startCluster(t *testing.T) *shelfCluster {
	c := startShelfCluster(t, 2)
	c.addrs.HTTP = p.dataPort.forwardTo(c.addrs.HTTP)
	c.addrs.Ops = p.adminPort.forwardTo(c.addrs.Ops)
	return c
}

// runUntilDisasterWithExporters takes a backup, continues, and stops the cluster. One order is an open reservation in the
// backup. If the webhook lags, it lacks the last orders.
func runUntilDisasterWithExporters(t *testing.T, rnd *rand.Rand, db *pgtest.Server, webhookLags bool) *restoreProcedure {
	p := &restoreProcedure{dataPort: startLoadBalancer(t), adminPort: startLoadBalancer(t), tokenFiles: map[string]string{}}
	s := newShelfSimulation(t, rnd, p.startCluster(t), reportsEachOrder)
	p.shelfDisaster = &shelfDisaster{shelfSimulation: s, backup: filepath.Join(t.TempDir(), "stockade.backup")}
	adminToken := os.Getenv("STOCKADE_TOKEN")
	p.tokenFiles["ops"] = testfile.Write(t, "ops.token", adminToken)
	p.adminPort.useToken(adminToken)
	s.mustRun("token", "create", "ops", "--role", "admin", "--from-file", p.tokenFiles["ops"])
	p.dataPort.useToken(p.createToken("shop", "sell"))
	p.destinations = startShelfDestinations(t, db, s.cluster.addrs.HTTP, p.createToken("events", "read"))
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, s.cluster.addrs.Ops, "/v1/skus/"+markerSKU, "", map[string]any{"on_hand": 100})
	for shift := 1; shift <= procedureShifts; shift++ {
		s.runShift(shift == procedureShifts)
	}
	open, err := p.reserveMarker("open in the backup")
	if err != nil {
		t.Fatal(err)
	}
	s.mustRun("backup", p.backup)
	p.confirmMarker(open)
	s.shops[0].isBeforeDisaster = true
	for shift := 1; shift <= procedureShifts; shift++ {
		if shift == procedureShifts/2 && webhookLags {
			p.destinations.expectOrders(p.countOrders())
			p.destinations.webhook.stop()
		}
		s.runShift(shift == procedureShifts)
	}
	s.shops[0].isBeforeDisaster = false
	if err := p.checkOut(lastBuyer); err != nil {
		t.Fatal(err)
	}
	p.destinations.expectOrders(p.countOrders())
	s.cluster.stop(t, exitOK)
	return p
}

func (p *restoreProcedure) countOrders() int { return p.tally["sales"] + p.markerOrders }

func (p *restoreProcedure) createToken(name, role string) string {
	created := p.tryToRun("token", "create", name, "--role", role)
	created.ExpectCodeAndStderr(p.t, exitOK)
	p.tokenFiles[name] = testfile.Write(p.t, name+".token", created.Stdout)
	return strings.TrimSpace(created.Stdout)
}

// reserveMarker returns the ID of a buyer's new reservation, or its rejection with the explanation of the code.
func (p *restoreProcedure) reserveMarker(buyer string) (string, error) {
	cart := api.ReserveRequest{SKU: markerSKU, Quantity: 1, BuyerID: buyer}
	response, err := apitest.Call(http.MethodPost, p.cluster.addrs.HTTP, "/v1/reservations", "", cart)
	if err != nil {
		p.t.Fatal(err)
	}
	if response.Status != http.StatusCreated {
		var problem api.Problem
		response.Decode(p.t, &problem)
		return "", errors.New(problem.Detail + runCLI(p.t, "explain", problem.Code).Stdout)
	}
	var reservation api.Reservation
	response.Decode(p.t, &reservation)
	return reservation.ID, nil
}

func (p *restoreProcedure) confirmMarker(id string) {
	apitest.MustCall(p.t, http.StatusOK, http.MethodPost, p.cluster.addrs.HTTP, "/v1/reservations/"+id+"/confirm", "", nil)
	p.markerOrders++
}

func (p *restoreProcedure) checkOut(buyer string) error {
	id, err := p.reserveMarker(buyer)
	if err == nil {
		p.confirmMarker(id)
	}
	return err
}

func (p *restoreProcedure) steps() []procedureStep {
	command := func(args ...string) func() error {
		return func() error { return errorOf(p.tryToRun(args...)) }
	}
	register := func(name, role string) procedureStep {
		run := command("token", "create", name, "--role", role, "--from-file", p.tokenFiles[name])
		return procedureStep{"token create " + name, "stockade token create", run}
	}
	return []procedureStep{
		{"backup verify", "", func() error { return errorOf(runCLI(p.t, "backup", "verify", p.backup)) }},
		{"health", "", command("health", "--cluster", "--wait", "10m")},
		register("ops", "admin"),
		{"restore", "stockade restore", command("restore", p.backup, "--yes")},
		{"reenter", "stockade reenter", command("reenter", p.backup, p.destinations.filePath, "--yes")},
		register("shop", "sell"),
		register("events", "read"),
		{"resume-sales", "stockade cluster resume-sales", command("cluster", "resume-sales")},
		{"checkout", "", func() error { return p.checkOut("first after the restore") }},
		{"events", "", p.destinations.readOffers},
		{"events --after", "--after", p.destinations.acceptOffers},
		{"export", "", p.destinations.checkNoneWaits},
	}
}

func errorOf(result clitest.Result) error {
	if result.ExitCode != exitOK {
		return errors.New(result.Stdout + result.Stderr)
	}
	return nil
}

// follow runs all steps except one, and reports whether an error has demanded that step.
func (p *restoreProcedure) follow(omittedName string) (wasStopped bool) {
	var omitted *procedureStep
	for _, step := range p.steps() {
		if step.name == omittedName {
			omitted = &step
			continue
		}
		err := step.run()
		if err != nil && omitted != nil && !wasStopped && omitted.mentions != "" && strings.Contains(err.Error(), omitted.mentions) {
			wasStopped = true
			err = errors.Join(omitted.run(), step.run())
		}
		if err != nil {
			p.t.Fatalf("the step %q failed, want success or an error that names the omitted step: %v", step.name, err)
		}
	}
	return wasStopped
}
