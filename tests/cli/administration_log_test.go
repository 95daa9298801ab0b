package cli

import (
	"errors"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
)

func TestAdministrationIsLoggedAtEveryLevel(t *testing.T) {
	suite.Require(t, suite.Slow)
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--log-level", "error")...)
	runCLI(t, "sku", "pause", "demo", "--ops-url", "http://"+dev.addrs.Ops).ExpectCodeAndStderr(t, exitOK)
	await.Eventually(t, "the pause is logged", func() error {
		if log := dev.stderr.String(); !strings.Contains(log, "level=INFO msg=administration node=n1 operation=pause") {
			return errors.New(log)
		}
		return nil
	})
}

func TestDevLogsNoAdministrationByDefault(t *testing.T) {
	suite.Require(t, suite.Slow)
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...) // It creates a SKU through the admin port.
	dev.stop(t, exitOK)
	if log := dev.stderr.String(); strings.Contains(log, "administration") {
		t.Errorf("dev logged %q, want no administration line", log)
	}
}
