package main

// This part of the shelf test has its rules:
//   - Once the paperwork is complete, the stock equals the shelf.
//   - Every tool gives the result of the single route.
//   - On a quiet cluster, a preview shows what the tool then does. The preview of an import also rejects the same rows.
//   - Without faults, a rejected row changes nothing. A repeated document changes nothing either.

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
)

// checkShelves compares the stock with each shelf whose paperwork is complete.
func (s *shelfSimulation) checkShelves(shop *shelfShop) {
	for _, product := range shop.products {
		if product.needsCount || s.office.openPapers[product] > 0 {
			continue
		}
		sold := shop.unshippedUnits(product)
		s.checkLevels(product.sku, "the shelf", shelfLevels{
			"on_hand":   product.units,
			"committed": sold,
			"available": max(0, product.units-sold),
			"short":     max(0, sold-product.units),
		})
		s.tally[shelfComparisons(shop)]++
	}
}

// checkLevels compares some stock levels of a SKU with those of a source.
func (s *shelfSimulation) checkLevels(sku, source string, want shelfLevels) {
	s.t.Helper()
	got := s.cluster.levels[sku]
	for name, units := range want {
		if got[name] != units {
			s.failf(sku, "the SKU has %v, want %v according to %s", got, want, source)
		}
	}
}

// compareWithTwins runs a tool, and then its equivalent for the twins. Both must reject the same rows, and must leave the
// same stock. It returns the result of the tool.
func (s *shelfSimulation) compareWithTwins(e *paperEntry, action string, useTool, useSingleRoutes func() toolResult) toolResult {
	var want toolResult
	got := s.runTool(e, action, func() toolResult {
		want = useSingleRoutes()
		return useTool()
	})
	for _, sku := range e.skus() {
		if (got.rejections[sku] == "") != (want.rejections[sku] == "") {
			s.failf(sku, "the tool's rejection is %q, but that of the single route is %q", got.rejections[sku], want.rejections[sku])
		}
		s.checkLevels(sku, "its twin", s.cluster.levels[twinOf(sku)])
	}
	return got
}

// runTool runs a tool, and checks the stock against the tool's own statements.
func (s *shelfSimulation) runTool(e *paperEntry, action string, useTool func() toolResult) toolResult {
	if e.isRepeated {
		action = "repeated " + action
	}
	s.tracef("%s of %v", action, e)
	s.tally[fmt.Sprintf("%s: %s by %v", action, e.kind, e.tool)]++
	before := maps.Clone(s.cluster.levels)
	result := useTool()
	s.cluster.readLevels(e.skus()...)
	var addedShortfall int64
	for _, sku := range e.skus() {
		s.tracef("    %s: %v %s", sku, s.cluster.levels[sku], result.rejections[sku])
		switch {
		case result.rejections[sku] != "":
			s.tally[fmt.Sprintf("rejected rows: %s by %s, %s", e.kind, e.tool.method, result.rejections[sku])]++
			s.checkLevels(sku, "its state before the rejected row", before[sku])
		case e.invalidRows[sku]:
			s.failf(sku, "the invalid row was accepted, want a rejection")
		case e.isRepeated:
			s.checkLevels(sku, "its state before the repetition", before[sku])
		}
		addedShortfall += max(0, s.cluster.levels[sku]["short"]-before[sku]["short"])
	}
	for _, prediction := range result.predictions {
		s.checkLevels(prediction.sku, "the preview", prediction.levels)
	}
	if want := result.predictedShortfall; want != nil && addedShortfall != *want {
		s.failf(e.skus()[0], "the shortfall of %v grew by %d, want %d according to the preview", e.skus(), addedShortfall, *want)
	}
	return result
}

// checkAccepted checks that a tool has accepted all rows of a valid entry.
func (s *shelfSimulation) checkAccepted(e *paperEntry, result toolResult) {
	for sku, code := range result.rejections {
		s.failf(sku, "%s was rejected with %s, want success", e.id, code)
	}
}

// checkPreview checks that the response of a tool equals its preview.
func (s *shelfSimulation) checkPreview(sku string, preview, response any) {
	s.t.Helper()
	if !reflect.DeepEqual(preview, response) {
		want, _ := json.Marshal(preview) // Both values were decoded from JSON.
		got, _ := json.Marshal(response)
		s.failf(sku, "the response differs from the preview:\nresponse %s\npreview  %s", got, want)
	}
}

// shelfComparisons is the situation under which the tally counts the comparisons with the shelves of a shop.
func shelfComparisons(shop *shelfShop) string {
	return "comparisons with a shelf of the shop " + string(shop.habit)
}
