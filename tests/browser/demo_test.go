package browser

import (
	"net/http"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
)

// checkDemoHasNoDeadEnd checks the states in which a visitor of the demo could be stuck. It ends the demo's sales.
func (b *browser) checkDemoHasNoDeadEnd() {
	b.runSteps(
		step{"only leader", b.checkFailoverButtonOfOnlyLeader},
		step{"sale with a node down", b.checkSaleWithNodeDown},
		step{"erasure with a node down", b.checkErasureWithNodeDown},
		step{"outage", b.checkStartAfterOutage},
		step{"first token", b.checkFirstTokenInDemo},
	)
}

// outlastElections gives the page's requests a long timeout until the current step ends.
func (b *browser) outlastElections() {
	t := b.t
	setHeaders := func(headers network.Headers) {
		if _, err := chromedp.Call(b.ctx, network.SetExtraHTTPHeaders, network.SetExtraHTTPHeadersParams{Headers: headers}); err != nil {
			t.Fatal(err)
		}
	}
	setHeaders(network.Headers{"X-Timeout-Ms": requestTimeoutMs})
	t.Cleanup(func() { setHeaders(network.Headers{}) })
}

// checkFailoverButtonOfOnlyLeader checks that the button offers another node if the console's own node leads every shard.
func (b *browser) checkFailoverButtonOfOnlyLeader() {
	label := eval[string](b, `import('./console/demo-failover.js').then(({failoverButton}) => {
		const button = failoverButton();
		const nodes = [{id: 'n1', alive: true}, {id: 'n2', alive: true}];
		button.update({demo: true, node: 'n1', sku: {buckets: [{shard: 0}]}, cluster: {nodes, shards: [{leader: 'n1'}]}});
		return button.element.textContent;
	})`)
	if label != "Kill a follower" {
		b.t.Errorf("the button says %q, want it to offer a follower", label)
	}
}

// checkStartAfterOutage checks that the Sale page can start the killed nodes while it has no SKU to show.
func (b *browser) checkStartAfterOutage() {
	b.visit("/#/", consolePages[0].ready)
	killed := []string{"n2", "n3"}
	for _, node := range killed {
		b.callAPI(http.MethodPost, b.adminURL+"/v1/demo/"+node+"/kill", "", nil)
	}
	b.waitFor(`document.querySelectorAll('.nodes .bad').length === 2 && document.querySelector('#health').matches('.severe')`)
	b.visit("/#/", `document.querySelector('.empty h1')?.innerText === 'Live data is unavailable'`)
	b.expectButtons([]string{"Start n2", "Start n3"}, nil)
	b.checkViewModes("demo-outage")
	for _, node := range killed {
		b.clickButton("Start " + node)
	}
	b.waitFor(consolePages[0].ready + ` && !document.querySelector('.nodes .bad')`)
}

func (b *browser) checkFirstTokenInDemo() {
	b.signIn(b.createToken("boss", "admin", ""))
	b.waitForText("The demo’s buyers have stopped")
	b.screenshotViewport("light-demo-with-token")
}
