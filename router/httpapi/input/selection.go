package input

import (
	"strings"

	"stockade/router"
	"stockade/shard/shardrpc"
)

// flagsByFilterName maps the words of the filter parameter to properties of a SKU.
var flagsByFilterName = map[string]shardrpc.Trait{
	"paused":   shardrpc.Paused,
	"sold_out": shardrpc.SoldOut,
	"opens":    shardrpc.Opens,
	"ends":     shardrpc.Ends,
	"limited":  shardrpc.Limited,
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
func Selection(prefix, search, filter string) router.Selection {
	s := router.Selection{Prefix: prefix}
	if words := strings.Fields(strings.ToLower(Name(search))); len(words) > 0 {
		s.Words = words
	}
	for word := range strings.SplitSeq(filter, ",") {
		if trait, negated := strings.CutPrefix(word, "not_"); negated {
			s.Without |= flagsByFilterName[trait]
		} else {
			s.With |= flagsByFilterName[trait]
		}
	}
	return s
}
