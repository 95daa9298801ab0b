package browser

import "fmt"

// checkFailedStops checks that the console says that sales may continue after a stop or a pause that is incomplete.
func (b *browser) checkFailedStops() {
	const warning = "Sales may continue. To stop them another way"
	const pending = `new Response('{"stopped":true,"done":true,"total":1,"changed":1,"skus":["demo"],"reasons":[],"pending_shards":[1]}\n')`
	for _, response := range []string{`Promise.reject(new TypeError('Failed to fetch'))`, pending} {
		failWrites := fmt.Sprintf(`{
			const send = fetch;
			window.fetch = async (path, how) => (/^v1.(bulk|cluster.stop)/.test(path) ? %s : send(path, how));
		} 0`, response)

		b.visit("/#/skus", `document.body.innerText.includes('Stop all sales')`)
		eval[any](b, failWrites)
		b.clickButton("Stop all sales")
		b.click(`dialog[open] .main`)
		b.waitForText(warning)

		b.visit("/#/sku/demo", `document.body.innerText.includes('Pause demo')`)
		eval[any](b, failWrites)
		b.clickButton("Pause demo")
		b.waitForText(warning)
	}
}
