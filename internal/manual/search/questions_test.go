package search

import (
	"strings"
	"testing"
)

// TestSymptomsFindTheirRunbooks searches for the words of the console and of operators, instead of an alert's name.
func TestSymptomsFindTheirRunbooks(t *testing.T) {
	for query, alert := range map[string]string{
		"node is down":          "StockadeDown",
		"a node is down":        "StockadeDown",
		"node down":             "StockadeDown",
		"node n2 is down":       "StockadeDown",
		"n2 is not responding":  "StockadeDown",
		"router is down":        "StockadeDown",
		"shard 2 has no leader": "StockadeShardWithoutLeader",
		"the network is slow":   "StockadeSlowNetwork",
		"certificate expired":   "StockadeCertificateEnds",
	} {
		expectAmongFirst(t, 1, query, func(r Result) bool { return r.Page == "runbooks/"+alert+".md" })
	}
}

func TestQuestionsFindTheirSections(t *testing.T) {
	for query, section := range map[string]string{
		"how long does a reservation last":         "guides/how-it-works.md#how-long-a-reservation-lasts",
		"default reservation expiry":               "guides/how-it-works.md#how-long-a-reservation-lasts",
		"change the reservation timeout":           "guides/how-it-works.md#how-long-a-reservation-lasts",
		"how do I make a backup":                   "guides/operate.md#create-a-backup",
		"what happens when a payment arrives late": "guides/checkout.md#when-a-payment-arrives-late",
		"customer paid but no order":               "staff/console.md#help-a-customer",
		"which ports to open":                      "guides/deploy.md#open-the-ports",
		"revoke a token":                           "operations/security.md#change-rotate-and-revoke-tokens",
	} {
		expectAmongFirst(t, 3, query, func(r Result) bool { return strings.HasPrefix(r.Page+"#"+r.Anchor, section) })
	}
}
