package backupcmd

import (
	"testing"

	"stockade/internal/testutil/clitest"
)

func TestMain(m *testing.M) {
	clitest.ClearSettings()
	m.Run()
}
