package manual

import "testing"

func TestAdjustLinks(t *testing.T) {
	for _, c := range []struct{ source, markdown, want string }{
		{"docs/guides/a.md", "[API](../api.md#errors)", "[API](../api.md#errors)"},
		{"docs/guides/a.md", "![Cluster](cluster.svg)", "![Cluster](cluster.svg)"},
		{"docs/guides/a.md", "[all\nchanges](../../CHANGELOG.md#top)", "[all\nchanges](../CHANGELOG.md#top)"},
		{"bench/README.md", "[`a[0]`](../docs/api.md)", "[`a[0]`](../api.md)"},
		{"docs/a.md", "[Here](#here), [Go](https://go.dev/x)", "[Here](#here), [Go](https://go.dev/x)"},
		{"docs/a.md", "[Recipes](contributing/recipes.md#x)", "Recipes (`docs/contributing/recipes.md` in the source repository)"},
		{"docs/a.md", "[`chart/values.yaml`](../deploy/kubernetes/chart/values.yaml)", "`deploy/kubernetes/chart/values.yaml` (in the source repository)"},
		{"CHANGELOG.md", "[Overview](README.md)", "Overview (`README.md` in the source repository)"}, // This is not docs/README.md.
		{"docs/a.md", "```\nhandlers[name](request)\n```", "```\nhandlers[name](request)\n```"},
	} {
		if got := string(adjustLinks(c.source, []byte(c.markdown))); got != c.want {
			t.Errorf("in %s, %q became %q, want %q", c.source, c.markdown, got, c.want)
		}
	}
}
