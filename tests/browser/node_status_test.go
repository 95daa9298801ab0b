package browser

import (
	"fmt"
	"testing"
)

// TestStatusOfImpairedNodes checks that the Cluster page does not show a node as up merely because it responds.
func TestStatusOfImpairedNodes(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.visit("/#/cluster", `document.querySelector('.member-status')?.textContent`)
	for fields, want := range map[string]string{`{lost_files: 'wal was removed'}`: "Files lost", `{cannot_connect: true}`: "Cannot connect"} {
		got := eval[string](b, fmt.Sprintf(`import('./console/cluster-members.js').then(({nodeTable}) => {
			const table = nodeTable();
			table.update([{id: 'n1', alive: true, ...%s}]);
			return table.element.querySelector('.badge').textContent;
		})`, fields))
		if got != want {
			t.Errorf("the status of a node with %s is %q, want %q", fields, got, want)
		}
	}
}
