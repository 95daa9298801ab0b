package stockfile

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// What columns can mean, beside the fields of a SKU's policy. A field of the API has its name.
const (
	fieldSKU        = "sku"
	fieldName       = "name"
	fieldOnHand     = "on_hand"
	fieldAvailable  = "available" // for sale: what a new SKU begins with
	fieldStock      = "stock"     // for sale or in the house, the heading does not tell
	fieldCounted    = "counted"   // a new count; on_hand or was is what there was before
	fieldWas        = "was"
	fieldReserved   = "reserved"   // in the house, but promised
	fieldUnsellable = "unsellable" // in the house, but no stock
	fieldBooked     = "booked"
	fieldCountedAt  = "counted_at"
	fieldPlace      = "place"
	fieldCondition  = "condition"
	fieldSafety     = "safety_stock"
)

// kind says how the cells of a column are read.
type kind uint8

const (
	isText kind = iota + 1
	isWord      // of the API, in any case
	isNumber
	isFlag
	isTime
	isObject
)

// kinds are those of all fields.
var kinds = map[string]kind{
	fieldSKU: isText, fieldName: isText, fieldPlace: isText, fieldCondition: isText, "limit_group": isText, "late_confirm": isWord, "components": isObject, "metadata": isObject,
	fieldOnHand: isNumber, fieldAvailable: isNumber, fieldStock: isNumber, fieldCounted: isNumber, fieldWas: isNumber, fieldReserved: isNumber, fieldUnsellable: isNumber,
	fieldBooked: isNumber, fieldSafety: isNumber, "backorder_limit": isNumber, "low_at": isNumber, "max_per_reservation": isNumber, "max_per_buyer": isNumber,
	"default_ttl_seconds": isNumber, "max_ttl_seconds": isNumber, "max_hold_seconds": isNumber, "watch": isFlag, "require_token": isFlag, "buyer_required": isFlag,
	"sale_starts_at": isTime, "sale_ends_at": isTime, "expected_at": isTime, fieldCountedAt: isTime,
}

// words are the headings of the console, and those that shops and spreadsheets use, as plain writes them. Any other can be chosen.
var words = map[string]string{
	fieldSKU: "variantsku sellersku skucode skunumber skuid skuno itemsku shopsku offersku merchantsku defaultcode internalreference articlenumber articleno itemnumber itemno " +
		"itemcode stockcode partnumber productcode artikelnummer artikelnr artikelno artnr productnumber produktnummer ugs referenceinterne referencia referenciainterna " +
		"codicearticolo codearticle artikelcode",
	fieldName:   "title productname itemname bezeichnung artikelname produktname artikel designation nom nombre nome naam",
	fieldOnHand: "afnwarehousequantity quantityonhand onhandquantity qtyonhand onhandqty qtyavailable stockonhand",
	fieldAvailable: "forsale unrestricted availablenoteditable availablequantity quantityavailable availableqty availablestock availableforsale freetousequantity freeqty afnfulfillablequantity " +
		"salablequantity verfugbar verfugbarerbestand disponible stockdisponible quantitedisponible disponibile beschikbaar",
	fieldStock: "quantity qty stockquantity stocklevel stockqty instockquantity inventory inventoryquantity inventorylevel inventoryqty variantinventoryqty units quantityonstock " +
		"bestand lagerbestand menge anzahl lager quantite quantiteenstock cantidad existencias quantita giacenza voorraad aantal",
	fieldCounted: "onhandnew countedquantity quantitycounted newquantity gezahlt", fieldWas: "onhandcurrent",
	fieldPlace: "location locationname locationid source sourcecode warehouse warehousecode warehousename store storename branch " +
		"lagerort lagername standort filiale entrepot emplacement almacen magazzino magazijn",
	"sale_starts_at": "opens opensat", "sale_ends_at": "ends endsat", "max_per_buyer": "unitsperbuyer perbuyer limitperbuyer maxprokunde", fieldSafety: "keptback unitskeptback",
	"max_per_reservation": "unitsperreservation perreservation", "default_ttl_seconds": "secondsheld", "max_hold_seconds": "secondsheldatmost", "low_at": "runslowat",
	"backorder_limit": "preorderlimit soldbeforeitisthere", "expected_at": "moreexpected", "limit_group": "groupthatsharestheunitsperbuyer",
}

// meanings has the field of each heading.
var meanings = func() map[string]string {
	all := make(map[string]string)
	for field := range kinds {
		for _, word := range append(strings.Fields(words[field]), plain(field)) {
			all[word] = field
		}
	}
	return all
}()

const amount = `(qty|quantit[yea]|cantidad|aantal|stock|units|menge|bestand|er)*`

var (
	// fillers say nothing of what a column has.
	fillers = strings.Fields("product item variant current total in of level pcs pieces stk st required optional custom label")
	// notOurs make a SKU that of somebody or something else.
	notOurs = regexp.MustCompile(`\d|parent|supplier|vendor|manufacturer|channel|related|old|count|description|name|price|status|lieferant|hersteller`)

	patterns = map[string]*regexp.Regexp{
		fieldSKU:         regexp.MustCompile(`^(reference|ref|codigo|codice)$`), // beside another one they are for something else
		fieldReserved:    regexp.MustCompile(`^` + amount + `((ge)?reserv(ed|ee|eerd|iert|ad[oa])|allocated|committed|promised|impegnat[oa]|onsalesorder)` + amount + `(noteditable)?$`),
		fieldUnsellable:  regexp.MustCompile(`^` + amount + `(unsellable|damaged|defective|defekt|beschadigt|gesperrt|blocked|quarantined?|expired)` + amount + `$`),
		"sale_starts_at": regexp.MustCompile(`^start$`),
		fieldCondition:   regexp.MustCompile(`condition|disposition|status$|zustand|quality|^state$|^etat$|(stock|inventory|location)type|bestandsart`),
	}

	delivered = regexp.MustCompile(`^` + amount + `(delivered|received|shipped|geliefert|liefer)` + amount + `$`)

	// noStock are places and conditions whose units can't be sold.
	noStock = regexp.MustCompile(`(?i)(^|[^\pL])(unsellable|unfulfillable|not sellable|damaged?|defective|defe[ck]t|broken|expired|quarant\pL+|blocked|on hold|recalled|scrap(ped)?|` +
		`(customers|vendors|suppliers|returns)$|partners|virtual locations|transit|gesperrt|sperrlager|ausschuss|schrott|beschädigt|retouren?|endommagée?)($|[^\pL])`)
	negated = regexp.MustCompile(`(?i)^(not?|nicht|non)[ _-][^s]`)

	// totals name a row that adds others up.
	totals   = strings.Fields("total totals subtotal grandtotal sum summe zwischensumme gesamt gesamtsumme insgesamt somme soustotal totale totaal totalgeneral totalt razem suma celkem toplam итого 合計 合计")
	averages = strings.Fields("average durchschnitt mittelwert moyenne promedio")
)

func unsellable(label string) bool { return noStock.MatchString(label) && !negated.MatchString(label) }

// meaning gives the field of a heading, "" if it has none, and a rank: of two columns for one field the higher one counts.
func meaning(heading string) (field string, rank int) {
	name, all := plain(heading), strings.FieldsFunc(heading, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r) })
	field, says := meanings[name], slices.ContainsFunc(all, func(word string) bool { return plain(word) == fieldSKU })
	switch {
	case name == fieldSKU:
		return fieldSKU, 6
	case field == fieldSKU && says:
		return field, 5
	case field != "":
		return field, 3
	}
	name = plain(strings.Join(slices.DeleteFunc(all, func(word string) bool { return slices.Contains(fillers, plain(word)) }), ""))
	if says && !notOurs.MatchString(name) { // with other words it may be anything
		return fieldSKU, either(name == fieldSKU || name == "codesku", 4, 3)
	}
	if field = meanings[name]; field != "" {
		return field, 2
	}
	for field, pattern := range patterns { // no heading has two
		if pattern.MatchString(name) {
			return field, 1
		}
	}
	return "", 0
}

// plain is a text without what people write in many ways: case, accents, width, spaces and punctuation.
func plain(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, norm.NFKD.String(text))
}
