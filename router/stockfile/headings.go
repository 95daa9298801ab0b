package stockfile

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"stockade/router/policy"
)

// A rank says how well a heading matches a field. Of several columns for one field, those with the highest rank are
// used.
const (
	rankNone           = 0
	rankPattern        = 1 // The heading matches one of headingPatterns.
	rankWithoutFillers = 2 // The heading is known once its filler words are removed.
	rankKnownHeading   = 3 // The heading is known, or has "SKU" among other words.
	rankSKUWithFillers = 4 // The heading is "SKU" with filler words, such as "SKU (required)".
	rankKnownSKUPhrase = 5 // The heading is known and contains the word "SKU", such as "Variant SKU".
	rankExactSKU       = 6 // The heading is "SKU".
	rankUserMapped     = 9 // The columns parameter names the column.
)

// knownHeadings lists, for each field, the normalized headings that the console, shop systems and people use for it.
// The name of the field is also a known heading. Any other heading needs the columns parameter.
var knownHeadings = map[string][]string{
	"sku": {
		"variantsku", "sellersku", "skucode", "skunumber", "skuid", "skuno", "itemsku", "shopsku", "offersku",
		"merchantsku", "defaultcode", "internalreference", "articlenumber", "articleno", "itemnumber", "itemno",
		"itemcode", "stockcode", "partnumber", "productcode", "artikelnummer", "artikelnr", "artikelno", "artnr",
		"productnumber", "produktnummer", "ugs", "referenceinterne", "referencia", "referenciainterna",
		"codicearticolo", "codearticle", "artikelcode",
	},
	"name": {
		"title", "productname", "itemname", "bezeichnung", "artikelname", "produktname", "artikel", "designation",
		"nom", "nombre", "nome", "naam",
	},
	"on_hand": {
		"afnwarehousequantity", "quantityonhand", "onhandquantity", "qtyonhand", "onhandqty", "qtyavailable",
		"stockonhand",
	},
	"available": {
		"forsale", "unrestricted", "availablenoteditable", "availablequantity", "quantityavailable", "availableqty",
		"availablestock", "availableforsale", "freetousequantity", "freeqty", "quantityfree", "freestock",
		"afnfulfillablequantity", "salablequantity", "verfugbar", "verfugbarerbestand", "disponible",
		"stockdisponible", "quantitedisponible", "disponibile", "beschikbaar",
	},
	"stock": {
		"quantity", "qty", "stockquantity", "stocklevel", "stockqty", "instockquantity", "inventory",
		"inventoryquantity", "inventorylevel", "inventoryqty", "variantinventoryqty", "units", "quantityonstock",
		"bestand", "lagerbestand", "menge", "anzahl", "lager", "quantite", "quantiteenstock", "cantidad",
		"existencias", "quantita", "giacenza", "voorraad", "aantal",
	},
	"counted": {"onhandnew", "countedquantity", "quantitycounted", "newquantity", "gezahlt"},
	"was":     {"onhandcurrent"},
	"place": {
		"location", "locationname", "locationid", "source", "sourcecode", "warehouse", "warehousecode",
		"warehousename", "store", "storename", "branch", "lagerort", "lagername", "standort", "filiale", "entrepot",
		"emplacement", "almacen", "magazzino", "magazijn",
	},
}

// happenedAtHeading is the only heading of the time of a restock, in normalized form. A heading such as "Date" could also
// be the date of the order or of the document.
const happenedAtHeading = "happenedat"

// fieldsByHeading maps each known heading, in normalized form, to its field.
var fieldsByHeading = func() map[string]string {
	fields := make(map[string]string)
	for field := range fieldKinds {
		fields[normalizeForMatching(field)] = field
		for _, heading := range knownHeadings[field] {
			fields[heading] = field
		}
	}
	for _, f := range policy.Fields {
		fields[normalizeForMatching(f.InputLabel())] = f.Name // Without its unit, "Max lifetime" could describe a product.
		for _, heading := range f.Headings {
			fields[heading] = f.Name
		}
	}
	delete(fields, happenedAtHeading) // Only fieldForColumn knows whether the file is a restock.
	return fields
}()

const (
	// reservedWordsPattern matches the words for units that are promised to customers.
	reservedWordsPattern = `(ge)?reserv(ed|ee|eerd|iert|ad[oa])|stockreserve|riservat[oa]|rezerwacja|allocated|committed|promised|impegnat[oa]|onsalesorder|onhold|unavailable`
	// quantityWordsPattern matches any words that can surround the main word of a quantity heading, as in "Qty reserved
	// for orders".
	quantityWordsPattern = `(qty|quantit[yea]|cantidad|aantal|stock|units|menge|bestand|inventory|for|to|sales|orders?|davon|er?)*`
)

var (
	// fillerWords do not change the meaning of a heading.
	fillerWords = strings.Fields("product item variant current total in of level pcs pieces stk st required optional custom label")
	// notOwnSKUHeading matches headings such as "Parent SKU" and "SKU price", whose column does not have the row's own
	// SKU.
	notOwnSKUHeading = regexp.MustCompile(`\d|parent|supplier|vendor|manufacturer|channel|related|old|count|description|name|price|status|lieferant|hersteller`)

	// headingPatterns recognizes further headings for some fields. No heading matches two patterns, so their order does
	// not matter.
	headingPatterns = map[string]*regexp.Regexp{
		"sku":            regexp.MustCompile(`^(reference|ref|codigo|codice)$`), // These count only without a better SKU heading.
		"reserved":       quantityHeadingPattern(reservedWordsPattern, `(noteditable)?`),
		"unsellable":     quantityHeadingPattern(`unsellable|damaged|defective|defekt|beschadigt|gesperrt|sperr|blocked|quarantined?|expired`, ""),
		"sale_starts_at": regexp.MustCompile(`^start$`),
		"condition":      regexp.MustCompile(`condition|disposition|status$|zustand|quality|^state$|^etat$|(stock|inventory|location)type|bestandsart`),
	}

	// receivedHeading matches the heading of the quantity in a restock file, such as "Qty received".
	receivedHeading = quantityHeadingPattern(`delivered|received|shipped|geliefert|liefer`, "")
)

// quantityHeadingPattern compiles a pattern for a normalized heading that has one of the main words between any
// quantity words, followed by the suffix.
func quantityHeadingPattern(mainWords, suffix string) *regexp.Regexp {
	return regexp.MustCompile(`^` + quantityWordsPattern + `(` + mainWords + `)` + quantityWordsPattern + suffix + `$`)
}

// matchHeading returns the field that a heading stands for, and the rank of the match. The field is empty if the
// heading is not recognized.
func matchHeading(heading string) (field string, rank int) {
	words := strings.FieldsFunc(heading, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r)
	})
	hasSKUWord := slices.ContainsFunc(words, func(word string) bool { return normalizeForMatching(word) == "sku" })

	whole := normalizeForMatching(heading)
	field = fieldsByHeading[whole]
	switch {
	case whole == "sku":
		return "sku", rankExactSKU
	case field == "sku" && hasSKUWord:
		return "sku", rankKnownSKUPhrase
	case field != "":
		return field, rankKnownHeading
	case trackedHeading.MatchString(lastNameIn(heading)):
		return "tracked", rankKnownHeading
	case untrackedHeading.MatchString(lastNameIn(heading)):
		return "untracked", rankKnownHeading
	}

	words = slices.DeleteFunc(words, func(word string) bool { return slices.Contains(fillerWords, normalizeForMatching(word)) })
	essential := normalizeForMatching(strings.Join(words, ""))
	if hasSKUWord && !notOwnSKUHeading.MatchString(essential) {
		if essential == "sku" || essential == "codesku" {
			return "sku", rankSKUWithFillers
		}
		return "sku", rankKnownHeading // With other words, as in "Amazon SKU", it may be another system's SKU.
	}
	if field := fieldsByHeading[essential]; field != "" {
		return field, rankWithoutFillers
	}
	for field, pattern := range headingPatterns {
		if pattern.MatchString(essential) {
			return field, rankPattern
		}
	}
	return "", rankNone
}
