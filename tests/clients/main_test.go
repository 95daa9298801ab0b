package clients

import (
	"testing"

	"stockade/internal/testutil/proctest"
)

func TestMain(m *testing.M) { proctest.Main(m) }
