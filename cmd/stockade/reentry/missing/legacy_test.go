package missing

import "testing"

func TestListWithEscapedSKUs(t *testing.T) {
	const escaped = `t<U+0065>e`
	newFixture(t).expectResults(t, map[string]readCase{
		"all kinds of items": {[]string{`{"id":"$new1","lines":[{"sku":"` + escaped + `","quantity":1}]}
{"id":"delivery","change":"restock","sku":"` + escaped + `","units":5}
{"sku":"` + escaped + `","on_hand":104}`}, `
a:1 order $new1 "" "" was: unchanged:false [{tee 1 0 0 0}]
a:2 restock delivery tee 5
a:3 total tee 104`},
	})
}
