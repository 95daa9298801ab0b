package stockfile

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"golang.org/x/text/encoding/charmap"
	"pgregory.net/rapid"

	"stockade/internal/testutil/testseed"
	"stockade/router/api"
)

// readWithParameters parses a file with parameters in the form of a URL query. The names charset,
// delivery, existing and exists set the other options.
func readWithParameters(data, parameters string) (*File, error) {
	o := Options{ExplicitParameters: make(map[string]string)}
	for pair := range strings.SplitSeq(parameters, "&") {
		name, value, _ := strings.Cut(pair, "=")
		o.ExplicitParameters[name] = value
	}
	o.Charset, o.IsRestock = o.ExplicitParameters["charset"], o.ExplicitParameters["delivery"] != ""
	o.IsCount = o.ExplicitParameters["existing"] == "count"
	exists := func(sku string) bool { return sku == o.ExplicitParameters["exists"] }
	o.FindUntracked = func(skus []string) []string { return filter(skus, exists) }
	return Read(strings.NewReader(data), o)
}

// summarize parses a file and describes the result in one line. An imported row appears as SKU=units, a rejected
// row as "SKU! error", and a skipped row as (SKU). Each ambiguous parameter follows as "name?", with its first two
// options, and each doubt with the values of all its options.
func summarize(data, parameters string) string {
	f, err := readWithParameters(data, parameters)
	var parts []string
	if err != nil {
		fileErr, _ := errors.AsType[Error](err)
		parts = append(parts, "the file "+err.Error()+formatHint(fileErr.Hint))
	}
	for _, r := range f.Rows {
		switch {
		case r.SkipReason != "":
			parts = append(parts, "("+r.SKU+")")
		case r.Errors != nil:
			parts = append(parts, r.SKU+"! "+r.Errors[0].Detail+formatHint(r.Errors[0].Hint))
		case r.NameError != nil:
			parts = append(parts, r.SKU+"! name "+r.NameError.Detail)
		default:
			fields, _, _ := strings.Cut(string(r.AppendPatchMembers(nil)), `,"metadata":{"name"`)
			units := formatOptional(r.InitialOrRestockUnits)
			if r.Untracked {
				units = "untracked"
			}
			parts = append(parts, r.SKU+"="+units+fields)
		}
	}
	for _, p := range f.Reading.Parts {
		if p.Asked {
			parts = append(parts, fmt.Sprint(p.Parameter, "? ", p.Options[:min(2, len(p.Options))]))
		}
	}
	for _, doubt := range f.Doubts {
		var values []string
		for _, option := range doubt.Question.Options {
			values = append(values, option.Value)
		}
		parts = append(parts, "doubt "+strings.Join(values, " | "))
	}
	return strings.Join(parts, "; ")
}

// formatHint formats the options of a hint as " [name=value ...]". It returns "" for nil.
func formatHint(hint *api.Hint) string {
	if hint == nil {
		return ""
	}
	var options []string
	for _, option := range hint.Options {
		options = append(options, option.Name+"="+option.Value)
	}
	return " " + fmt.Sprint(options)
}

// example is a file with its parameters and its expected summary. In want, "…" matches any text without a
// semicolon.
type example struct{ name, data, parameters, want string }

func checkExamples(t *testing.T, examples []example) {
	t.Helper()
	for _, e := range examples {
		want := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(e.want), "…", "[^;]*") + "$")
		if got := summarize(e.data, e.parameters); !want.MatchString(got) {
			t.Errorf("%s: the file was read as\n%s\nwant\n%s", e.name, got, e.want)
		}
	}
}

func formatOptional(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

const shopifyExport = "Handle,SKU,Location,Unavailable (not editable),Committed (not editable),Available (not editable),On hand (current),On hand (new)\n" +
	"tee,TEE-S,Warehouse,0,2,40,42,\ntee,TEE-S,\"Shop, Main Street\",0,0,5,5,\ntee,TEE-M,Warehouse,0,0,not stocked,not stocked,\n"

// TestTextLayouts checks the detection of headings, separators and quoting in text files.
func TestTextLayouts(t *testing.T) {
	checkExamples(t, []example{
		{"own names", "sku,on_hand,max_per_buyer\nA,5,2\nB,6,\n", "", `A=5,"max_per_buyer":2; B=6`},
		{"as people write it", "\uFEFF SKU ,On hand\nTEE-S,42\n\n,\n", "", "TEE-S=42"},
		{"a title and notes above", "SKU stock of May\n\n# by Ann\nsku\ton_hand\nA\t5\n", "", "A=5"},
		{"a filter above", "Stock,,\nItem Code,All,\n,,\nItem Code,Name,Quantity\nA,Jug,5\n", "", "A=5"},
		{"the headings on each page", "sku,qty\nA,5\nsku,qty\nB,6\n", "", "A=5; B=6"},
		{"the separator is named", "sep=:\nsku:on_hand\nA:5\n", "", "A=5"},
		{"another separator than the named one", "sep=;\nsku,on_hand\nA,5\n", "", "A=5"},
		{"a rare separator", "sku^qty\nA^5\n", "", "A=5"},
		{"one that is chosen", "sku qty\nA 5\n", "separator= ", "A=5"},
		{"a fixed width", "SKU    NAME      QTY\n-----  ----      ---\nA      Red jug     5\nB                  6\n", "", "A=5; B! has 2 cells, but there are 3 headings…"},
		{"single quotes", "'sku','on_hand'\n'A, b','5'\n", "", "A, b=5"},
		{"single quotes only in the rows", "sku,on_hand\n'MUG-1','5'\n'O''NEILL',6\n'MEN'S',7\nPOLE 6',8\n", "", "MUG-1=5; O'NEILL=6; MEN'S=7; POLE 6'=8"},
		{"they are no text markers", "sku,on_hand\n'NULL',5\n'',6\n=\"'A'\",7\n", "", "NULL! …placeholder…; ! is empty…; 'A'=7"},
		{"they hide no status", "sku,qty,Manage stock,In stock?\n'A','0','no','no'\n", "", "A=0"},
		{"a name from a web page", "sku,on_hand\nTEE\u00A0BLA\u00ADCK,5\n", "", "TEE BLACK=5"},
		{"texts for spreadsheets", "sku,on_hand\n\"=\"\"00417\"\"\",'12\n'0042,1\n", "", "00417=12; 0042=1"},
		{"texts of several lines", "name,sku,on_hand\n\"Tee\n\nred, green, blue\",A,5\nMug,B,1\nCap,B,2\n", "", "A=5; B! …more than one row (3, 4)…; B! …; rows? …"},
		{"quotes in a text", "sku,text,by,qty,price\nA,\"Top\" jug,\"Ann\",5,12\nB,12\" pipe,,6,9\nC,\"a \"big\" jug, red\",,7,8\n", "", "A=5; B=6; C=7"},
		{"backslashes", "sku,text,qty,price\nA,\"Say \\\"hi\\\", twice\",5,12\nB,\"C:\\\",6,7\n", "", "A=5; B=6"},
		{"inches over rows", "sku\ttext\tqty\nA\t\"Open\t5\nB\tTube 3\"\t6\nC\t\"Box\t7\nD\tx\t8\n", "", "A=5; B=6; C=7; D=8"},
		{"a quote that is not closed", "sku,on_hand\nA,5\n\"B,6\nC,7\n", "", `A=5; "B! …unclosed quotation mark…; C=7`},
		{"a price with a comma", "sku,price,qty\nA,19,99,5\nB,20,6\n", "", "A! has 4 cells…; B=6"},
		{"in all rows, before an empty cell", "sku,price,qty,note\nA,19,99,5,\nB,20,50,6,\n", "", "A! has 5 cells…; B! has 5 cells…"},
		{"thousands with a comma", "sku,qty,note\nA,1,200,\nB,6,\n", "", "A! has 4 cells…; B=6"},
		{"a separator at the ends of rows", "sku,name,qty,price\nA,Jug,5,20,\nB,Cup,6,30,\n", "", "A=5; B=6"},
		{"a cell is missing", "sku,note,qty,price\nA,5,20\nB,x,6,30\n", "", "A! has 3 cells…; B=6"},
		{"empty cells at the end are left out", "sku,on_hand,note,watch\nA,5\nB,6,new\n", "", "A=5; B=6"},
		{"two rows of headings", "SKU,Stock,,\n,Ulm,Graz,Linz\nA,5,6,7\n", "", "the file …; columns? [{on_hand=Stock Ulm 5} {on_hand=Stock Graz 6}]"},
		{"their places are added up", "SKU,Stock,\n,Ulm,Graz\nA,5,6\n", "columns=on_hand=Stock Ulm,on_hand=Stock Graz", "A=11"},
		{"without headings", "A,40\nB,5\n", "", `the file has no recognized SKU column (found: A, 40): choose the columns to use [columns=sku=HEADING,on_hand=HEADING]; columns? []`},
		{"its columns by their numbers", "SKU-1,40\nSKU-2,5\n", "columns=sku=#1,on_hand=#2", "SKU-1=40; SKU-2=5"},
		{"an error is no heading", "Indeks,Stan\nA,5\n#REF!,2\nB,6\n", "columns=sku=#1,on_hand=#2", "A=5; #REF!! …; B=6"},
		{"headings in a chosen line", "sku,qty\nA,1\nsku,x,qty\nB,1,2\n", "heading=3", "B=2"},
		{"a footer, and a zero byte", "sku,name,qty\n\"A\"\x00,Jug,5\n(1 row)\n", "", "A=5; ((1 row))"},
		{"only a hint", "sep=", "heading=0", "the file …; columns? []"},
		{"without line ends", "sku,on_handA,40B,5", "", "the file has only one line…"},
		{"without rows", "sku,on_hand\n,\n", "", "the file has no rows below the heading row"},
		{"empty", " \n", "", "the file is empty"},
		{"a web page, as some programs write .xls", "<html><table><tr><td>SKU</td></tr></table></html>", "", "the file is not in a supported format…"},
		{"no table", "\x1f\x8b\x08\x00\x01\x02\x00\x00", "", "the file is not in a supported format…"},
	})
}

// TestColumnMapping checks which field each heading maps to, and when the mapping is ambiguous.
func TestColumnMapping(t *testing.T) {
	checkExamples(t, []example{
		{"remarks", "SKU (required),Quantity (pcs),Quantity (sold)\nA,5,9\n", "", "A=5"},
		{"a heading in two lines", "\"Product\nCode\",\"Current\nstock\"\nA,5\n", "", "A=5"},
		{"the word SKU wins", "Item number,Parent SKU,Custom label (SKU),Qty\n31,P,A,5\n", "", "A=5"},
		{"unless it may be another's", "Item number,Amazon SKU,Qty\nA,X,5\n", "", "the file …; columns? [{sku=Item number A} {sku=Amazon SKU X}]"},
		{"two lists side by side", "SKU,Qty,SKU,Qty\nA,5,B,4\n", "columns=sku=#3,on_hand=#4", "B=4"},
		{"or one below the other", "sku,qty,reserved\nA,12,0\nsku,reserved,qty\nB,1,5\n", "", "the file has a second table with different headings, starting at line 3…"},
		{"a delivery is one column", "sku,Available,Qty received,Reserved\nA,100,7,2\n", "delivery=1&columns=on_hand=Qty received", "A=7"},
		{"unknown headings", "Indeks;Cena;Stan\nA;9;5\n", "", "the file has no recognized SKU column…; columns? []"},
		{"they are pointed at", "Indeks;Cena;Stan, szt.\nA;9;5\n", "columns=on_hand=Stan, szt.,sku=indeks", "A=5"},
		{"a heading like a place", "sku,#qty,stock\nA,5,9\n", "columns=on_hand=#qty", "A=5"},
		{"one that is not there", "sku,qty\nA,5\n", "columns=on_hand=Stock", `the file has no column "Stock" (found: sku, qty)…; columns? []`},
		{"a column twice", "sku,on_hand,on_hand\nA,40,5\n", "", "the file …; columns? [{on_hand=#2 40} {on_hand=#3 5}]"},
		{"two columns for one thing", "sku,Stock,Quantity\nA,40,5\n", "", "the file …; columns? [{on_hand=Stock 40} {on_hand=Quantity 5}]"},
		{"one is named", "sku,Stock,Quantity\nA,40,5\n", "columns=on_hand=quantity", "A=5"},
		{"available as yes and no", "sku,available,stock\nA,1,12\nB,0,0\nC,1,4\n", "", "A=12; B=0; C=4"},
		{"as ticks", "sku,available,on hand\nA,TRUE,12\nB,,3\n", "", "A=12; B=3"},
		{"or as units", "sku,available,stock\nA,1,12\nB,0,3\nC,1,4\n", "", "the file has only 0 and 1…; columns? …"},
		{"it is said", "sku,available,on hand\nA,1,12\n", "columns=available=", "A=12"},
		{"an export of what is sold out", "sku,available,on_hand,booked\nA,0,12,12\n", "", "A=0"},
		{"promised and damaged units", "sku,On hand,Qty reserved,Damaged\nA,40,15,2\nB,1,3,\n", "", "A=23; B=0"},
		{"in other words", "sku,On hand,Qty reserved for orders,Sperrbestand,Reserve price\nA,40,15,2,9\n", "", "A=23"},
		{"that are not among the available", "sku,Unrestricted,Blocked,Reserved\nA,40,15,2\n", "columns=on_hand=Unrestricted", "A=40"},
		{"what was delivered, or ordered", "sku,Quantity,Delivered\nA,10,8\n", "delivery=1", "the file …; columns? [{on_hand=Quantity 10} {on_hand=Delivered 8}]"},
		{"negative stock", "SKU,Available,On hand\nLAMP-1,-2,0\nMUG-2,8,8\n", "", "LAMP-1=-2; MUG-2=8"},
		{"untracked SKUs", "sku,on_hand,tracked\nPOST,,false\nMUG,8,true\nCUP,,\n", "", `POST=0,"tracked":false; MUG=8,"tracked":true; CUP=…`},
		{"an untracked SKU in JSON", `{"sku":"POST","tracked":false}`, "", `POST=0,"tracked":false`},
		{"a heading that resembles tracked", "sku,qty,Item tracked\nMUG,0,no\nCUP,2,no\n", "", "MUG=0; CUP=2"},
		{"tracked without yes or no", "sku,qty,Tracked\nMUG,0,DHL\nCUP,2,UPS\n", "", "MUG=0; CUP=2"},
		{"the words of the page", "SKU,Units,Units per buyer,Kept back,Opens\nA,9,2,1,5.1.2031 20:00\n", "time_zone=Europe/Berlin", `A=9,"max_per_buyer":2,"safety_stock":1,"sale_starts_at":"2031-01-05T19:00:00.000Z"`},
		{"flags", "sku,on_hand,watch\nA,1,WAHR\nB,1,no\nC,1,maybe\n", "", `A=1,"watch":true; B=1,"watch":false; C! is "maybe", but must be true or false`},
	})
}

// TestSkippedAndMergedRows checks invalid SKUs, unsellable stock, total rows, and SKUs with several rows.
func TestSkippedAndMergedRows(t *testing.T) {
	const lots, places = "sku,lot,qty\nA,L1,40\nA,L2,60\n", "locations=all"
	checkExamples(t, []example{
		{"no SKUs", "sku;qty\n4,00638E+12;5\n12E3;1\n#REF!;2\n#NV;3\nT-S, T-M;4\n01. Mrz;8\n#7;9\n", "", "4,00638E+12! …scientific notation…; 12E3=1; #REF!! …error…; #NV! …error…; T-S, T-M! …several…; 01. Mrz! …date…; #7=9"},
		{"Shopify", shopifyExport, places, "TEE-S=45; TEE-M=0"},
		{"not all places", shopifyExport, "", `the file lists stock by location (column "Location")…add up the rows [columns=sku=Location,sku=SKU]; rows? [{add TEE-S has 45} {first TEE-S has 40}]`},
		{"a place twice", "sku,qty,store\nA,1,x\nA,2,x\n", places, "A! …add up the rows or to use the first row [rows=add rows=first]; A! …; rows? [{add A has 3} {first A has 1}]"},
		{"lots in one place", "sku,lot,qty,store\nA,L1,1,x\nA,L2,2,x\n", places, "A! …; A! …; rows? …"},
		{"lots", lots, "", "A! …; A! …; rows? [{add A has 100} {first A has 40}]"},
		{"added up", lots, "rows=add", "A=100"},
		{"the first", lots, "rows=first", "A=40"},
		{"rows for languages", "sku,view,name,qty\nA,de,Krug,\nA,,Jug,12\n", "", "A=12"},
		{"places that are no stock", "sku,location,qty\nA,WH/Stock,12\nA,Partners/Customers,5\nA,Scrap,2\n", places, "A=12; (A); (A)"},
		{"conditions", "sku,status,qty\nA,good,12\nA,Damaged,5\nB,UNSELLABLE,2\n", "", "A=12; (A); (B)"},
		{"in other words", "sku,status,qty\nA,Not for sale,1\nB,Sold,2\nC,Sold out,0\nD,not reserved,4\n", "", "(A); (B); C=0; D=4"},
		{"below a title", "sku,qty\nA,5\nDamaged - do not sell\nB,3\nShop\nC,4\n", "", "A=5; (Damaged - do not sell); (B); (Shop); C=4"},
		{"a SKU without a number is no title", "sku,qty\nBROKEN-HEART,\nB,3\n", "", "BROKEN-HEART=-; B=3"},
		{"a place whose name begins so", "sku,store,qty\nA,Lost Hills,3\nA,Lost,2\n", places, "A=3; (A)"},
		{"they are chosen", "sku,status,qty\nA,\"B, used\",12\nB,Damaged,5\n", `skip=none,"b, used"`, "(A); B=5"},
		{"or added", "sku,status,qty\nA,used,12\nB,Damaged,5\nC,not damaged,6\nD,undamaged,7\n", "skip=used", "(A); (B); C=6; D=7"},
		{"marked as a text", "sku,qty\n'1-May,5\nNULL,6\n10012.0,7\n", "", "1-May=5; NULL! …; 10012.0! …"},
		{"an export has only goods", "sku,on_hand,booked\n\"T-S,T-M\",5,5\nTotal,6,6\n", "", "T-S,T-M=5; Total=6"},
		{"a total", "sku,on_hand\nA,5\nB,7\nTotal,12\n,12\n", "", "A=5; B=7; (Total); ()"},
		{"above and below", "sku,on_hand\nTotal,12\nA,5\nB,7\nTotal units,12\n", "", "(Total); A=5; B=7; (Total units)"},
		{"subtotals", "sku,on_hand\nA,5\nSubtotal jugs,5\nB,7\nC,1\nSubtotal cups,8\nTotal,13\n", "", "A=5; (Subtotal jugs); B=7; C=1; (Subtotal cups); (Total)"},
		{"in another language", "sku,qty\nA-1,5\nB-2,6\nYhteensä,11\n", "", "A-1=5; B-2=6; Yhteensä! …; sums? [{skip Yhteensä is skipped} {goods Yhteensä has 11}]"},
		{"groups above their rows", "sku,qty\nJugs,11\nA-1,5\nA-2,6\nCups,3\nB-1,1\nB-2,2\n", "sums=skip", "(Jugs); A-1=5; A-2=6; (Cups); B-1=1; B-2=2"},
		{"a group of one", "sku,name,qty\nJugs (2),,11\nA,Jug,5\nB,Jug,6\nCups (1),,3\nC,Cup,3\n", "sums=skip", "(Jugs (2)); A=5; B=6; (Cups (1)); C=3"},
		{"a parent above its variants", "sku,qty\nTEE,11\nTEE-S,5\nTEE-M,6\nCAP,4\nCAP-S,1\nCAP-M,1\n", "sums=skip", "(TEE); TEE-S=5; TEE-M=6; CAP=4; CAP-S=1; CAP-M=1"},
		{"a count of rows", "sku,qty\nA,5\nB,7\nRecord count,2\n", "sums=skip", "A=5; B=7; (Record count)"},
		{"a sum of those that are taken", "sku,status,qty\nA,,5\nB,Damaged,7\nC,,4\nShown,,9\n", "sums=skip", "A=5; (B); C=4; (Shown)"},
		{"goods that add up by chance", "sku,qty\nA,1\nB,2\nC,3\n", "", "A=1; B=2; C=3"},
		{"an average", "sku,qty\nA,4\nAverage Joe,8\nTotal,12\nAverage,6\n", "", "A=4; Average Joe=8; (Total); Average! …choose to skip such rows…; sums? …"},
		{"a total that is none", "sku,qty\nA,5\nTotal Gym,4\n", "sums=goods", "A=5; Total Gym=4"},
		{"a total of each SKU", "sku,store,qty\nA,Ulm,5\nA,Graz,6\nA,Total,11\n", places, "A=11; (A)"},
		{"without a name", "sku,store,qty\nA,Ulm,5\nA,Graz,6\nA,,11\n", places + "&sums=skip", "A=11; (A)"},
		{"by another name", "sku,store,qty\nA,Ulm,5\nA,Graz,6\nA,Alle,11\nB,Ulm,1\nB,Alle,1\n", places + "&sums=skip", "A=11; (A); B=1; (B)"},
	})
}

// TestShops checks the headings in the exports of common shop systems and marketplaces.
func TestShops(t *testing.T) {
	for name, data := range map[string]string{
		"Shopify, products":   "Handle,Title,Variant SKU,Variant Inventory Tracker,Variant Inventory Qty,Image Src\ntee,Tee,A,shopify,5,x.png\ntee,,,,,y.png\n",
		"WooCommerce":         "ID,Type,SKU,Name,\"In stock?\",Stock,\"Low stock amount\",\"Weight (kg)\"\n7,simple,A,Tee,1,5,,0.2\n",
		"Odoo":                "\"Internal Reference\",\"Name\",\"Quantity On Hand\",\"Forecasted Quantity\"\n\"A\",\"Tee\",\"5.0\",\"7.0\"\n",
		"Amazon, listings":    "item-name\titem-description\tseller-sku\tprice\tquantity\tfulfillment-channel\nTee 12\" wide\tbest\tA\t9.99\t5\tDEFAULT\n",
		"Amazon, warehouse":   "sku\tfnsku\tasin\tafn-warehouse-quantity\tafn-fulfillable-quantity\nA\tX0\tB0\t7\t5\n",
		"Mirakl":              "sku;product-id;product-id-type;price;quantity;min-quantity-alert;state\nA;400638;EAN;9,99;5;;11\n",
		"Magento, products":   "sku,store_view_code,name,price,qty,out_of_stock_qty,is_in_stock\nA,,Tee,9.99,5.0000,0.0000,1\n",
		"WooCommerce, French": "ID,Type,UGS,Nom,\"En stock ?\",Stock\n7,simple,A,Tee,1,5\n",
		"PrestaShop, French":  "\"Référence\";\"Nom\";\"Quantité\"\nA;Tee;5\n",
		"Shopware":            "id;productNumber;stock;name\n0a;A;5;Tee\n",
		"French":              "Réf.;Désignation;Quantité en stock\r\nA;Tee;5\r\n",
		"a supplier's number": "Article no;Ref.;Qty\nA;X;5\n",
		"German":              "Art.-Nr.;Bezeichnung;Lagerbestand;Verfügbarer Bestand\r\nA;Tee;7;5\r\n",
		"German, a warehouse": "Artikelnummer;Lager;Bestand\r\nA;Berlin;5\r\n",
	} {
		if got := summarize(data, "locations=all"); got != "A=5" {
			t.Errorf("%s: the file was read as %q, want A=5", name, got)
		}
	}
}

// TestJSON checks the JSON of the API and of other programs.
func TestJSON(t *testing.T) {
	checkExamples(t, []example{
		{"lines", "{\"sku\":\"A\",\"on_hand\":5}\n\n{\"sku\":\"B\",\"on_hand\":6,\"metadata\":{\"a\":[1.50]}}", "", `A=5; B=6,"metadata":{"a":[1.50]}`},
		{"a byte-order mark, fractions, null", "\uFEFF{\"sku\":\"A\",\"on_hand\":5.000,\"sale_starts_at\":null,\"metadata\":null}\n", "", "A=5"},
		{"an array", "[\n {\"sku\":\"A\",\"on_hand\":5},\n {\"sku\":417,\"on_hand\":\"6\"}\n]\n", "", "A=5; 417=6"},
		{"in one line", `{"sku":"A","on_hand":5}{"sku":"B","on_hand":6}`, "", "A=5; B=6"},
		{"one is wrong", "{\"sku\":\"A\",\"on_hand\":5\n{\"sku\":\"B\",\"on_hand\":6.125}\n7\n{\"sku\":\"C\",\"on_hand\":1,\"sku\":\"D\"}\n{\"sku\":\"E\",\"on_hand\":1,\"weight\":2}\n{\"on_hand\":1}\n", "",
			`! …at byte 22 of the line: unexpected end of input; B! is "6.1250", but must be a whole number; ! must be an object; ! appears more than once; E! is not a known field: remove it; ! is missing`},
		{"a shop's fields", `[{"id":1,"sku":"A","price":"20","stock_quantity":12,"tags":[{"id":2}],"stock_status":"instock"}]`, "", "A=12"},
		{"a list within", `{"products":[{"title":"Tee","variants":[{"sku":"A","inventory_quantity":5},{"sku":"B","inventory_quantity":6}]}],"page":1}`, "", "A=5; B=6"},
		{"in a list that is named after them", `{"by_sku":true,"sku_list":[{"sku":"A","qty":5}]}`, "", "A=5"},
		{"variants with a parent", `[{"sku":"T","qty":11,"variants":[{"sku":"T-S","qty":5}]},{"sku":"A","qty":1,"variants":[]}]`, "", "T-S=5; A=1"},
		{"false for no SKU", `[{"default_code":false,"qty":7}]`, "", "! is missing"},
		{"in a code page", "{\"sku\":\"M\xFCtze\",\"on_hand\":5}", "encoding=windows-1252", "Mütze=5"},
		{"as deep as JSON may be", `{"sku":"A","qty":5,"x":` + strings.Repeat("[", 9999) + strings.Repeat("]", 9999) + "}", "", "A=5"},
		{"a field within", `{"items":[{"sku":"A","more":{"stock":{"left":5}}}]}`, "columns=on_hand=more.stock.left", "A=5"},
		{"no SKU, but components", `{"on_hand":0,"components":[{"sku":"A","quantity":2}]}`, "", "! is missing"},
		{"a broken array", `[{"sku":"A"`, "", "the file is not valid JSON at line 1: unexpected end of input"},
		{"a comma too many", "[\n{\"sku\":\"A\",\"on_hand\":5},\n]", "", "the file is not valid JSON at line 3: invalid character ']' at start of value"},
	})
}

// TestInvalidJSONLineKeepsLineNumbers checks that an invalid line does not change the numbers of the other lines.
func TestInvalidJSONLineKeepsLineNumbers(t *testing.T) {
	f, err := readWithParameters("{\"sku\":\"A\",\"on_hand\":5}\n{\"sku\n\n{\"sku\":\"B\",\"on_hand\":6}\n", "")
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, r := range f.Rows {
		lines = append(lines, r.LineNumbers...)
	}
	if !slices.Equal(lines, []int{1, 2, 4}) {
		t.Errorf("the rows have the line numbers %v, want [1 2 4]", lines)
	}
}

// TestCodePages checks that text in a legacy encoding is decoded as the caller says, and is never guessed.
func TestCodePages(t *testing.T) {
	in := func(name, sku string) string {
		data, err := LookupEncoding(name).NewEncoder().String("sku;qty\r\n" + sku + ";5\r\nCUP;6\r\n")
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	polish := in("windows-1250", "KOŁO")
	checkExamples(t, []example{
		{"Polish", polish, "", "KO\uFFFDO! …not valid UTF-8… [encoding=NAME]; CUP=6; encoding? [{windows-1252 KO£O} {windows-1250 KOŁO}]"},
		{"chosen", polish, "encoding=windows-1250", "KOŁO=5; CUP=6"},
		{"the sender says so", polish, "charset=windows-1250", "KOŁO=5; CUP=6"},
		{"wrongly chosen", polish, "encoding=gbk&charset=windows-1250", "…! …not valid gbk…; CUP=6"},
		{"a byte order mark comes first", "\uFEFFsku;qty\nKOŁO;5\n", "encoding=windows-1250", "KOŁO=5"},
		{"a name", "sku,qty,name\nMÜTZE,5,Mütze\nCUP,6,caf\xE9\n", "", "MÜTZE=5; CUP! name …not valid UTF-8…; encoding? …"},
		{"an escaped name in JSON", "{\"sku\":\"A\",\"qty\":1,\"name\":\"\\\"caf\xE9\"}", "", "A! name …not valid UTF-8…; encoding? …"},
		{"an unused column", "sku,qty,colour\nCUP,6,gr\xFCn\n", "", "CUP=6"},
		{"a condition", "sku,qty,condition\nCUP,6,besch\xE4digt\n", "", "CUP! …not valid UTF-8…; encoding? …"},
		{"a heading", "sku;qty;Besch\xE4digt\nA;5;1\n", "", "the file has the heading …not valid UTF-8…; encoding? [{windows-1252 Beschädigt} …"},
		{"a subheading", "sku;qty\nBesch\xE4digt;\nA;5\n", "", "the file has the heading …; encoding? …"},
		{"one that was replaced before", "sku,qty,name\nKÜ,5,Gr\uFFFD\uFFFDe\n", "", "KÜ=5"},
	})
}

// TestEncodings reads the same table in each encoding that spreadsheets save.
func TestEncodings(t *testing.T) {
	const table = "sku;on_hand\r\nMütze;5\r\n"
	utf16Of := func(order binary.AppendByteOrder) string {
		var b []byte
		for _, unit := range utf16.Encode([]rune("\uFEFF" + strings.ReplaceAll(table, ";", "\t"))) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	windows, _ := charmap.Windows1252.NewEncoder().String(table)
	mac, _ := charmap.Macintosh.NewEncoder().String(strings.ReplaceAll(table, "\r\n", "\r"))
	decomposed := strings.ReplaceAll(table, "ü", "u\u0308")
	for name, file := range map[string]struct{ data, parameters string }{
		"UTF-8":                 {table, ""},
		"decomposed":            {decomposed, ""},
		"UTF-16":                {utf16Of(binary.LittleEndian), ""},
		"UTF-16, big-endian":    {utf16Of(binary.BigEndian), ""},
		"UTF-16 without a mark": {utf16Of(binary.LittleEndian)[2:], "encoding=utf-16le"},
		"Windows-1252":          {windows, "encoding=windows-1252"},
		"old Mac":               {mac, "encoding=macintosh"},
	} {
		if got := summarize(file.data, file.parameters); got != "Mütze=5" {
			t.Errorf("%s: the file was read as %q, want Mütze=5", name, got)
		}
	}
}

// TestNumbers parses whole columns, because the value of a number depends on the other cells.
func TestNumbers(t *testing.T) {
	for column, want := range map[string]string{
		"100.0000|250.0|1,200|1\u202F200|1'200|'1200|005": "100 250 1200 1200 1200 1200 5",
		"1,200|15":                               "1200 15",
		"1,234,567|1,000":                        "1234567 1000",
		"1.234.567|1.000":                        "1234567 1000",
		"1.234,00|12,50|1.000":                   "1234 ? 1000",
		"1 200,00|5,0|１２":                        "1200 5 12",
		"1.200|15":                               "1.2 or 1200 15",
		"1,000|2,000":                            "1000 or 1 2000 or 2",
		"0,750|1,000":                            "? 1",
		"1.2E+03|about 5|−3|1,2":                 "rounded ? -3 ?",
		"1.250E+03|4,2E+01|5E0|4.25E+01|0.0E+00": "1250 42 5 rounded 0",
		"12.5|1,20,0|#DIV/0!|":                   "? ? ? -",
	} {
		var data strings.Builder
		data.WriteString("sku\ton_hand\n")
		for i, cell := range strings.Split(column, "|") {
			fmt.Fprintf(&data, "S%d\t%s\n", i, cell)
		}
		f, err := readWithParameters(data.String(), "")
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range f.Rows {
			switch {
			case len(r.Errors) == 0:
				got = append(got, formatOptional(r.InitialOrRestockUnits))
			case strings.Contains(r.Errors[0].Detail, " may have been rounded"):
				got = append(got, "rounded")
			case strings.Contains(r.Errors[0].Detail, " could mean "):
				_, both, _ := strings.Cut(r.Errors[0].Detail, " could mean ")
				both, _, _ = strings.Cut(both, ":")
				got = append(got, both)
			default:
				got = append(got, "?")
			}
		}
		if joined := strings.Join(got, " "); joined != want {
			t.Errorf("the column %q was read as %q, want %q", column, joined, want)
		}
	}
}

// TestDecimalComma checks how the separator and other columns decide whether a comma is a decimal mark.
func TestDecimalComma(t *testing.T) {
	checkExamples(t, []example{
		{"three decimals", "sku;qty\nA;12,000\nB;2,500\nC;0\n", "", `A=12; B! is "2,500", but must be a whole number…point as the decimal separator [decimal=point]; C=0`},
		{"beside plain numbers", "sku;qty\nA;12,000\nB;15\n", "", "A! …; B=15; decimal? [{point 12,000 is 12000} {comma 12,000 is 12}]"},
		{"with tabs", "sku\tqty\nA\t12,000\nB\t2,500\n", "", "A! …; B! …; decimal? …"},
		{"prices speak against thousands", "sku\tqty\tprice\nA\t12,000\t19,99\nB\t850\t5\n", "", "A! …; B=850; decimal? …"},
		{"or for them", "sku;qty;price\nA;12,000;19.99\n", "", "A! …; decimal? …"},
		{"with commas", "sku,qty\nA,\"12,000\"\nB,\"2,500\"\n", "", "A=12000; B=2500"},
		{"chosen", "sku;qty\nA;1.200\n", "decimal=comma", "A=1200"},
	})
}

// TestTimes checks that a time is accepted only if it is unambiguous.
func TestTimes(t *testing.T) {
	const ten, berlin = "2027-01-05T09:00:00.000Z", "time_zone=Europe/Berlin"
	for _, row := range [][3]string{
		{"2027-01-05T09:00:00Z", "", ten}, {"2027-01-05 10:00:00+01:00", "time_zone=Asia/Tokyo", ten}, {"2027-01-05T10:00+0100", "", ten}, {"05.01.2027 9:00 UTC", "", ten},
		{"2027-01-05 10:00", berlin, ten}, {"5.1.27, 10:00 Uhr", berlin, ten}, {"46392.4166666667", berlin, ten}, {"1/5/2027 10:00 am", berlin + "&dates=mdy", ten},
		{"5 Jan 2027, 10:00", berlin, ten}, {"January 5, 2027 10:00 AM", berlin, ten},
		{"12/23/2026 8:00 PM", berlin, "2026-12-23T19:00:00.000Z"},
		{"2027-01-05 10:00", "", "needs a time zone"},
		{"2027-01-05", berlin, "a date without a time"},
		{"1/5/2027 10:00", berlin, "dates? [{dmy 1/5/2027 10:00 is 1 May 2027} {mdy 1/5/2027 10:00 is 5 January 2027}]"},
		{"2027-03-28 02:30", berlin, "daylight saving time change in Europe/Berlin"}, {"2027-10-31 02:30", berlin, "daylight saving time change in Europe/Berlin"},
		{"30.2.2027 10:00", berlin, "not a valid date and time"},
		{"soon", "", "must be a date and time such as"},
	} {
		if got := summarize("sku\ton_hand\tsale_starts_at\nA\t1\t"+row[0], row[1]); !strings.Contains(got, row[2]) {
			t.Errorf("the time %q was read as %q, want it to contain %q", row[0], got, row[2])
		}
	}
}

// TestLargeFiles checks the row limit, and that rows which cross the boundary between two chunks are read
// correctly.
func TestLargeFiles(t *testing.T) {
	if got := summarize("sku,on_hand\n"+strings.Repeat("A,5\n", MaxRows+1), ""); !strings.HasPrefix(got, "the file has more than 200000 rows") {
		t.Errorf("a file with too many rows was read as %.200q, want an error about the row limit", got)
	}
	var data strings.Builder
	data.WriteString("sku,text,qty\r\n")
	const rows = 3 * maxRowBytes / 100_000
	for i := range rows {
		fmt.Fprintf(&data, "S%d,\"%s\",%d\r\n", i, strings.Repeat("a line of text, two\r\n", 5000), i)
	}
	f, err := Read(strings.NewReader(data.String()), Options{NoRowLimit: true})
	if err != nil || len(f.Rows) != rows {
		t.Fatalf("Read returned %d rows and the error %v, want %d rows", len(f.Rows), err, rows)
	}
	for i, r := range f.Rows {
		if r.SKU != "S"+strconv.Itoa(i) || formatOptional(r.InitialOrRestockUnits) != strconv.Itoa(i) || r.LineNumbers[0] != i+2 {
			t.Fatalf("row %d is %+v, want the SKU S%d with %d units on line %d", i, r, i, i, i+2)
		}
	}
}

// validSKUGenerator generates realistic SKUs. It omits those that checkSKUCell rejects, such as 100.0.
var validSKUGenerator = rapid.StringMatching(`[A-Za-zäöüÉß0-9][A-Za-z0-9äöü ._:/#|();"-]{0,20}[A-Za-z0-9)]`).Filter(func(sku string) bool { return new(table).checkSKUCell(sku, false) == nil })

// TestAnyDialect writes random tables with various separators, quoting and encodings, and expects to read them
// back.
func TestAnyDialect(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		skus := rapid.SliceOfNDistinct(validSKUGenerator, 1, 8, rapid.ID).Draw(t, "skus")
		separator := rapid.SampledFrom([]string{",", ";", "\t"}).Draw(t, "separator")
		thousands := rapid.SampledFrom([]string{"", " ", "'", "\u202F"}).Draw(t, "thousands")
		quoteAll := rapid.Bool().Draw(t, "quote all")
		cell := func(text string) string {
			if quoteAll || strings.ContainsAny(text, separator+`"`) {
				return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
			}
			return text
		}
		line := func(cells ...string) string { return strings.Join(cells, separator) + "\n" }
		data := rapid.SampledFrom([]string{"", "Stock on Monday\n\n", line("", "", "")}).Draw(t, "above") + line(
			cell("Name"), cell(rapid.SampledFrom([]string{"sku", "SKU ", "Variant SKU", "Artikel-Nr."}).Draw(t, "sku")),
			cell(rapid.SampledFrom([]string{"on_hand", "On Hand", "Bestand", "ON-HAND"}).Draw(t, "units")))
		var want []string
		for _, sku := range skus {
			units := rapid.IntRange(0, 999_999).Draw(t, "units of one")
			written := strconv.Itoa(units)
			if len(written) > 3 {
				written = written[:len(written)-3] + thousands + written[len(written)-3:]
			}
			data += line(cell("any name"), cell(sku), cell(written))
			want = append(want, sku+"="+strconv.Itoa(units))
		}
		data = strings.ReplaceAll(data, "\n", rapid.SampledFrom([]string{"\n", "\r\n", "\r"}).Draw(t, "line end"))
		chosen := "sums=goods"
		if windows, err := charmap.Windows1252.NewEncoder().String(data); err == nil && strings.Contains(data, "\n") && rapid.Bool().Draw(t, "Windows-1252") {
			if data = windows; strings.Contains(summarize(data, ""), "encoding? ") {
				chosen += "&encoding=windows-1252"
			}
		} else if rapid.Bool().Draw(t, "mark") {
			data = "\uFEFF" + data
		}
		if got := summarize(data, chosen); got != strings.Join(want, "; ") {
			t.Fatalf("%q\nwas read as %s, want %s", data, got, strings.Join(want, "; "))
		}
	})
}

// FuzzRead checks that Read never panics, returns only errors of the type Error, and returns rows that survive a
// round trip through AppendJSON.
func FuzzRead(f *testing.F) {
	for _, seed := range []string{
		"sku,on_hand\nA,5\n", shopifyExport, "sep=|\nsku|qty\n'A|1,000\n", "{\"sku\":\"A\",\"on_hand\":5}\n{", `[{"sku":"A"},{"a":[1]}]`, "\xFF\xFEs\x00k\x00u\x00", "'sku'\t'qty'\n\"",
		"sku,on_hand,sale_starts_at,watch,metadata\nTotal,1.2E+03,46392.4,x,{}\n", "PK\x03\x04",
		",,On order\nsku,x,qty\nA,a,(3)\n,b,7\n", "sku,qty,x,y,Track stock\nA,0,0,yes,no\nB,9,4,no,\n", buildWorkbook(f, []any{"sku", "on_hand"}, []any{"A", 5}, []any{"B", 6}),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		parameters := []string{
			"", "locations=all", "rows=add&time_zone=UTC", "columns=sku=#1,on_hand=#2", "heading=0&columns=sku=#2", "columns=sku=#2,sku=#1",
		}
		file, err := readWithParameters(string(data), parameters[len(data)%len(parameters)])
		if _, ours := errors.AsType[Error](err); err != nil && !ours {
			t.Fatalf("Read returned an error of type %T (%v), want a stockfile.Error", err, err)
		}
		if err != nil {
			return
		}
		for _, r := range file.Rows {
			if len(r.LineNumbers) == 0 || len(r.Errors) == 0 && !jsontext.Value(r.PatchJSON()).IsValid() {
				t.Errorf("got the row %+v, want line numbers and valid JSON fields", r)
			}
			if r.Errors != nil || r.SkipReason != "" || r.SKU != trimSpace(r.SKU) {
				continue
			}
			// "stockade sku import" sends rows in this form.
			again, err := readWithParameters(string(r.AppendJSON(nil, true)), "")
			if err != nil || again.Rows[0].SKU != r.SKU || formatOptional(again.Rows[0].InitialOrRestockUnits) != formatOptional(r.InitialOrRestockUnits) || formatOptional(again.Rows[0].Counted) != formatOptional(r.Counted) {
				t.Errorf("%s was read back as %+v (error %v), want the same SKU and quantities", r.AppendJSON(nil, true), again.Rows, err)
			}
		}
	})
}

// TestRowsThatDifferAreNotAdvisedToBeAdded checks that the import names the columns in which the rows of a SKU differ.
func TestRowsThatDifferAreNotAdvisedToBeAdded(t *testing.T) {
	const advice = ". Each variant, such as a size or a color, needs its own SKU…"
	const rejected = `A! …The rows differ in "Color" and "Size"` + advice + " [columns=sku=HEADING rows=add rows=first]"
	checkExamples(t, []example{
		{
			"sizes", "sku,Brand,Color,Size,qty\nA,Acme,olive,S,2\nB,Best,red,S,1\nA,,sand,M,4\n", "",
			rejected + "; B=1; " + rejected + "; rows? …",
		},
		{
			"sizes at several locations", "sku,Size,Location,qty\nA,S,Ulm,2\nA,M,Graz,4\n", "",
			`the file lists stock by location…also differ in "Size"` + advice + "; rows? …",
		},
		{
			"sizes in columns", "SKU,Stock,\n,S,M\nA,5,6\n", "",
			"the file …such as sizes, each needs its own row and SKU…; columns? …",
		},
		{"a column with a SKU per size", "sku,Barcode,Size,qty\nA,A1,S,2\nA,A2,M,4\n", "columns=sku=Barcode", "A1=2; A2=4"},
	})
}

func TestCombinedRowsThatDifferHaveWarning(t *testing.T) {
	for _, parameters := range []string{"locations=all", "rows=add", "rows=first"} {
		for size, want := range map[string]bool{"S": false, "M": true} {
			f, err := readWithParameters("sku,Size,Location,qty\nA,S,Ulm,2\nA,"+size+",Graz,4\n", parameters)
			if err != nil {
				t.Fatal(err)
			}
			warning := f.Rows[0].MergeWarning
			warns := warning != nil && strings.Contains(warning.Detail, `differ in "Size"`)
			if warns != want {
				t.Errorf("with %s, the sizes S and %s have a warning: %t, want %t", parameters, size, warns, want)
			}
		}
	}
}

// TestCountAtOneLocation checks that a location without a new count contributes its previous quantity.
func TestCountAtOneLocation(t *testing.T) {
	for last, want := range map[string]string{"": "-", "50": "55"} {
		f, err := readWithParameters(strings.Replace(shopifyExport, "40,42,\n", "40,42,"+last+"\n", 1), "locations=all")
		if err != nil || formatOptional(f.Rows[0].Counted) != want {
			t.Errorf("with the new count %q, got %+v (error %v), want a total count of %s", last, f, err, want)
		}
	}
}

// TestConsoleLabelsAsHeadings checks that a file can use the labels of the console's policy form.
func TestConsoleLabelsAsHeadings(t *testing.T) {
	checkExamples(t, []example{
		{"a label", "sku,on_hand,Low stock threshold\nA,5,2\n", "", `A=5,"low_at":2`},
		{"a duration", "sku,on_hand,Max lifetime (seconds)\nA,5,900\n", "", `A=5,"max_hold_seconds":900`},
		{"the lifetime of a lamp", "sku,on_hand,Max lifetime\nA,5,900\n", "", "A=5"},
	})
}

// TestAmbiguousCellsNameTheirParameter checks the hints of rows, because an NDJSON response has no Reading.
func TestAmbiguousCellsNameTheirParameter(t *testing.T) {
	for file, want := range map[string]string{
		"sku;qty\nA;1.200\n":                             "[decimal=point decimal=comma]",
		"sku,qty,sale_starts_at\nA,1,1/5/2027 10:00\n":   "[dates=dmy dates=mdy]",
		"sku,qty,sale_starts_at\nA,1,2027-01-05 10:00\n": "[time_zone=ZONE]",
		"sku,qty\nA,1\nA,2\n":                            "[rows=add rows=first]",
		"\uFEFFsku,qty\nCAF\xC9,6\n":                     "[encoding=NAME]",
	} {
		if got := summarize(file, ""); !strings.Contains(got, want) {
			t.Errorf("the file %q was read as %q, want the hint %s", file, got, want)
		}
	}
}
