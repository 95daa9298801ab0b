package cli

// This part of the shelf test is an honest clerk. The clerk enters each document late, through a random tool, and then again.
// The clerk knows the paperwork, the errors, the earlier entries and whether the upgrade is finalized, but reads no SKU.
// Its rules are:
//   - The document and the error suffice to resolve every rejection.
//   - The script for the nightly files has fixed flags, and meets no rejection. Neither does a repeated movement.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/router/api"
)

const (
	// maxPaperDelay is the longest time from the end of a document's shift to its entry. A count is then less than maxCountAge old.
	maxPaperDelay = 5 * shiftDuration
	maxCountAge   = 3 * 24 * time.Hour

	notFinalized = "not-ready"
	keyRequired  = "idempotency-key-required"
)

type shelfClerk struct {
	tasks   []officeTask
	isTaken map[*paper]bool // The documents that the clerk has begun to enter.
	// expectsRestore makes the clerk retry and undo all bulk changes and imports now, because a backup of several shards lacks them.
	expectsRestore bool
}

type officeTask struct {
	isReady func(isClosing bool) bool
	do      func()
}

// paperEntry is a document, or some of its rows, as the clerk enters it into a tool.
type paperEntry struct {
	paper
	tool shelfTool

	isUndated      bool      // The entry has no time, which means now.
	mistypedTime   time.Time // If it is set, the first row has this time. So have all rows of a bulk change.
	usesTimeColumn bool      // An import has its times in a column, even if a parameter would do.
	isKeyless      bool      // A shipment names only its order.
	allow, sameDay string

	isWrongAnswer bool // The value of sameDay is wrong.
	isRepeated    bool
	isConcurrent  bool // A colleague enters the same document at the same time.
}

func (e *paperEntry) skus() (skus []string) {
	for _, row := range e.rows {
		skus = append(skus, row.product.sku)
	}
	return skus
}

// products returns the products whose stock the entry can change.
func (e *paperEntry) products() (products []*shelfProduct) {
	for _, row := range e.rows {
		products = append(products, row.product)
		if row.target != nil {
			products = append(products, row.target)
		}
	}
	return products
}

func (e *paperEntry) areAllListed() bool { return len(listedSKUs(e.products())) == len(e.products()) }

// withRows returns a copy that has other rows.
func (e *paperEntry) withRows(rows ...paperRow) *paperEntry {
	c := *e
	c.rows = slices.Clone(rows)
	c.mistypedTime = time.Time{}
	return &c
}

func (e *paperEntry) isMistyped(row paperRow) bool {
	return !e.mistypedTime.IsZero() && (row.product == e.rows[0].product || e.tool.method == byBulkChange)
}

func (e *paperEntry) typedTime(row paperRow) string {
	switch {
	case e.isMistyped(row):
		return formatPaperTime(e.mistypedTime)
	case e.hasOnlyDate && e.tool.method == byImport:
		return startOfPaperDay(row.at).Format(time.DateOnly)
	case e.hasOnlyDate:
		return formatPaperTime(startOfPaperDay(row.at))
	}
	return formatPaperTime(row.at)
}

func (e *paperEntry) String() string {
	var rows []string
	for _, row := range e.rows {
		subject := row.product.sku
		if row.target != nil {
			subject += " to " + row.target.sku
		}
		rows = append(rows, fmt.Sprintf("%d (%d reserved) %s at %s", row.units, row.reserved, subject, e.typedTime(row)))
	}
	return fmt.Sprintf("%s by %v: %s; undated %t, allow %q, same_day %q, shipped %q, repeated %t, concurrent %t",
		e.id, e.tool, strings.Join(rows, ", "),
		e.isUndated || e.hasNoTime, e.allow, e.sameDay, e.ordersThatLeft, e.isRepeated, e.isConcurrent)
}

// collectPaperwork schedules the entry of a shop's new documents.
func (s *shelfSimulation) collectPaperwork(shop *shelfShop) {
	for _, p := range shop.outbox {
		s.schedule(p, false, func() { s.takePaper(p) })
	}
	shop.outbox = nil
}

// schedule runs a task now or after one of the next shifts, but while its document is recent enough for a count.
// needsJob means that the task needs the stored data of a bulk change or an import.
func (s *shelfSimulation) schedule(p *paper, needsJob bool, do func()) {
	deadline := p.rows[0].at.Truncate(shiftDuration).Add(shiftDuration + maxPaperDelay)
	due := s.now.Add(time.Duration(pickOne(s.rnd, 0, 0, 0, 1, 1, 2, 3, 5)) * shiftDuration)
	isReady := func(isClosing bool) bool {
		return isClosing || needsJob && s.clerk.expectsRestore || !s.now.Before(due) || !s.now.Before(deadline)
	}
	s.clerk.tasks = append(s.clerk.tasks, officeTask{isReady, do})
}

// keep puts a rejected entry aside until the cause of its rejection has ended.
func (s *shelfSimulation) keep(e *paperEntry, hasCauseEnded func() bool) {
	isReady := func(bool) bool { return hasCauseEnded() }
	s.clerk.tasks = append(s.clerk.tasks, officeTask{isReady, func() { s.enter(s.chooseEntry(e.paper)) }})
}

func (s *shelfSimulation) isUpgraded() bool { return !s.cluster.isBeforeUpgrade }

// doOfficeWork runs the tasks that are ready, in random order. If isClosing is set, no task waits for its shift.
func (s *shelfSimulation) doOfficeWork(isClosing bool) {
	for {
		tasks := s.clerk.tasks
		s.rnd.Shuffle(len(tasks), func(i, j int) { tasks[i], tasks[j] = tasks[j], tasks[i] })
		i := slices.IndexFunc(tasks, func(task officeTask) bool { return task.isReady(isClosing) })
		if i < 0 {
			return
		}
		do := tasks[i].do
		s.clerk.tasks = slices.Delete(tasks, i, i+1)
		do()
	}
}

// takePaper enters a document for the first time, sometimes with a mistake or together with a colleague.
func (s *shelfSimulation) takePaper(p *paper) {
	if s.clerk.isTaken[p] {
		return
	}
	s.clerk.isTaken[p] = true
	for _, earlier := range p.follows {
		s.takePaper(earlier)
	}
	e := s.chooseEntry(*p)
	entries := []*paperEntry{e}
	switch {
	case e.isMistake, e.isNightly, e.isUndated, e.kind == listingPaper:
	case e.kind == deliveryPaper && e.tool.method != byBulkChange && s.isUpgraded() && s.rnd.IntN(3) == 0:
		e.isConcurrent = true
		colleague := e.withRows(e.rows...)
		colleague.id = strings.ToUpper(e.id)
		colleague.tool = s.chooseTool(e, byBulkChange)
		entries = append(entries, colleague)
	case e.kind == countPaper && e.tool.method == byImport && e.ordersThatLeft == "" && e.areAllListed() && s.rnd.IntN(3) == 0:
		s.importWrongCountAndUndo(e)
	case e.kind == countPaper && e.areAllListed() && s.rnd.IntN(6) == 0:
		e.mistypedTime = s.now.Add(-maxCountAge - officeDuration)
	case !e.hasOnlyDate && s.rnd.IntN(6) == 0:
		e.mistypedTime = s.now.Add(2 * officeDuration)
	}
	s.enter(entries...)
}

// methodsFor returns the methods that can enter a document.
func (s *shelfSimulation) methodsFor(e *paperEntry) []entryMethod {
	switch {
	case e.isNightly, e.hasOnlyDate && !e.isRepeated:
		return []entryMethod{byImport}
	case e.kind == shipmentPaper, e.kind == returnPaper:
		return []entryMethod{bySingleRoute}
	case e.kind == listingPaper && !e.hasNoTime && !s.isUpgraded(): // An import would drop the time.
		return []entryMethod{bySingleRoute}
	case e.kind == listingPaper:
		return []entryMethod{bySingleRoute, byImport}
	case e.kind == pickupPaper:
		return []entryMethod{bySingleRoute, byBulkChange}
	case e.isInListing && !s.isUpgraded(): // The previous format absorbs nothing, so the tool must ask.
		return []entryMethod{byImport}
	}
	methods := []entryMethod{bySingleRoute, byBatch}
	if e.kind == countPaper || e.kind == deliveryPaper {
		methods = append(methods, byImport, byImport)
	}
	differs := func(row paperRow) bool { return row.units != e.rows[0].units || !row.at.Equal(e.rows[0].at) }
	if (e.kind == deliveryPaper || e.kind == removalPaper) && e.areAllListed() && !slices.ContainsFunc(e.rows, differs) {
		methods = append(methods, byBulkChange)
	}
	return methods
}

// chooseTool chooses a tool for an entry, but none with an excluded method.
func (s *shelfSimulation) chooseTool(e *paperEntry, excluded ...entryMethod) shelfTool {
	methods := slices.DeleteFunc(s.methodsFor(e), func(m entryMethod) bool { return slices.Contains(excluded, m) })
	method := pickOne(s.rnd, methods...)
	return shelfTool{method: method, usesCLI: method != byBatch && !e.isKeyless && s.rnd.IntN(5) == 0}
}

// chooseEntry chooses a tool and its options for a document.
func (s *shelfSimulation) chooseEntry(p paper) *paperEntry {
	e := &paperEntry{paper: p, usesTimeColumn: s.rnd.IntN(2) == 0}
	e.isKeyless = e.kind == shipmentPaper && s.rnd.IntN(3) == 0
	e.tool = s.chooseTool(e)
	if e.kind == countPaper || e.kind == listingPaper || e.kind == transferPaper || e.hasOnlyDate || e.tool.method == byBatch {
		return e
	}
	// The clerk may omit the time if no count follows the movement. Otherwise, the tool must know that count and ask.
	asks := e.kind == deliveryPaper && (e.tool.method != bySingleRoute || e.tool.usesCLI)
	needsTime := func(row paperRow) bool {
		books := &row.product.books
		isInEnteredCount := books.isCounted && !books.countedAt.Before(row.at) && s.now.Sub(books.countedAt) < 2*maxCountAge
		return wasCountedSince(row) && (!asks || !isInEnteredCount)
	}
	e.isUndated = s.rnd.IntN(4) == 0 && !slices.ContainsFunc(e.rows, needsTime)
	return e
}

// wasCountedSince reports whether a count sheet or a listing follows a movement.
func wasCountedSince(row paperRow) bool { return !row.product.countedAt.Before(row.at) }

// enter sends the entries of one document concurrently, checks the stock, and resolves the rejections.
func (s *shelfSimulation) enter(entries ...*paperEntry) {
	before := s.levelsBefore(entries[0])
	wereAllListed := entries[0].areAllListed()
	results := s.useTools(entries)
	accepted := make([][]paperRow, len(entries))
	for i, e := range entries {
		accepted[i] = s.bookResult(e, results[i])
	}
	first := entries[0]
	s.checkResult(first, results[0], before)
	s.checkShelves(first.products()...)
	if first.isNightly {
		s.checkQuota(first.rows[0].product.store)
	}
	if first.kind == countPaper && !wereAllListed && accepted[0] != nil && !s.isUpgraded() {
		// In the previous format, a creation is no count. The manual of that release therefore imports the file twice.
		again := first.withRows(accepted[0]...)
		s.bookResult(again, s.useTool(again))
	}
	for i, e := range entries {
		if accepted[i] != nil {
			s.scheduleFollowUp(e.withRows(accepted[i]...), results[i].undoID)
		}
		for _, row := range e.rows {
			if problem, isRejected := results[i].rejections[row.product.sku]; isRejected {
				s.resolve(e, row, problem)
			}
		}
	}
}

func (s *shelfSimulation) useTools(entries []*paperEntry) []toolResult {
	results := make([]toolResult, len(entries))
	var colleagues sync.WaitGroup
	defer colleagues.Wait()
	for i := 1; i < len(entries); i++ {
		colleagues.Go(func() { results[i] = s.useTool(entries[i]) })
	}
	results[0] = s.useTool(entries[0])
	return results
}

// bookResult records and returns the rows of an entry that were accepted.
func (s *shelfSimulation) bookResult(e *paperEntry, result toolResult) (accepted []paperRow) {
	s.tracef("%v", e)
	s.tally[fmt.Sprintf("entries: %s by %v", e.kind, e.tool)]++
	if e.isNightly || e.isWrongAnswer || e.isRepeated && e.kind != listingPaper && e.kind != countPaper {
		s.checkAccepted(e.id, result)
	}
	for _, row := range e.rows {
		problem, isRejected := result.rejections[row.product.sku]
		switch {
		case isRejected:
			s.tracef("    %s: %s: %s", row.product.sku, problem.Code, problem.Detail)
			s.tally[fmt.Sprintf("rejections: %s, %s", e.kind, problem.Code)]++
			continue
		case e.isMistyped(row):
			s.failf(row.product.sku, "the row with an impossible time was accepted, want a rejection")
		case e.isWrongAnswer:
			row.product.books.wrongAnswers++
		default:
			s.bookRow(e, row)
		}
		accepted = append(accepted, row)
	}
	return accepted
}

// scheduleFollowUp schedules the undo or the repetition of an accepted entry.
func (s *shelfSimulation) scheduleFollowUp(e *paperEntry, undoID string) {
	switch {
	case e.isMistake:
		s.schedule(&e.paper, undoID != "", func() { s.undoMistake(e, undoID) })
	case e.isWrongAnswer:
		s.schedule(&e.paper, true, func() { s.correctAnswer(e, undoID) })
	case !e.isRepeated && !e.isConcurrent:
		e.isRepeated = true
		if e.tool.method != byBulkChange { // Only a bulk change has its own keys.
			e.tool = s.chooseTool(e, byBulkChange)
			e.allow, e.sameDay = "", ""
		}
		if e.tool.method != byBulkChange && e.kind == deliveryPaper && s.isUpgraded() { // The previous format stores the typed key.
			e.id = pickOne(s.rnd, e.id, strings.ToUpper(e.id), strings.ToUpper(e.id[:1])+e.id[1:])
		}
		s.schedule(&e.paper, e.tool.method == byBulkChange, func() { s.enter(e) })
	}
}

// resolve does what the rejection of a row asks for.
func (s *shelfSimulation) resolve(rejected *paperEntry, row paperRow, problem api.Problem) {
	e, code := rejected.withRows(row), problem.Code
	isBatchWithTypo := !rejected.mistypedTime.IsZero() && e.tool.method == byBatch && code == "invalid-request"
	switch {
	case rejected.isMistyped(row), isBatchWithTypo:
	case code == notFinalized && !s.isUpgraded() && (e.kind == transferPaper || e.kind == listingPaper && !e.hasNoTime):
		s.keep(e, s.isUpgraded)
		return
	case code == "sku-not-found" && e.tool.method != byImport && (e.kind == countPaper || e.kind == deliveryPaper):
		e.tool.method = byImport
	case code == "sku-not-found" && !e.areAllListed():
		s.keep(e, e.areAllListed)
		return
	case code == api.ObjectionCountCreatesSKU && e.allow == "":
		e.allow = code
	case (code == "sku-exists" || code == "precondition-failed") && e.kind == listingPaper:
		if e.isRepeated || e.hasNoTime || s.now.Sub(row.at) > maxCountAge {
			return // Only the next count can add these units.
		}
		e.kind = countPaper
	case code == "sku-exists" && e.isConcurrent: // The colleague has just created the SKU.
		e.isConcurrent = false
	case code == "shipping-unknown" && e.ordersThatLeft == "" && !s.hasShippedOrder:
		e.ordersThatLeft = "none" // The shop will still report each shipment.
	case code == keyRequired && e.isKeyless:
		e.isKeyless = false
	case code == api.ObjectionMayBeCounted && len(rejected.rows) > 1: // The error may describe another row.
	case code == api.ObjectionMayBeCounted && e.isInListing && !e.isUndated && !s.isUpgraded():
		s.keep(e, s.isUpgraded)
		return
	case code == api.ObjectionMayBeCounted && s.answerObjection(e, problem):
	default:
		s.failf(row.product.sku, "%s was rejected with %s, which the clerk cannot resolve: %s", e.id, code, problem.Detail)
	}
	s.enter(e)
}

var timeInObjection = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z`)

// answerObjection changes an entry with one row to answer may-be-counted. It returns false if the objection is a false alarm.
func (s *shelfSimulation) answerObjection(e *paperEntry, problem api.Problem) bool {
	isSameDay := func(option api.HintOption) bool { return option.Name == "same_day" }
	switch row := e.rows[0]; {
	case problem.Hint != nil && slices.ContainsFunc(problem.Hint.Options, isSameDay) && e.hasOnlyDate && e.sameDay == "":
		countedAt, err := time.Parse(api.TimeLayout, timeInObjection.FindString(problem.Detail))
		e.isWrongAnswer = s.isUpgraded() && !e.isConcurrent && s.rnd.IntN(3) == 0
		e.sameDay = "after"
		if row.at.Before(countedAt) != e.isWrongAnswer {
			e.sameDay = "before"
		}
		s.tally[fmt.Sprintf("answers: same_day=%s, wrong %t", e.sameDay, e.isWrongAnswer)]++
		return err == nil
	case e.allow != "":
		return false
	case e.isUndated && !wasCountedSince(row) && s.rnd.IntN(2) == 0:
		e.allow = problem.Code
	case e.isUndated:
		e.isUndated = false
	default: // Only the previous format asks whether the initial stock includes a delivery.
		e.allow = problem.Code
		return !s.isUpgraded()
	}
	return true
}

// undoEntry undoes a bulk change or an import, sometimes twice, and returns the first result.
func (s *shelfSimulation) undoEntry(e *paperEntry, undoID string) (first toolResult) {
	e = e.withRows(e.rows...)
	for attempt := range 1 + s.rnd.IntN(2) {
		s.tracef("undo of %v", e)
		s.tally[fmt.Sprintf("undos: %s by %v", e.kind, e.tool)]++
		before := s.levelsBefore(e)
		e.isRepeated = attempt > 0
		result := s.undo(e, undoID)
		s.checkResult(e, result, before)
		if attempt == 0 {
			first = result
		}
	}
	return first
}

// correctAnswer undoes an import that had a wrong same_day, and enters its row again.
func (s *shelfSimulation) correctAnswer(e *paperEntry, undoID string) {
	s.checkAccepted("the undo of "+e.id, s.undoEntry(e, undoID))
	e.rows[0].product.books.wrongAnswers--
	s.checkShelves(e.products()...)
	s.enter(s.chooseEntry(e.paper))
}

// undoMistake undoes a movement that never happened. An undo may reject a SKU whose count includes the mistake.
// The other tools have no undo, so they get the opposite movement with the same time.
func (s *shelfSimulation) undoMistake(e *paperEntry, undoID string) {
	opposite := paper{id: e.id + "-undone", kind: kindOfMovement(-e.rows[0].units)}
	for _, row := range e.rows {
		row.units, row.movements = -row.units, []*shelfMovement{row.correction}
		opposite.rows = append(opposite.rows, row)
	}
	if undoID == "" {
		s.enter(s.chooseEntry(opposite))
		return
	}
	result := s.undoEntry(e, undoID)
	for _, row := range e.rows {
		mayBeCounted := wasCountedSince(row) || row.product.books.isDiscontinued
		if problem, isRejected := result.rejections[row.product.sku]; isRejected && !mayBeCounted {
			s.failf(row.product.sku, "the undo of %s was rejected with %+v, want success", e.id, problem)
		}
		s.bookMovement(row.correction, row.at)
	}
	s.checkShelves(e.products()...)
}

// importWrongCountAndUndo imports a count with wrong quantities, and undoes it at once.
func (s *shelfSimulation) importWrongCountAndUndo(correct *paperEntry) {
	e := correct.withRows(correct.rows...)
	e.ordersThatLeft = "none"
	for i := range e.rows {
		e.rows[i].units = s.rnd.Int64N(30)
	}
	s.tracef("wrong %v", e)
	before := s.levelsBefore(e)
	imported := s.useTool(e)
	s.checkAccepted(e.id, imported)
	s.checkResult(e, imported, before)
	s.checkAccepted("the undo of "+e.id, s.undoEntry(e, imported.undoID))
	s.checkShelves(e.products()...)
}
