package console

import (
	"slices"
	"strings"
	"testing"
)

func TestSortBySize(t *testing.T) {
	for _, names := range []string{
		"shoe-7 shoe-8 shoe-10 shoe-10.25 shoe-10.5 shoe-11",
		"ART100.7 ART100.7.5 ART100.10",
		"TEE_S_BLK TEE_XL_BLK TEE_2XL_BLK TEE_3XL_BLK",
		"9W 10W 10.5W",
		"eu-42 eu-42,5 eu-43",
		"tee-xxs tee-XS tee-s tee-M tee-L tee-XL tee-XXL tee-3XL",
		"jeans-9/34 jeans-32/30 jeans-32/34",
		"cap-black-S cap-black-L cap-red-S",
		"mug mug-01 mug-1 mug-inf mug-nan",
	} {
		want := strings.Fields(names)
		got := slices.Clone(want)
		slices.Reverse(got)
		sortBySize(got, func(sku string) string { return sku })
		if !slices.Equal(got, want) {
			t.Errorf("the order is %v, want %v", got, want)
		}
	}
}
