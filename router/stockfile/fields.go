package stockfile

import "stockade/router/policy"

// fieldKind is the type of the cells in a column.
type fieldKind uint8

const (
	kindNone      fieldKind = iota // The kind of an unmapped column or an unknown field.
	kindQuantity                   // A number of units in stock.
	kindDeduction                  // A number of units that are on hand, but are reserved or unsellable.
	kindNumber                     // Any other whole number.
	kindText
	kindLocationOrCondition // A location or a condition, by which rows can be skipped.
	kindChoice              // One of a few words, in any letter case.
	kindBoolean
	kindTime
	kindJSON
)

func (k fieldKind) isNumeric() bool {
	return k == kindQuantity || k == kindDeduction || k == kindNumber
}

// fieldsByKind lists the fields that a column can be mapped to, besides policy.Fields. These are not API fields:
//   - stock: a quantity whose heading does not say whether it is available or on hand
//   - counted: a new inventory count, beside which on_hand is the quantity before the count
//   - was: the quantity on hand before the count
//   - unsellable: damaged or blocked units
//   - place and condition: the location and the state of the row's units
//   - untracked: a yes/no column in which yes marks the items that never sell out
//   - exported_available: the value of the column "available" before anyone edited an export
//   - exported_on_hand: the same for the column "on_hand"
//   - exported_policy: the same for the SKU, its name and its policy, as JSON
var fieldsByKind = map[fieldKind][]string{
	kindQuantity:            {"on_hand", "available", "stock", "counted", "was"},
	kindDeduction:           {"reserved", "unsellable"},
	kindNumber:              {"booked"},
	kindText:                {"sku", "name", "exported_at", "exported_available", "exported_on_hand", ExportedPolicyField},
	kindLocationOrCondition: {"place", "condition"},
	kindBoolean:             {"tracked", "untracked"},
	kindTime:                {"counted_at", "happened_at"},
	kindJSON:                {"components", "metadata"},
}

// ignoreField is the field with which the columns parameter states that a column is irrelevant.
const ignoreField = "ignore"

// fieldKinds maps each field to its kind.
var fieldKinds = func() map[string]fieldKind {
	kinds := make(map[string]fieldKind)
	for kind, fields := range fieldsByKind {
		for _, field := range fields {
			kinds[field] = kind
		}
	}
	for _, f := range policy.Fields {
		switch {
		case f.Kind.IsNumber():
			kinds[f.Name] = kindNumber
		case f.Kind == policy.Boolean:
			kinds[f.Name] = kindBoolean
		case f.Kind == policy.Time:
			kinds[f.Name] = kindTime
		case f.Kind == policy.Choice:
			kinds[f.Name] = kindChoice
		default:
			kinds[f.Name] = kindText
		}
	}
	return kinds
}()
