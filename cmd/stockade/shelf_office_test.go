package main

// This part of the shelf test enters the paperwork: late, out of order, through a random tool, and sometimes twice or with
// errors.

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// maxCountDelay is the longest time from the end of a count's shift to its entry. The count is then less than three
	// days old.
	maxCountDelay = 5 * shiftDuration
	maxOtherDelay = 10 * shiftDuration
)

// shelfOffice is the state of the paperwork of all shops.
type shelfOffice struct {
	tasks   []officeTask
	entries map[*paper]*paperEntry // The documents that were entered.
	// openPapers is the number of documents of each product that have yet to be entered or undone.
	openPapers map[*shelfProduct]int
	// hasShipments contains the products for which a shipment or a pickup was entered.
	hasShipments map[*shelfProduct]bool
}

type officeTask struct {
	due time.Time
	do  func()
}

// paperEntry is a document as staff enter it into a tool.
type paperEntry struct {
	paper
	tool shelfTool

	isUndated      bool // The entry has no time, which means now.
	hasOnlyDates   bool // The rows of an import have dates without times. Their times are the starts of those days.
	usesTimeColumn bool // An import has all times in a column, instead of a default in a parameter.
	file           countFile
	// These are the parameters shipped and recount_shipped of a count.
	shipped, recountShipped string

	invalidRows map[string]bool // The SKUs whose rows have an error, and must be rejected.
	isRepeated  bool
}

func newShelfOffice() shelfOffice {
	return shelfOffice{entries: map[*paper]*paperEntry{}, openPapers: map[*shelfProduct]int{}, hasShipments: map[*shelfProduct]bool{}}
}

func (e *paperEntry) skus() (skus []string) {
	for _, row := range e.rows {
		skus = append(skus, row.product.sku)
	}
	return skus
}

// clone returns a copy whose rows can be changed.
func (e *paperEntry) clone() *paperEntry {
	c := *e
	c.rows = slices.Clone(e.rows)
	return &c
}

func (e *paperEntry) String() string {
	var rows []string
	for _, row := range e.rows {
		rows = append(rows, fmt.Sprintf("%d %s at %s", row.units, row.product.sku, formatPaperTime(row.at)))
	}
	return fmt.Sprintf("%s by %v (%s; undated %t, shipped %q, recount_shipped %q)",
		e.id, e.tool, strings.Join(rows, ", "), e.isUndated, e.shipped, e.recountShipped)
}

// collectPaperwork schedules the entry of a shop's new documents.
func (s *shelfSimulation) collectPaperwork(shop *shelfShop) {
	for _, p := range shop.outbox {
		deadline := s.now.Add(maxOtherDelay)
		if p.kind == countPaper {
			deadline = s.now.Add(maxCountDelay)
		}
		if p.isNightly {
			deadline = s.now
		}
		s.office.addOpenPapers(p, 1)
		s.schedule(deadline, func() { s.enterPaper(p) })
		if !p.isMistake && s.rnd.IntN(5) == 0 {
			s.schedule(deadline, func() { s.repeatPaper(p) })
		}
	}
	shop.outbox = nil
}

func (o *shelfOffice) addOpenPapers(p *paper, n int) {
	for _, row := range p.rows {
		o.openPapers[row.product] += n
	}
}

// schedule runs a task now or at the end of a later shift, up to a deadline.
func (s *shelfSimulation) schedule(deadline time.Time, do func()) {
	task := officeTask{s.now, do}
	if s.rnd.IntN(2) == 0 {
		shifts := s.rnd.Int64N(1 + int64(deadline.Sub(s.now)/shiftDuration))
		task.due = s.now.Add(time.Duration(shifts * int64(shiftDuration)))
	}
	s.office.tasks = append(s.office.tasks, task)
}

// doOfficeWork runs the tasks that are due, or all tasks, in random order.
func (s *shelfSimulation) doOfficeWork(all bool) {
	for {
		tasks := s.office.tasks
		s.rnd.Shuffle(len(tasks), func(i, j int) { tasks[i], tasks[j] = tasks[j], tasks[i] })
		i := slices.IndexFunc(tasks, func(task officeTask) bool { return all || !task.due.After(s.now) })
		if i < 0 {
			return
		}
		do := tasks[i].do
		s.office.tasks = slices.Delete(tasks, i, i+1)
		do()
	}
}

// enterPaper enters a document, unless that has been done.
func (s *shelfSimulation) enterPaper(p *paper) {
	if p == nil || s.office.entries[p] != nil {
		return
	}
	s.enterPaper(p.follows)
	e := s.chooseEntry(p)
	s.office.entries[p] = e
	isImportedCount := p.kind == countPaper && e.tool.method == byImport
	if e.isCheckedDelivery() && s.rnd.IntN(2) == 0 {
		s.forgetTimeOfDelivery(e)
	}
	switch {
	case p.isMistake, e.isUndated:
	case p.isNightly:
		s.importRawERPReport(e)
	case e.file == editedExport && s.rnd.IntN(2) == 0:
		s.importOutdatedExport(e)
	case p.kind == movementPaper && e.tool.method == byImport && s.rnd.IntN(2) == 0:
		s.importWithDates(e)
	case isImportedCount && s.rnd.IntN(4) == 0:
		s.importWrongCountAndUndo(e)
	case isImportedCount && s.rnd.IntN(3) > 0, s.rnd.IntN(8) == 0:
		s.enterAndCompare(s.withErrors(e))
	}
	result := s.enterAndCompare(e)
	s.checkAccepted(e, result)
	for _, row := range p.rows {
		if p.kind == shipmentPaper || p.kind == pickupPaper {
			s.office.hasShipments[row.product] = true
		}
	}
	if !p.isMistake {
		s.office.addOpenPapers(p, -1)
		return
	}
	correction := oppositeEntry(e, s.now)
	s.schedule(s.now.Add(maxCountDelay), func() {
		s.undoMistake(correction, result.undoID)
		s.office.addOpenPapers(p, -1)
	})
}

// repeatPaper enters a document again. It uses the same tool, because the tools have different idempotency keys.
func (s *shelfSimulation) repeatPaper(p *paper) {
	s.enterPaper(p)
	e := s.office.entries[p].clone()
	e.isRepeated = true
	s.checkAccepted(e, s.enterAndCompare(e))
}

// chooseEntry chooses a tool and its options for a document.
func (s *shelfSimulation) chooseEntry(p *paper) *paperEntry {
	e := &paperEntry{paper: *p, usesTimeColumn: s.rnd.IntN(2) == 0}
	methods := methodsFor(p)
	e.tool = shelfTool{method: methods[s.rnd.IntN(len(methods))], usesCLI: s.rnd.IntN(3) == 0}
	if p.kind != countPaper {
		wasCountedSince := func(row paperRow) bool { return !row.product.countedAt.Before(row.at) }
		e.isUndated = s.rnd.IntN(4) == 0 && !slices.ContainsFunc(p.rows, wasCountedSince)
		needsTime := func(row paperRow) bool { return s.wasCountedWithin(recentCountAge+officeDuration, row) }
		if e.isCheckedDelivery() && slices.ContainsFunc(p.rows, needsTime) {
			e.isUndated = false
		}
		return e
	}
	if p.isNightly {
		e.tool.method, e.file, e.usesTimeColumn = byImport, erpReport, false
	} else if e.tool.method == byImport && s.rnd.IntN(3) == 0 {
		e.file = editedExport
	}
	switch {
	case p.ordersThatLeft != "":
		e.shipped = p.ordersThatLeft
		e.recountShipped = p.ordersThatLeft
	case slices.ContainsFunc(p.rows, func(row paperRow) bool { return !s.office.hasShipments[row.product] }):
		e.shipped = "none" // The shop will still report each shipment.
	case s.rnd.IntN(2) == 0:
		e.shipped = "all" // A nightly script may pass this value, which applies only before the first shipment.
	}
	return e
}

// withErrors returns an entry in which some rows are invalid. The entry of a count may also omit which orders had left.
func (s *shelfSimulation) withErrors(correct *paperEntry) *paperEntry {
	e := correct.clone()
	e.invalidRows = map[string]bool{}
	wrongTime := s.now.Add(2 * officeDuration)
	if e.kind == countPaper && s.rnd.IntN(2) == 0 {
		wrongTime = s.now.Add(-73 * time.Hour)
	}
	if s.rnd.IntN(4) == 0 {
		e.shipped, e.recountShipped = "", ""
	}
	for i := range e.rows {
		if i == 0 || e.tool.method == byBulkChange || s.rnd.IntN(2) == 0 { // A bulk change has only one time.
			e.rows[i].at = wrongTime
			e.invalidRows[e.rows[i].product.sku] = true
		}
	}
	return e
}

// importWithDates imports a delivery note that has only dates. The import must reject a row that has the day of its SKU's
// last count or creation, and the entry that follows adds that row with its time.
func (s *shelfSimulation) importWithDates(correct *paperEntry) {
	e := correct.clone()
	e.hasOnlyDates = true
	e.usesTimeColumn = true
	e.invalidRows = map[string]bool{}
	for i, row := range e.rows {
		day := startOfPaperDay(row.at)
		lastCount := time.UnixMilli(s.cluster.levels[row.product.sku]["last_counted_at"])
		isDayOfLastCount := startOfPaperDay(lastCount).Equal(day)
		if row.followsCountOfDay && !isDayOfLastCount {
			return // As the manual says, a count of that day that is entered later would hide the delivery.
		}
		createdAt := s.cluster.readSKU(row.product.sku).CreatedAt.Time()
		e.rows[i].at = day
		e.invalidRows[row.product.sku] = isDayOfLastCount || lastCount.Before(createdAt) && startOfPaperDay(createdAt).Equal(day)
	}
	s.compareWithTwins(e, "entry with dates",
		func() toolResult { return s.enterByImport(e) },
		func() toolResult { return s.enterBySingleRoute(e, twinOf, false) })
}

// oppositeEntry returns the movement that corrects a mistake. The correction has the time of the mistake.
func oppositeEntry(mistake *paperEntry, enteredAt time.Time) *paperEntry {
	e := mistake.clone()
	e.id += "-undone"
	e.isUndated = false
	for i := range e.rows {
		e.rows[i].units = -e.rows[i].units
		if mistake.isUndated {
			e.rows[i].at = enteredAt
		}
	}
	return e
}

// undoMistake undoes a bulk change or an import, sometimes twice. The single routes have no undo, so they get the
// correction instead.
func (s *shelfSimulation) undoMistake(correction *paperEntry, undoID string) {
	if correction.tool.method == bySingleRoute {
		s.checkAccepted(correction, s.enterAndCompare(correction))
		return
	}
	for range 1 + s.rnd.IntN(2) {
		s.compareWithTwins(correction, "undo",
			func() toolResult { return s.undo(correction, undoID) },
			func() toolResult { return s.correctUncountedTwins(correction) })
		correction.isRepeated = true
	}
}

// correctUncountedTwins does for the twins what the undo of a movement must do. The undo must reject a SKU whose count
// already includes the mistake.
func (s *shelfSimulation) correctUncountedTwins(correction *paperEntry) toolResult {
	result := newToolResult()
	for _, row := range correction.rows {
		twin := twinOf(row.product.sku)
		if s.cluster.levels[twin]["last_counted_at"] >= row.at.UnixMilli() {
			result.rejections[row.product.sku] = "counted since the mistake"
		} else if code := s.enterRow(correction, row, twin, false); code != "" {
			s.failf(row.product.sku, "the correction of the twin was rejected with %s, want success", code)
		}
	}
	return result
}

// importWrongCountAndUndo imports a count with wrong quantities, and undoes it at once. The single routes cannot undo a
// count, so the twins get only the shipments, which an undo does not revert.
func (s *shelfSimulation) importWrongCountAndUndo(correct *paperEntry) {
	e := correct.clone()
	for i := range e.rows {
		e.rows[i].units = s.rnd.Int64N(30)
	}
	imported := s.runTool(e, "wrong count", func() toolResult { return s.enterByImport(e) })
	s.checkAccepted(e, imported)
	undone := s.compareWithTwins(e, "undo",
		func() toolResult { return s.undo(e, imported.undoID) },
		func() toolResult {
			for _, row := range e.rows {
				s.shipBeforeRecount(e, row, twinOf(row.product.sku), false)
			}
			return newToolResult()
		})
	s.checkAccepted(e, undone)
}

// enterAndCompare sends an entry through its tool, and to the twins through the single routes.
func (s *shelfSimulation) enterAndCompare(e *paperEntry) toolResult {
	return s.compareWithTwins(e, "entry",
		func() toolResult { return s.enter(e) },
		func() toolResult { return s.enterBySingleRoute(e, twinOf, false) })
}
