package browser

import (
	"fmt"
	"strings"
)

// checkResumeAfterRestore checks that the dialog names the re-entry if a restore has stopped the sales. The script opens the
// dialog before the next update of the page can hide the banner.
func (b *browser) checkResumeAfterRestore() {
	for by, wantWarning := range map[string]bool{"restore": true, "token maria": false} {
		b.visit("/#/skus", `document.body.innerText.includes('Stop all sales')`)
		text := eval[string](b, fmt.Sprintf(`import('./console/sales.js').then(({showStop}) => {
			showStop({since: '2026-11-27T18:00:00Z', by: %q});
			document.querySelector('p.stopped button').click();
			const dialog = document.querySelector('dialog[open]');
			dialog.close();
			return dialog.textContent;
		})`, by))
		if !strings.Contains(text, "Resume all sales?") || strings.Contains(text, "stockade reenter") != wantWarning {
			b.t.Errorf("after a stop by %s, the dialog says %q, want a warning only after a restore", by, text)
		}
	}
}
