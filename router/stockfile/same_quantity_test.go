package stockfile

import (
	"strings"
	"testing"
)

func TestRepeatedTotalIsNotAdvisedToBeAdded(t *testing.T) {
	const rejected = "A! …has the same quantity in more than one row (2, 3). If each row repeats the SKU's total, choose to use the first row"
	const question = "rows? [{first A has 30} {add A has 60, which is too many if each row repeats the total}]"
	checkExamples(t, []example{
		{"equal rows", "sku,qty\nA,30\nA,30\n", "", rejected + " [rows=first]; A! …; " + question},
		{
			"bins", "sku,qty,Bin\nA,30,x\nA,30,y\n", "",
			rejected + `. The rows differ in "Bin"…enter the SKUs in the file [rows=first columns=sku=HEADING]; A! …; ` + question,
		},
		{
			"locations", "sku,qty,Location\nA,30,x\nA,30,y\nB,1,x\nB,2,y\n", "",
			"the file lists stock by location…For 1 of 2 repeated SKUs, all rows have the same quantity, which may be the SKU's total " +
				"[columns=sku=Location,sku=sku]; " + question,
		},
		{"one row differs", "sku,qty\nA,30\nA,30\nA,1\n", "", "A! …[rows=add rows=first]; A! …; A! …; rows? [{add A has 61} {first A has 30}]"},
	})
}

func TestAddedRowsWithSameQuantityHaveWarning(t *testing.T) {
	for parameters, want := range map[string]int64{"rows=add": 60, "locations=all": 60, "rows=first": 30} {
		f, err := readWithParameters("sku,qty,Location\nA,30,x\nA,30,y\n", parameters)
		if err != nil {
			t.Fatal(err)
		}
		r := f.Rows[0]
		warns := r.MergeWarning != nil && strings.Contains(r.MergeWarning.Detail, "same quantity")
		if *r.InitialOrRestockUnits != want || warns != (want == 60) {
			t.Errorf("with %s, got %d units and the warning %v, want %d units and a warning only for a sum",
				parameters, *r.InitialOrRestockUnits, r.MergeWarning, want)
		}
	}
}
