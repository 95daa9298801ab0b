package httpapi

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"

	"stockade/internal/overload"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/budget"
	"stockade/router/input"
	"stockade/router/stockfile"
)

// This file estimates the memory that a request needs until its response is written.

// memoryPerBodyByte covers the body itself, the values that are decoded from it, and the commands that contain them.
const memoryPerBodyByte = 8

// itemCost describes the items of a batch or the rows of a stock file. Each has its own result or error, whose size
// does not depend on the size of the item.
type itemCost struct {
	memoryBytes  int64 // The memory for one item, including its part of the response.
	typicalBytes int64 // The size of a typical item in the body.
	maxItems     int64
}

var (
	batchItemCost = itemCost{memoryBytes: 2 << 10, typicalBytes: 80, maxItems: input.MaxBatchItems}
	stockRowCost  = itemCost{memoryBytes: 2 << 10, typicalBytes: 40, maxItems: stockfile.MaxRows}
)

// memoryFor returns the memory for a body of the given size with at most the given number of items.
func (cost itemCost) memoryFor(size, items int64) int64 {
	return size*memoryPerBodyByte + min(items, cost.maxItems)*cost.memoryBytes
}

// estimateFromSize returns the memory for a typical body of the given size.
func (kind bodyKind) estimateFromSize(size int64) int64 {
	switch kind {
	case bodyBatch:
		return batchItemCost.memoryFor(size, size/batchItemCost.typicalBytes)
	case bodyStockFile:
		return stockRowCost.memoryFor(size, size/stockRowCost.typicalBytes)
	}
	return size * memoryPerBodyByte
}

// estimateFromContent returns the memory for a body that was read, but not yet decoded. The result exceeds that of
// estimateFromSize if the body is compressed or has very short items.
func (kind bodyKind) estimateFromContent(body []byte) int64 {
	size := int64(len(body))
	count := func(char byte) int64 { return int64(bytes.Count(body, []byte{char})) }
	switch kind {
	case bodyBatch:
		// An item that is not an object only gets a short error, which takes a quarter of the memory of a result.
		return batchItemCost.memoryFor(size, max(count('{'), count(',')/4))
	case bodyStockFile:
		if unzipped, isWorkbook := unzippedSize(body); isWorkbook {
			return kind.estimateFromSize(size + unzipped)
		}
		return stockRowCost.memoryFor(size, max(count('\n'), count('\r'), count('{')))
	}
	return kind.estimateFromSize(size)
}

// unzippedSize returns the total size of the files in a ZIP archive. It returns false if body is not an archive.
// The archive cannot understate a size, because package zip stops reading a file at the stated size.
func unzippedSize(body []byte) (size int64, isArchive bool) {
	archive, err := zip.NewReader(bytes.NewReader(body), int64(len(body)))
	if err != nil {
		return 0, false
	}
	const maxFileBytes = 1 << 32 // This is beyond every limit, and keeps the sum from overflowing.
	for _, file := range archive.File {
		size += int64(min(file.UncompressedSize64, maxFileBytes))
	}
	return size, true
}

// claimMemory grows the request's claim to the memory that the request has turned out to need. It returns the error for
// the client if that memory is not available.
func (c *call) claimMemory(bytes int64) error {
	if !c.bodyClaim.IsCounted() {
		c.bodyClaim = c.BodyBudget.NewClaim() // Only a body from net/http has a claim already.
	}
	err := c.bodyClaim.Grow(bytes)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, budget.ErrTooLarge) && c.route.body == bodyStockFile:
		detail := fmt.Sprintf("needs more than the %d MiB of memory that this node has left: "+
			"split the file, or use stockade sku import, which sends large files in parts", c.BodyBudget.MaxClaimBytes()>>20)
		return &router.Invalid{Errors: []api.FieldError{api.FieldAt("", detail)}}
	}
	return c.rejectAtBodyBudget()
}

// rejectAtBodyBudget counts a request for which the memory budget has no room, and returns its error.
func (c *call) rejectAtBodyBudget() error {
	c.Metrics.overloadRejections.Count(overload.BodyMemory, 1)
	return errBodyBudgetFull
}
