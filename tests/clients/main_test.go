package clients

import (
	"testing"

	"stockade/tests/harness/proctest"
)

func TestMain(m *testing.M) { proctest.Main(m) }
