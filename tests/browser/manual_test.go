package browser

import "testing"

// TestManualFiles checks the images of the served manual, a page from outside the directory docs, and a link to a text file.
func TestManualFiles(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1", "--seed", "none"))
	for _, page := range []string{"guides/how-it-works", "staff/console"} {
		b.visit("/#/docs/"+page, `document.querySelector('.docs img')?.naturalWidth > 0`)
	}

	b.visit("/#/docs/clients", `document.querySelector('.docs table')`)
	b.click(`.docs a[href="#/docs/router/client/python/README"]`)
	b.waitFor(`document.querySelector('.docs h1').textContent.includes('Python')`)

	b.visit("/#/docs/operations/monitoring", `document.querySelector('.docs table')`)
	b.click(`.docs a[href="console/deploy/prometheus/alerts.yml"]`)
	b.waitForText("alert: StockadeDown")
}
