package missing

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// distinctiveFields has one field by which each kind of line can be recognized.
type distinctiveFields struct {
	Cursor        jsontext.Value `json:"cursor"`
	Type          jsontext.Value `json:"type"`
	Lines         jsontext.Value `json:"lines"`
	Change        jsontext.Value `json:"change"`
	OnHand        jsontext.Value `json:"on_hand"`
	ErasedBuyerID jsontext.Value `json:"erased_buyer_id"`
	ShardEnds     jsontext.Value `json:"shard_ends"`
}

// addLine adds a line of any kind.
func (c *collector) addLine(file *eventFile, origin Origin, text []byte) error {
	if err := checkTokenCount(text); err != nil {
		return err
	}
	if bytes.HasPrefix(text, []byte(startOfEventLine)) { // This saves a second pass over nearly all lines.
		return file.addEventLine(origin, text)
	}
	var has distinctiveFields
	if err := decode(text, &has); err != nil {
		return err
	}
	switch {
	case has.Lines != nil:
		return addItem(origin, text, func(origin Origin, item *OrderItem) error {
			if err := checkQuantitiesArePresent(&item.Reservation, text); err != nil {
				return err
			}
			return c.addOrderItem(origin, item)
		})
	case has.ShardEnds != nil:
		return addItem(origin, text, c.addEndsItem)
	case has.Change != nil:
		return addItem(origin, text, c.addStockChangeItem)
	case has.OnHand != nil:
		return addItem(origin, text, c.addTotalItem)
	case has.ErasedBuyerID != nil:
		return addItem(origin, text, c.addErasureItem)
	case has.Cursor != nil || has.Type != nil:
		return file.addEventLine(origin, text)
	}
	return errors.New(`the line is neither an event nor an item of a list, which has "lines", "change", "on_hand" or "erased_buyer_id" ` +
		"(see docs/reference/backups.md#lists-of-missing-changes)")
}

// maxTokensPerLine is several times the JSON tokens of the largest event. It limits the memory for decoding a line.
const maxTokensPerLine = 250_000

func checkTokenCount(text []byte) error {
	if len(text) <= maxTokensPerLine {
		return nil
	}
	decoder := jsontext.NewDecoder(bytes.NewBuffer(text))
	for range maxTokensPerLine + 1 {
		if _, err := decoder.ReadToken(); err != nil {
			return nil //nolint:nilerr // The line has ended, or decode reports its mistake.
		}
	}
	return fmt.Errorf("the line has more than %d JSON tokens, but an order has at most %d lines: write one JSON object per line",
		maxTokensPerLine, allocator.MaxLines)
}

// checkQuantitiesArePresent rejects an order with a quantity that is null or absent, which has been decoded as 0. A real 0 is
// valid, because a returned line has it.
func checkQuantitiesArePresent(decoded *api.Reservation, text []byte) error {
	hasZero := func(lines []api.Line) bool {
		return slices.ContainsFunc(lines, func(l api.Line) bool { return l.Quantity == 0 })
	}
	if !slices.ContainsFunc([][]api.Line{decoded.Lines, decoded.Shipped, decoded.Returned, decoded.Unshipped}, hasZero) {
		return nil
	}
	type line struct {
		SKU      string `json:"sku"`
		Quantity *int64 `json:"quantity"`
	}
	var order struct {
		Lines     []line `json:"lines"`
		Shipped   []line `json:"shipped"`
		Returned  []line `json:"returned"`
		Unshipped []line `json:"unshipped"`
	}
	if err := decode(text, &order); err != nil {
		return err
	}
	for _, l := range slices.Concat(order.Lines, order.Shipped, order.Returned, order.Unshipped) {
		if l.Quantity == nil {
			return fmt.Errorf("the quantity of %.140q is null or absent: state the number of units, which can be 0", l.SKU)
		}
	}
	return nil
}

// addItem decodes an item of a list, and passes it to add. It rejects unknown fields, because a misspelled field would
// silently lose a buyer or a shipment.
func addItem[T any](origin Origin, text []byte, add func(Origin, *T) error) error {
	var item T
	if err := decode(text, &item, json.RejectUnknownMembers(true)); err != nil {
		return err
	}
	return add(origin, &item)
}

// decode unmarshals a line. Its errors describe the line instead of Go's types.
func decode(text []byte, v any, options ...json.Options) error {
	err := json.Unmarshal(text, v, options...)
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return fmt.Errorf("invalid JSON at byte %d (%w): each line must be one complete JSON object in UTF-8", syntax.ByteOffset+1, syntax.Err)
	}
	semantic, ok := errors.AsType[*json.SemanticError](err)
	switch {
	case !ok:
		return err
	case semantic.JSONPointer == "":
		return errors.New("the line is not a JSON object: write one object per line, without an enclosing array")
	case errors.Is(err, json.ErrUnknownName):
		return fmt.Errorf("the field %.80q is unknown", semantic.JSONPointer[1:])
	}
	return fmt.Errorf("the field %.80q must be %s", semantic.JSONPointer[1:], describeType(semantic.GoType))
}

func describeType(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[api.Time]():
		return "a time with a zone, such as 2026-11-27T18:00:09Z"
	case reflect.TypeFor[int64]():
		return "an integer"
	case reflect.TypeFor[bool]():
		return "true or false"
	case reflect.TypeFor[[]api.Line]():
		return `an array such as [{"sku":"tee","quantity":1}]`
	case reflect.TypeFor[string]():
		return "a string"
	}
	return "of another type"
}

func checkSKU(sku string) error {
	if !allocator.ValidSKU(allocator.SKU(sku)) {
		return fmt.Errorf("%.140q is not a valid SKU", sku)
	}
	return nil
}

func checkLength(field, text string, limit int) error {
	if len(text) > limit {
		return fmt.Errorf("%q is longer than %d bytes", field, limit)
	}
	return nil
}
