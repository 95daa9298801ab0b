package browser

import (
	"fmt"
	"os"
	"path/filepath"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// jargonWatcher is a script that logs an error for each text of the console that has the API's terms. Its argument is
// the patterns of package jargon. It skips the manual, the commands for operators, and the cells of the user's file.
const jargonWatcher = `(({ignored, forbidden}) => {
	const EXEMPT = 'code, pre, script, noscript, style, table:has(select[name=column0])';
	const userInput = new RegExp(ignored, 'g');
	const patterns = Object.entries(forbidden).map(([kind, pattern]) => [kind, new RegExp(pattern)]);
	patterns.push(['a time of the API', /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/]);
	const checked = new Set();
	function check(node) {
		if (node.nodeType !== Node.TEXT_NODE) return node.childNodes.forEach(check);
		const text = node.data;
		if (!text.includes(' ') || checked.has(text) || !node.parentElement || node.parentElement.closest(EXEMPT)) return;
		checked.add(text);
		const ownWords = text.replace(userInput, '… ');
		// The preview of an import names the file's headings, which can be those of the API.
		const applies = (kind) => kind !== 'the name of a field' || !node.parentElement.closest('.result, .all-rows');
		const [kind] = patterns.find(([kind, pattern]) => applies(kind) && pattern.test(ownWords)) ?? [];
		if (kind) console.error('the console shows ' + kind + ', want only words that staff can act on: ' + text);
	}
	new MutationObserver((changes) => {
		const isConsole = document.getElementById('said') && !location.hash.startsWith('#/docs');
		if (isConsole) changes.forEach((change) => (change.type === 'childList' ? change.addedNodes.forEach(check) : check(change.target)));
	}).observe(document, {childList: true, characterData: true, subtree: true});
})(%s)`

// watchForJargon makes the test fail as soon as any dialog, message or table of the console has the API's terms.
func (b *browser) watchForJargon() {
	b.t.Helper()
	patterns, err := os.ReadFile(filepath.Join("..", "..", "internal", "testutil", "jargon", "patterns.json"))
	if err != nil {
		b.t.Fatal(err)
	}
	script := cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: fmt.Sprintf(jargonWatcher, patterns)}
	if _, err := chromedp.Call(b.ctx, cdppage.AddScriptToEvaluateOnNewDocument, script); err != nil {
		b.t.Fatal(err)
	}
}
