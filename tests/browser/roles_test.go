package browser

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// createToken creates an API token and returns its secret. adminSecret is empty for a cluster's first token.
func (b *browser) createToken(name, role, adminSecret string, flags ...string) string {
	b.t.Helper()
	args := []string{"token", "create", name, "--role", role, "--ops-url", b.adminURL}
	cmd := exec.Command(program, append(args, flags...)...)
	cmd.Env = append(os.Environ(), "STOCKADE_TOKEN="+adminSecret)
	secret, err := cmd.Output()
	if err != nil {
		b.t.Fatalf("creating the token %s failed: %v", name, err)
	}
	return strings.TrimSpace(string(secret))
}

// checkRoles checks that each role sees exactly the actions that it may use, and that staff can use them.
func (b *browser) checkRoles(adminSecret string) {
	roles := []string{"read", "stock", "staff"}
	for rank, role := range roles {
		// expect checks buttons that need a role.
		expect := func(needed string, buttons ...string) {
			b.t.Helper()
			if index := slices.Index(roles, needed); index >= 0 && index <= rank {
				b.expectButtons(buttons, nil)
			} else {
				b.expectButtons(nil, buttons)
			}
		}
		signedIn := fmt.Sprintf(`document.body.dataset.role === %q && `, role)
		b.visit("/#/skus?token="+b.createToken("a-"+role, role, adminSecret), signedIn+skuListReady)
		b.searchSKUs("scarf", 1)
		b.selectShownSKUs()
		eval[any](b, `document.querySelector('.chosen [aria-haspopup]').click()`)
		expect("read", "Open wallboard")
		expect("stock", "Mark as shipped")
		expect("staff", "Create SKU", "Import", "Stop all sales", "Pause scarf", "Restock", "Set limit", "Delete")

		eval[any](b, `location.hash = '#/find/W-20017'`)
		b.waitForText("Per-buyer limit")
		expect("staff", "Erase personal data", "Reset limit")

		eval[any](b, `location.hash = '#/cluster'`)
		b.waitFor(consolePages[3].ready)
		expect("admin", "Drain")
		if eval[bool](b, `!!document.querySelector('.matrix td button:enabled')`) {
			b.t.Errorf("the role %s can click a cell to transfer leadership", role)
		}
	}
	b.screenshotPage("light-staff")
	b.visit("/#/sku/scarf", `document.querySelector('.hero .number')?.textContent`)
	b.clickButton("Pause scarf")
	b.waitFor(`/Paused.*token a-staff/.test(document.querySelector('.sku-changes tbody tr')?.textContent)`)
	b.visit("/#/diary", `document.querySelector('.diary')?.textContent.includes('Created token a-staffRole: staff')`)
}

// checkRestrictedToken checks that a token with a SKU prefix gets an explanation, and no button that changes anything. The
// manual and a wallboard of the token's SKUs still work.
func (b *browser) checkRestrictedToken(adminSecret string) {
	const explained = `document.querySelector('main h1')?.textContent === 'This token cannot use the console'`
	b.visit("/#/skus?token="+b.createToken("outlet", "admin", adminSecret, "--sku-prefix", "sca"), explained)
	b.screenshotViewport("light-restricted")
	for _, p := range []page{
		{"wall", "#/wall/scarf", `document.querySelector('.tiles .number')?.textContent`},
		{"manual", "#/docs/staff/console", `document.querySelector('.docs table')`},
		{"cluster", "#/cluster", explained},
	} {
		eval[any](b, fmt.Sprintf(`location.hash = %q`, p.path))
		b.waitFor(p.ready)
		want := map[string]string{"wall": "Full screen", "manual": "Sign out", "cluster": "Sign out,Open wallboard"}[p.name]
		b.waitFor(fmt.Sprintf(`%s.map((e) => e.textContent).join() === %q`, displayedButtons, want))
	}
}
