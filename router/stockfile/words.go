package stockfile

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// kind says what the cells of a column are. From isUnits to isNumber they are numbers.
type kind uint8

const (
	isUnits kind = iota + 1
	isLess       // in the house, but promised or no stock
	isNumber
	isText
	isLabel // of rows that may be left out
	isFlag
	isTime
	isObject
)

// fields are what columns can mean, by the names of the API. Of units, stock may be available or on_hand: the heading does not
// tell. counted is a new count, beside which on_hand or was is what there was before.
var fields = map[kind]string{
	isUnits: "on_hand available stock counted was", isLess: "reserved unsellable", isText: "sku name limit_group late_confirm exported_at", isLabel: "place condition",
	isNumber: "booked safety_stock backorder_limit low_at max_per_reservation max_per_buyer default_ttl_seconds max_ttl_seconds max_hold_seconds",
	isFlag:   "watch require_token buyer_required", isTime: "sale_starts_at sale_ends_at expected_at counted_at", isObject: "components metadata",
}

// words are the headings of the console, and those that shops and spreadsheets use, as plain writes them. Any other can be chosen.
var words = map[string]string{
	"sku": "variantsku sellersku skucode skunumber skuid skuno itemsku shopsku offersku merchantsku defaultcode internalreference articlenumber articleno itemnumber itemno " +
		"itemcode stockcode partnumber productcode artikelnummer artikelnr artikelno artnr productnumber produktnummer ugs referenceinterne referencia referenciainterna " +
		"codicearticolo codearticle artikelcode",
	"name":    "title productname itemname bezeichnung artikelname produktname artikel designation nom nombre nome naam",
	"on_hand": "afnwarehousequantity quantityonhand onhandquantity qtyonhand onhandqty qtyavailable stockonhand",
	"available": "forsale unrestricted availablenoteditable availablequantity quantityavailable availableqty availablestock availableforsale freetousequantity freeqty " +
		"quantityfree freestock afnfulfillablequantity salablequantity verfugbar verfugbarerbestand disponible stockdisponible quantitedisponible disponibile beschikbaar",
	"stock": "quantity qty stockquantity stocklevel stockqty instockquantity inventory inventoryquantity inventorylevel inventoryqty variantinventoryqty units quantityonstock " +
		"bestand lagerbestand menge anzahl lager quantite quantiteenstock cantidad existencias quantita giacenza voorraad aantal",
	"counted": "onhandnew countedquantity quantitycounted newquantity gezahlt", "was": "onhandcurrent",
	"place": "location locationname locationid source sourcecode warehouse warehousecode warehousename store storename branch " +
		"lagerort lagername standort filiale entrepot emplacement almacen magazzino magazijn",
	"sale_starts_at": "opens opensat", "sale_ends_at": "ends endsat", "max_per_buyer": "unitsperbuyer perbuyer limitperbuyer maxprokunde", "safety_stock": "keptback unitskeptback",
	"max_per_reservation": "unitsperreservation perreservation", "default_ttl_seconds": "secondsheld", "max_hold_seconds": "secondsheldatmost", "low_at": "runslowat",
	"backorder_limit": "preorderlimit soldbeforeitisthere", "expected_at": "moreexpected", "limit_group": "groupthatsharestheunitsperbuyer",
}

// kinds and meanings have the kind of each field, and the field of each heading.
var kinds, meanings = func() (map[string]kind, map[string]string) {
	kinds, meanings := make(map[string]kind), make(map[string]string)
	for k, list := range fields {
		for field := range strings.FieldsSeq(list) {
			for word := range strings.FieldsSeq(words[field] + " " + plain(field)) {
				kinds[field], meanings[word] = k, field
			}
		}
	}
	return kinds, meanings
}()

const promised = `(ge)?reserv(ed|ee|eerd|iert|ad[oa])|stockreserve|riservat[oa]|rezerwacja|allocated|committed|promised|impegnat[oa]|onsalesorder|onhold|unavailable`

const amount = `(qty|quantit[yea]|cantidad|aantal|stock|units|menge|bestand|inventory|for|to|sales|orders?|davon|er?)*`

var (
	// fillers say nothing of what a column has.
	fillers = strings.Fields("product item variant current total in of level pcs pieces stk st required optional custom label")
	// notOurs make a SKU that of somebody or something else.
	notOurs = regexp.MustCompile(`\d|parent|supplier|vendor|manufacturer|channel|related|old|count|description|name|price|status|lieferant|hersteller`)

	patterns = map[string]*regexp.Regexp{
		"sku":            regexp.MustCompile(`^(reference|ref|codigo|codice)$`), // beside another one they are for something else
		"reserved":       regexp.MustCompile(`^` + amount + `(` + promised + `)` + amount + `(noteditable)?$`),
		"unsellable":     regexp.MustCompile(`^` + amount + `(unsellable|damaged|defective|defekt|beschadigt|gesperrt|sperr|blocked|quarantined?|expired)` + amount + `$`),
		"sale_starts_at": regexp.MustCompile(`^start$`),
		"condition":      regexp.MustCompile(`condition|disposition|status$|zustand|quality|^state$|^etat$|(stock|inventory|location)type|bestandsart`),
	}

	delivered = regexp.MustCompile(`^` + amount + `(delivered|received|shipped|geliefert|liefer)` + amount + `$`)

	// noStock are places and conditions whose units can't be sold.
	noStock = regexp.MustCompile(`(?i)(^|[^\pL])(unsellable|unfulfillable|damaged?|defective|defe[ck]t|broken|faulty|expired|quarant\pL+|blocked|(on|qc) hold|recalled|` +
		`rejected|writ(e|ten).off|scrap(ped)?|(customers|vendors|suppliers|returns|reserved|sold|lost)$|` +
		`partners|virtual locations|transit|gesperrt|sperrlager|ausschuss|schrott|beschädigt|retouren?|endommagée?)($|[^\pL])`)
	negated   = regexp.MustCompile(`(?i)^(not?|nicht|non)[ _-]`)
	forbidden = regexp.MustCompile(`(?i)not (sellable|for sale|sell\b)`)

	// code is a text that looks like a SKU, and not like words.
	code = regexp.MustCompile(`\d|\S[-_]\S`)

	// What spreadsheets and people write for yes and no.
	yes = regexp.MustCompile(`(?i)^(true|1|yes|y|wahr|ja|vrai|oui|verdadero|s[ií]|vero|waar|x|on|✓|✔|☑)$`)
	no  = regexp.MustCompile(`(?i)^(false|0|no|n|falsch|nein|faux|non|falso|onwaar|nee|off|✗|✘|☐)$`)

	// totals name a row that adds others up.
	totals   = strings.Fields("total totals subtotal grandtotal sum summe zwischensumme gesamt gesamtsumme insgesamt somme soustotal totale totaal totalgeneral totalt razem suma celkem toplam итого 合計 合计")
	averages = strings.Fields("average durchschnitt mittelwert moyenne promedio")
)

func isTick(cell string) bool { return yes.MatchString(cell) || no.MatchString(cell) }

func unsellable(label string) bool {
	return noStock.MatchString(label) && !negated.MatchString(label) || forbidden.MatchString(label)
}

// meaning gives the field of a heading, "" if it has none, and a rank: of two columns for one field the higher one counts.
func meaning(heading string) (field string, rank int) {
	name, all := plain(heading), strings.FieldsFunc(heading, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r) })
	field, says := meanings[name], slices.ContainsFunc(all, func(word string) bool { return plain(word) == "sku" })
	switch {
	case name == "sku":
		return "sku", 6
	case field == "sku" && says:
		return field, 5
	case field != "":
		return field, 3
	}
	name = plain(strings.Join(slices.DeleteFunc(all, func(word string) bool { return slices.Contains(fillers, plain(word)) }), ""))
	if says && !notOurs.MatchString(name) { // with other words it may be anything
		return "sku", either(name == "sku" || name == "codesku", 4, 3)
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
