package problems

import (
	"os"
	"strings"
	"testing"
)

// TestConsoleHasTheSameSalesWarning keeps the console from adding a second warning to that of the server.
func TestConsoleHasTheSameSalesWarning(t *testing.T) {
	script, err := os.ReadFile("../console/assets/wording.js")
	if err != nil || !strings.Contains(string(script), "'"+SalesMayContinue+"'") {
		t.Errorf("wording.js lacks the text %q (error: %v)", SalesMayContinue, err)
	}
}
