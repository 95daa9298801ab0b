package cli

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
)

// objectionShop runs commands against a cluster of one node.
type objectionShop struct {
	t     *testing.T
	addrs addresses
}

func startObjectionShop(t *testing.T) *objectionShop {
	t.Helper()
	suite.Require(t, suite.Slow)
	return &objectionShop{t, startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs}
}

func (s *objectionShop) args(commandLine string) []string {
	const commandWords = 2 // The address precedes any "--".
	return slices.Insert(strings.Fields(commandLine), commandWords, "--ops-url", "http://"+s.addrs.Ops)
}

func (s *objectionShop) run(commandLine string) clitest.Result {
	s.t.Helper()
	return runCLI(s.t, s.args(commandLine)...)
}

// mustRun runs a command that must succeed, and returns its standard output.
func (s *objectionShop) mustRun(commandLine string) string {
	s.t.Helper()
	got := s.run(commandLine)
	if got.ExitCode != exitOK {
		s.t.Fatalf("%s returned %+v, want success", commandLine, got)
	}
	return got.Stdout
}

// startDraw creates a SKU whose draw of one day has just begun.
func (s *objectionShop) startDraw(sku string) {
	s.t.Helper()
	s.mustRun("sku put " + sku + " --on-hand 7 --sale-starts-at now --draw-seconds 86400")
}

func (s *objectionShop) schedule(sku string) {
	s.t.Helper()
	s.mustRun("sku put " + sku + " --on-hand 7 --sale-starts-at 2099-01-05T20:00:00Z")
}

func (s *objectionShop) interruptDraw(sku string) {
	s.t.Helper()
	s.startDraw(sku)
	s.mustRun("sku bulk " + sku + " --pause --idempotency-key " + sku)
}

func (s *objectionShop) sellAndPause(sku string) {
	s.t.Helper()
	s.mustRun("sku put " + sku + " --on-hand 7")
	var order api.Reservation
	request := api.ReserveRequest{SKU: sku, Quantity: 4}
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPost, s.addrs.HTTP, "/v1/reservations", client.NewKey(), request).Decode(s.t, &order)
	apitest.MustCall(s.t, http.StatusOK, http.MethodPost, s.addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
	s.mustRun("sku pause " + sku)
}

func (s *objectionShop) endSaleWithWaitlist(sku string) {
	s.t.Helper()
	s.mustRun("sku put " + sku + " --on-hand 0")
	entry := api.ReserveRequest{SKU: sku, Quantity: 1, BuyerID: "ann"}
	apitest.MustCall(s.t, http.StatusCreated, http.MethodPost, s.addrs.HTTP, "/v1/waitlist", client.NewKey(), entry)
	await.Until(s.t, "the SKU shows its waitlist", func() bool { return strings.Contains(s.mustRun("sku get "+sku+" --json"), `"waiting":1`) })
	s.mustRun("sku set " + sku + " --sale-ends-at now")
}

func (s *objectionShop) createGroupMember(sku string) {
	s.t.Helper()
	s.mustRun("sku put member-" + sku + " --on-hand 7 --max-per-buyer 1 --limit-group Group-" + sku)
}

// TestCommandsStopAtObjections checks that only --allow overrides an objection, and that a dry run and a prompt fail like
// the change itself.
func TestCommandsStopAtObjections(t *testing.T) {
	addrs := startObjectionShop(t).addrs
	const pastStart = " --sale-starts-at 2020-01-05T20:00:00Z"
	const nextDraw = " --sale-starts-at 2099-01-05T20:00:00Z --sale-ends-at 2099-01-06T20:00:00Z --draw-seconds 60"
	for name, test := range map[string]struct {
		prepare    func(s *objectionShop, sku string)
		command    string // NAME stands for the name of the case, which is also its SKU.
		code       string
		hasPreview bool
	}{
		"set":         {(*objectionShop).schedule, "sku set NAME" + pastStart, api.ObjectionStartInPast, false},
		"replace":     {(*objectionShop).schedule, "sku put NAME --replace" + pastStart, api.ObjectionStartInPast, false},
		"create":      {(*objectionShop).createGroupMember, "sku put NAME --on-hand 1 --max-per-buyer 1 --limit-group group-NAME", api.ObjectionSimilarLimitGroup, false},
		"resume":      {(*objectionShop).interruptDraw, "sku resume NAME", api.ObjectionInterruptedDraw, false},
		"delete":      {(*objectionShop).sellAndPause, "sku delete NAME", api.ObjectionSoldUnits, true},
		"bulk-delete": {(*objectionShop).sellAndPause, "sku bulk NAME --delete", api.ObjectionSoldUnits, true},
		"bulk-draw":   {(*objectionShop).endSaleWithWaitlist, "sku bulk NAME" + nextDraw, api.ObjectionOldWaitlist, true},
		"undo":        {(*objectionShop).interruptDraw, "sku undo NAME", api.ObjectionInterruptedDraw, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := &objectionShop{t, addrs}
			test.prepare(s, name)
			command := strings.ReplaceAll(test.command, "NAME", name)
			override := "--allow " + test.code
			rejected := s.run(command + " --yes")
			rejected.ExpectCodeAndStderr(t, exitError, override)
			if test.hasPreview {
				s.expectPreviewsFailLike(rejected, command)
				s.mustRun(command + " --dry-run " + override)
			}
			s.mustRun(command + " " + override)
		})
	}
}

// expectPreviewsFailLike checks the dry run and the prompt of a command that has met an objection.
func (s *objectionShop) expectPreviewsFailLike(rejected clitest.Result, command string) {
	s.t.Helper()
	for flags, want := range map[string]string{"--dry-run": rejected.Stderr, "--dry-run --json": s.run(command + " --json").Stderr} {
		if got := s.run(command + " " + flags); got.ExitCode != exitError || got.Stderr != want || got.Stdout == "" {
			s.t.Errorf("%s returned %+v, want a preview and the error %q", flags, got, want)
		}
	}
	output, err := runOnTerminal(s.t, "yes\n", s.args(command)...)
	if err == nil || !strings.Contains(rejected.Stderr, err.Error()) || strings.Contains(output, "to continue") {
		s.t.Errorf("on a terminal, the command printed %q and returned %v, want no prompt and the error %q", output, err, rejected.Stderr)
	}
}

// TestResumeSalesNamesThePausedSKUs also follows the steps that the command prints.
func TestResumeSalesNamesThePausedSKUs(t *testing.T) {
	s := startObjectionShop(t)
	s.startDraw("shoe")
	s.mustRun("cluster stop-sales")
	if got := s.mustRun("cluster resume-sales --allow interrupted-draw"); strings.Contains(got, "shoe") {
		t.Errorf("with --allow, the command printed %q, want no paused SKU", got)
	}

	s.mustRun("cluster stop-sales")
	var steps []string
	for line := range strings.Lines(s.mustRun("cluster resume-sales --yes")) {
		if step, isStep := strings.CutPrefix(line, "  stockade "); isStep {
			steps = append(steps, strings.Replace(step, "TIME", "2099-01-05T20:00:00Z", 1))
		}
	}
	if got := s.mustRun("sku availability shoe --strong"); !strings.Contains(got, "paused") {
		t.Errorf("after sales have resumed, the availability is %q, want a pause", got)
	}
	for _, step := range steps {
		s.mustRun(step)
	}
	if got := s.mustRun("sku availability shoe --strong"); !strings.Contains(got, "opens at 2099") {
		t.Errorf("after the steps %q, the availability is %q, want a new start", steps, got)
	}
}

func TestCommandsFailWithoutEffect(t *testing.T) {
	s := startObjectionShop(t)
	s.mustRun("sku put kit --components demo=1")
	for _, command := range []string{"reset-buyers kit", "clear-waitlist kit", "buyer kit ann --reset", "ship kit --sold-before now"} {
		s.run("sku "+command).ExpectCodeAndStderr(t, exitError, "sku-has-components")
	}
	s.run("sku bulk --prefix DEMO --pause").ExpectCodeAndStderr(t, exitError, "--prefix")
	s.run("sku bulk --filter shortfall --pause").ExpectCodeAndStderr(t, exitOK)
}
