package browser

import "fmt"

// These JavaScript expressions replace a response that has arrived. They can use it as "response", and send its request
// again with "repeat".
const (
	brokenConnection = `Promise.reject(new TypeError('Failed to fetch'))`
	brokenBody       = `new Response(new ReadableStream({pull: (body) => body.error(new TypeError('network error'))}), {headers: response.headers})`
	gatewayError     = `new Response('<h1>Bad Gateway</h1>', {status: 502})`
	repeatedRequest  = `repeat()` // A browser repeats a request by itself if a reused connection breaks.
)

// loseNextResponse lets the server apply the next write whose path contains a text, and gives the page the replacement.
func (b *browser) loseNextResponse(pathPart, replacement string) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf(`{ const send = fetch; window.fetch = async (path, how) => {
		if ((how?.method ?? 'GET') === 'GET' || !path.includes(%q)) return send(path, how);
		window.fetch = send;
		const repeat = () => send(path, how);
		const response = await send(path, how);
		await response.text();
		return %s;
	} } 0`, pathPart, replacement))
}

// checkLostResponses loses the response to a dialog's write in each way. The retry must then succeed.
func (b *browser) checkLostResponses() {
	const saysUnknown = `document.querySelector('dialog[open] [role=alert]').textContent.includes('may or may not have been applied')`
	for i, replacement := range []string{brokenConnection, brokenBody, gatewayError} {
		sku := fmt.Sprint("lost-", i)
		b.startCreatingSKU(sku)
		b.loseNextResponse("v1/skus/"+sku, replacement)
		b.clickButton("Create")
		b.waitFor(saysUnknown)
		b.clickButton("Create")
		b.waitFor(fmt.Sprintf(`location.hash === '#/sku/%s'`, sku))
	}

	// The rejection of an automatic retry says nothing about the first attempt.
	b.startCreatingSKU("timed-out")
	eval[any](b, `{ const send = fetch; let attempts = 0; window.fetch = async (path, how) => {
		if (how?.method !== 'PUT') return send(path, how);
		if (++attempts === 1) return Response.json({code: 'outcome-unknown'}, {status: 504});
		return Response.json({code: 'shard-unavailable', detail: 'Nothing was changed.'}, {status: 503});
	} } 0`)
	b.clickButton("Create")
	b.waitFor(saysUnknown)
}

// checkLostImportResponses checks that the page reports an import as applied, although its response was lost.
func (b *browser) checkLostImportResponses() {
	b.visit("/#/skus", skuListReady)
	for i, replacement := range []string{brokenBody, gatewayError, repeatedRequest} {
		file := fmt.Sprintf("lost-%d.csv", i)
		b.uploadFile(file, "sku,qty\nlamp,2\n")
		b.setImportOption("numbers", "delivery")
		b.setImportOption("delivery", file)
		b.loseNextResponse("plan=", replacement)
		b.clickButton("Import 1 SKU")
		b.waitForMessage(file + " has been imported")
	}
}
