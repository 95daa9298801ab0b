package input

import (
	"strings"

	"stockade/router"
	"stockade/shard/shardrpc"
)

// flagsByFilterName maps the words of the filter parameter to properties of a SKU.
var flagsByFilterName = map[string]shardrpc.SKUFlag{
	"paused":    shardrpc.FlagPaused,
	"sold_out":  shardrpc.FlagSoldOut,
	"opens":     shardrpc.FlagSaleNotStarted,
	"ends":      shardrpc.FlagHasSaleEnd,
	"limited":   shardrpc.FlagHasPurchaseLimit,
	"low":       shardrpc.FlagLowStock,
	"shortfall": shardrpc.FlagShortfall,
	"tracked":   shardrpc.FlagTracked,
}

func isFilter(text string) bool {
	for word := range strings.SplitSeq(text, ",") {
		if text != "" && flagsByFilterName[strings.TrimPrefix(word, "not_")] == 0 {
			return false
		}
	}
	return true
}

// ParseSelection builds a selection of SKUs from the parameters prefix, search and filter, which must be valid.
func ParseSelection(prefix, search, filter string) router.SKUSelection {
	s := router.SKUSelection{Prefix: prefix}
	if words := strings.Fields(strings.ToLower(NormalizeSKU(search))); len(words) > 0 {
		s.Words = words
	}
	for word := range strings.SplitSeq(filter, ",") {
		if trait, negated := strings.CutPrefix(word, "not_"); negated {
			s.ExcludedFlags |= flagsByFilterName[trait]
		} else {
			s.RequiredFlags |= flagsByFilterName[trait]
		}
	}
	return s
}
