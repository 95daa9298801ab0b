package stockfile

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

// What columns can mean, beside the fields of a SKU's policy. A field of the API has its name.
const (
	fieldSKU       = "sku"
	fieldOnHand    = "on_hand"
	fieldAvailable = "available" // for sale: what a new SKU begins with
	fieldStock     = "stock"     // for sale or in the house, the heading does not tell
	fieldCounted   = "counted"   // a new count; on_hand or was is what there was before
	fieldWas       = "was"
	fieldBooked    = "booked"
	fieldCountedAt = "counted_at"
	fieldPlace     = "place"
	fieldSafety    = "safety_stock"
)

// kind says how the cells of a column are read.
type kind uint8

const (
	isText kind = iota
	isWord      // of the API, in any case
	isNumber
	isFlag
	isTime
	isObject
)

// kinds are those of all fields.
var kinds = map[string]kind{
	fieldSKU: isText, fieldPlace: isText, "late_confirm": isWord, "limit_group": isText,
	fieldOnHand: isNumber, fieldAvailable: isNumber, fieldStock: isNumber, fieldCounted: isNumber, fieldWas: isNumber, fieldBooked: isNumber,
	fieldSafety: isNumber, "backorder_limit": isNumber, "low_at": isNumber, "max_per_reservation": isNumber, "max_per_buyer": isNumber, "default_ttl_seconds": isNumber, "max_ttl_seconds": isNumber, "max_hold_seconds": isNumber,
	"watch": isFlag, "require_token": isFlag, "buyer_required": isFlag, "sale_starts_at": isTime, "sale_ends_at": isTime, "expected_at": isTime, fieldCountedAt: isTime, "components": isObject, "metadata": isObject,
}

// references are headings of SKUs in French shops. Beside another one that can be, they are for something else.
var references = []string{"reference", "ref"}

// words are the headings that shops and spreadsheets use, as plain writes them.
var words = map[string][]string{
	fieldSKU: {
		"variantsku", "sellersku", "skucode", "skunumber", "skuid", "skuno", "itemsku", "shopsku", "offersku", "merchantsku", "defaultcode", "internalreference", "productinternalreference",
		"articlenumber", "articleno", "itemnumber", "itemno", "itemcode", "stockcode", "partnumber", "productcode", "artikelnummer", "artikelnr", "artikelno", "artnr",
		"productnumber", "produktnummer", "ugs", "reference", "ref", "referenceinterne", "referencia", "referenciainterna", "codicearticolo", "codearticle", "artikelcode",
	},
	fieldOnHand: {"afnwarehousequantity", "quantityonhand", "onhandquantity", "qtyonhand", "onhandqty", "qtyavailable", "stockonhand"},
	fieldAvailable: {
		"availablenoteditable", "availablequantity", "quantityavailable", "availableqty", "availablestock", "availableforsale", "freetousequantity", "freeqty", "afnfulfillablequantity", "salablequantity",
		"verfugbar", "verfugbarerbestand", "disponible", "stockdisponible", "quantitedisponible", "disponibile", "beschikbaar",
	},
	fieldStock: {
		"quantity", "qty", "stockquantity", "stocklevel", "stockqty", "instockquantity", "inventory", "inventoryquantity", "inventorylevel", "variantinventoryqty", "units",
		"bestand", "lagerbestand", "menge", "anzahl", "lager", "quantite", "quantiteenstock", "cantidad", "existencias", "quantita", "giacenza", "voorraad", "aantal",
	},
	fieldCounted: {"onhandnew", "countedquantity", "quantitycounted", "newquantity", "gezahlt"},
	fieldWas:     {"onhandcurrent"},
	fieldPlace: {
		"location", "locationname", "locationid", "source", "sourcecode", "warehouse", "warehousecode", "warehousename", "store", "storename", "branch",
		"lagerort", "lagername", "standort", "filiale", "entrepot", "emplacement", "almacen", "magazzino", "magazijn",
	},
}

// meanings has the field of each heading.
var meanings = func() map[string]string {
	all := make(map[string]string)
	for field := range kinds {
		all[plain(field)] = field
	}
	for field, list := range words {
		for _, word := range list {
			all[word] = field
		}
	}
	return all
}()

// HasField reports whether a column can be for a field.
func HasField(name string) bool { _, ok := kinds[name]; return ok }

// plain is a heading without what people write in many ways: case, accents, width, spaces and punctuation.
func plain(heading string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, norm.NFKD.String(heading))
}

// column is one that means something.
type column struct {
	field   string
	heading string
	at      int // its cells' place in a row; -1: there is none, for they come from JSON
	writes  figures
}

// fault says what is wrong with a cell.
func (c *column) fault(detail string) api.FieldError {
	e := api.FieldAt("/"+apiName(c), detail)
	if c.at >= 0 {
		e.Column = c.heading
	}
	return e
}

// units reports whether the column says how many there are.
func (c *column) units() bool {
	return slices.Contains([]string{fieldAvailable, fieldOnHand, fieldStock, fieldCounted, fieldWas}, c.field)
}

// meant gives the columns of a row of headings that mean something, and the other headings. Without a column of SKUs it
// is no such row.
func (t *table) meant(cells []string) (columns []column, ignored []string) {
	for at, cell := range cells {
		heading := clean(cell)
		if field := t.meaning(heading); field != "" {
			columns = append(columns, column{field: field, heading: heading, at: at})
		} else if heading != "" {
			ignored = append(ignored, heading)
		}
	}
	if !slices.ContainsFunc(columns, func(c column) bool { return c.field == fieldSKU }) {
		return nil, nil
	}
	for i := range columns { // the German word for a stock and for a warehouse
		if c := &columns[i]; plain(c.heading) == "lager" && slices.ContainsFunc(columns, func(o column) bool { return o.at != c.at && o.units() }) {
			c.field = fieldPlace
		}
	}
	return columns, ignored
}

// meaning gives the field of a heading; "": none.
func (t *table) meaning(heading string) string {
	name := plain(heading)
	for field, own := range t.options.Columns {
		if plain(own) == name {
			return field
		}
	}
	field := meanings[name]
	_, elsewhere := t.options.Columns[field]
	if _, counts := t.options.Columns[fieldOnHand]; elsewhere || counts && field == fieldStock {
		return ""
	}
	return field
}

// prefer keeps one column of SKUs and one of places, if others only may mean the same: beside "SKU" an article number is
// something else, and a warehouse has places of its own.
func (t *table) prefer() {
	refers := func(c *column) bool { return slices.Contains(references, plain(c.heading)) }
	if slices.ContainsFunc(t.columns, func(c column) bool { return c.field == fieldSKU && !refers(&c) }) {
		t.drop(refers)
	}
	for _, field := range []string{fieldSKU, fieldPlace} {
		best := slices.IndexFunc(t.columns, func(c column) bool { return c.field == field && (field == fieldPlace || plain(c.heading) == field) })
		if best < 0 {
			continue
		}
		at := t.columns[best].at
		t.drop(func(c *column) bool {
			return c.field == field && c.at != at && (field == fieldPlace || plain(c.heading) != field)
		})
	}
}

// drop leaves columns out, as those that mean nothing.
func (t *table) drop(which func(*column) bool) {
	t.columns = slices.DeleteFunc(t.columns, func(c column) bool {
		if which(&c) {
			t.ignored = append(t.ignored, c.heading)
		}
		return which(&c)
	})
}

// ambiguous finds two columns that mean the same, or may.
func (t *table) ambiguous() error {
	seen := make(map[string]string)
	for _, c := range t.columns {
		before, twice := seen[c.field]
		if twice && before == c.heading {
			return errorf("has the column %q twice: delete one of them", before)
		}
		if twice {
			return errorf("has the columns %q and %q, which mean the same: delete one of them, or say which one counts with columns=%s=%s", before, c.heading, apiName(&c), c.heading)
		}
		seen[c.field] = c.heading
	}
	if seen[fieldStock] != "" && seen[fieldOnHand] != "" && seen[fieldAvailable] == "" {
		return errorf("has the columns %q and %q, which may mean the same: delete one of them, or say which one counts with columns=on_hand=%s", seen[fieldOnHand], seen[fieldStock], seen[fieldOnHand])
	}
	return nil
}

// apiName is the field of the API that a column is for.
func apiName(c *column) string {
	if c.units() {
		return fieldOnHand
	}
	return c.field
}
