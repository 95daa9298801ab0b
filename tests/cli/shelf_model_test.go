package cli

// This part of the shelf test moves goods on physical shelves, and writes the paperwork. Of Stockade, it knows only which
// products are listed.

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// shippingHabit is the way in which a shop reports its shipments.
type shippingHabit string

const (
	reportsEachOrder shippingHabit = "orders"
	reportsPickups   shippingHabit = "pickups" // The carrier takes all orders that were sold before a deadline.
	reportsNothing   shippingHabit = "silent"  // The shop has pickups too, but only its counts say what has left.
	// countsNightly is like reportsEachOrder. The shop also has an ERP, which takes foreign orders and counts every night.
	countsNightly shippingHabit = "nightly"
)

const (
	productsPerShop = 3
	usesPerQuota    = 10_000
	maxReturnAge    = 30 * 24 * time.Hour
)

// shelfStore is a location of a shop.
type shelfStore struct {
	prefix string // The SKUs of the store start with it.
	// quotaUses is what remains of the store's coupon, which each order uses once. No shelf holds a quota.
	quotaUses int64
}

func (s *shelfStore) quota() string { return s.prefix + "quota:coupon" }

// shelfProduct is a product in one store.
type shelfProduct struct {
	sku          string
	store        *shelfStore
	units        int64 // The units on the shelf, including those of unshipped orders, but without foreignUnits.
	foreignUnits int64 // The units that are set aside for the orders of another sales channel.
	countedAt    time.Time
	movements    []*shelfMovement
	books        shelfBooks
}

// shelfMovement is a change of a shelf, with or without paperwork.
type shelfMovement struct {
	product   *shelfProduct
	units     int64
	soldUnits int64 // The units that stop being committed.
	at        time.Time

	enteredAs              time.Time // The time that the entered paperwork implies. It is zero until the entry.
	isEnteredBeforeUpgrade bool
}

// shelfOrder is a paid order.
type shelfOrder struct {
	id       string
	product  *shelfProduct
	units    int64 // The units that were not returned.
	soldAt   time.Time
	shipment *paper // It is nil until the order has left, and in a shop that reports nothing.
}

type paperKind string

const (
	listingPaper  paperKind = "listing" // It announces a new product with its initial stock.
	deliveryPaper paperKind = "delivery"
	removalPaper  paperKind = "removal" // A till receipt, or the report of a loss.
	transferPaper paperKind = "transfer"
	countPaper    paperKind = "count"
	pickupPaper   paperKind = "pickup"
	shipmentPaper paperKind = "shipment"
	returnPaper   paperKind = "return"
)

// paper is a document that describes an event in a warehouse.
type paper struct {
	id   string
	kind paperKind
	rows []paperRow

	orderID    string    // The order of a shipment or a return.
	soldBefore time.Time // The order deadline of a pickup.
	// ordersThatLeft is "none", "all" or an order deadline. Only the counts of a shop that reports nothing have it.
	ordersThatLeft string
	isNightly      bool     // The count comes from the ERP, and covers a whole store.
	isMistake      bool     // The movement never happened, so it must be undone.
	hasOnlyDate    bool     // The delivery note lacks the time of day. Staff remember whether it preceded a given time.
	hasNoTime      bool     // The listing does not say when its units were counted.
	isInListing    bool     // The product's listing says that its units are those of this delivery note.
	follows        []*paper // The documents that must be entered first.
}

type paperRow struct {
	product *shelfProduct
	units   int64 // The units of a removal are negative.
	at      time.Time

	target    *shelfProduct // The product that receives a transfer.
	reserved  int64         // The units of a nightly count that the ERP holds for all orders, including foreign ones.
	isOmitted bool          // The nightly file lacks the row, because the shelf is empty.

	// The clerk cannot see these fields. They tell the checks what the row describes.
	movements  []*shelfMovement
	correction *shelfMovement // It cancels the movement of a mistake.
}

// shelfShop is a shop with its warehouse.
type shelfShop struct {
	habit    shippingHabit
	rnd      *rand.Rand
	now      time.Time
	stores   []*shelfStore
	products []*shelfProduct
	// isBeforeDisaster prevents counts, transfers and new products, which a re-entry only lists.
	isBeforeDisaster bool

	unshipped, shipped []*shelfOrder
	lastDeadline       time.Time // The order deadline of the last pickup.
	lastPickup         *paper
	shipments          []*paper

	outbox       []*paper // The documents that the clerk has not collected yet.
	serialNumber int
}

func newShelfShop(habit shippingHabit, rnd *rand.Rand, now time.Time) *shelfShop {
	s := &shelfShop{habit: habit, rnd: rnd, now: now}
	for _, name := range []string{"north", "south"} {
		s.stores = append(s.stores, &shelfStore{prefix: fmt.Sprintf("%s:%s:", habit, name), quotaUses: usesPerQuota})
	}
	for range productsPerShop {
		s.addProduct()
	}
	return s
}

// storesWithQuotas returns nil unless the shop has nightly files, which could empty a quota.
func (s *shelfShop) storesWithQuotas() []*shelfStore {
	if s.habit != countsNightly {
		return nil
	}
	return s.stores
}

func pickOne[T any](rnd *rand.Rand, choices ...T) T { return choices[rnd.IntN(len(choices))] }

func (s *shelfShop) nextName(prefix string) string {
	s.serialNumber++
	return fmt.Sprintf("%s-%s-%04d", s.habit, prefix, s.serialNumber)
}

// work performs random tasks in the hours after start. All orders so far were sold before start.
func (s *shelfShop) work(start time.Time) {
	s.now = start
	tasks := []func(){
		s.receiveDelivery, s.receiveDelivery, s.receiveDelivery, s.removeUnits, s.removeUnitsUnnoticed, s.makeMistake,
		s.ship, s.ship, s.ship, s.takeReturn,
	}
	if !s.isBeforeDisaster {
		tasks = append(tasks, s.countWhileWorking, s.countWhileWorking, s.transfer, s.transfer, s.replaceProduct, s.replaceProduct)
	}
	for range 2 {
		s.passTime()
		pickOne(s.rnd, tasks...)()
	}
}

// passTime advances the time by up to ten minutes.
func (s *shelfShop) passTime() {
	s.now = s.now.Add(time.Duration(1+s.rnd.IntN(600_000)) * time.Millisecond)
}

// passToEndOfSecond advances the time to the next one that the paperwork writes without a fraction.
func (s *shelfShop) passToEndOfSecond() {
	s.now = s.now.Add(time.Millisecond).Truncate(time.Second).Add(time.Second - time.Millisecond)
}

func (s *shelfShop) someProducts() []*shelfProduct {
	var products []*shelfProduct
	for _, i := range s.rnd.Perm(len(s.products))[:1+s.rnd.IntN(len(s.products))] {
		products = append(products, s.products[i])
	}
	return products
}

func (s *shelfShop) write(kind paperKind, rows ...paperRow) *paper {
	p := &paper{id: s.nextName(string(kind)), kind: kind, rows: rows}
	s.outbox = append(s.outbox, p)
	return p
}

// move changes the units on a shelf, and returns the row that describes the change.
func (s *shelfShop) move(product *shelfProduct, units int64) paperRow {
	m := &shelfMovement{product: product, units: units, at: s.now}
	product.units += units
	product.movements = append(product.movements, m)
	return paperRow{product: product, units: units, at: s.now, movements: []*shelfMovement{m}}
}

// cartonSize returns one of a few quantities, so that deliveries often equal each other and the initial stock.
func (s *shelfShop) cartonSize() int64 { return pickOne[int64](s.rnd, 2, 4, 4, 6) }

// productOrigin is the document that should create the SKU of a product. Another one may be entered first.
type productOrigin int

const (
	fromEmptyListing productOrigin = iota
	fromListingWithUnits
	fromListingWithCount
	fromCount
	fromDeliveryNote
	productOrigins // The number of origins.
)

// addProduct puts a new product on a shelf. Its first units may lack a delivery note, if another document has them.
func (s *shelfShop) addProduct() {
	product := s.addEmptyShelf()
	origin := productOrigin(s.rnd.IntN(int(productOrigins)))
	if origin == fromEmptyListing {
		s.write(listingPaper, paperRow{product: product, at: s.now}).hasNoTime = true
	}
	first := s.move(product, s.cartonSize())
	if origin == fromEmptyListing || origin == fromDeliveryNote || s.rnd.IntN(3) > 0 {
		s.write(deliveryPaper, first).isInListing = origin == fromListingWithUnits
	}
	s.passTime()
	switch {
	case origin == fromListingWithUnits, origin == fromListingWithCount:
		s.write(listingPaper, s.countShelf(product)).hasNoTime = origin == fromListingWithUnits
	case origin == fromCount && s.habit != countsNightly:
		s.count([]*shelfProduct{product})
	}
	if s.rnd.IntN(2) == 0 {
		s.deliver([]*shelfProduct{product})
	}
}

func (s *shelfShop) addEmptyShelf() *shelfProduct {
	s.passTime()
	store := pickOne(s.rnd, s.stores...)
	product := &shelfProduct{sku: store.prefix + s.nextName("item"), store: store}
	s.products = append(s.products, product)
	return product
}

func (s *shelfShop) replaceProduct() {
	s.addProduct()
	s.discontinueProduct()
}

// discontinueProduct removes the oldest product with its orders.
func (s *shelfShop) discontinueProduct() {
	if oldest := s.products[0]; oldest.books.isListed() {
		isAffected := func(o *shelfOrder) bool { return o.product == oldest }
		s.unshipped = slices.DeleteFunc(s.unshipped, isAffected)
		s.shipped = slices.DeleteFunc(s.shipped, isAffected)
		s.products = s.products[1:]
		oldest.books.isDiscontinued = true
	}
}

// unshippedUnits returns the sold units of a product that have not left.
func (s *shelfShop) unshippedUnits(product *shelfProduct) (units int64) {
	for _, order := range s.unshipped {
		if order.product == product {
			units += order.units
		}
	}
	return units
}

func (s *shelfShop) receiveDelivery() { s.deliver(s.someProducts()) }

// deliver receives a delivery. If its note has only a date, nobody counts in the minutes around it.
func (s *shelfShop) deliver(products []*shelfProduct) {
	hasOnlyDate := s.rnd.IntN(3) == 0
	margin := time.Millisecond
	if hasOnlyDate {
		margin = time.Minute
	}
	s.now = s.now.Add(margin)
	units := s.cartonSize()
	rowsDiffer := s.rnd.IntN(3) == 0
	var rows []paperRow
	for _, product := range products {
		rows = append(rows, s.move(product, units))
		if rowsDiffer {
			units = s.cartonSize()
			s.passTime()
		}
	}
	s.write(deliveryPaper, rows...).hasOnlyDate = hasOnlyDate
	s.now = s.now.Add(margin - time.Millisecond)
}

// removeUnits sells units at a till, or breaks them.
func (s *shelfShop) removeUnits() {
	units := 1 + s.rnd.Int64N(4)
	var rows []paperRow
	for _, product := range s.someProducts() {
		if product.units >= units {
			rows = append(rows, s.move(product, -units))
		}
	}
	if rows != nil {
		s.write(removalPaper, rows...)
	}
}

func (s *shelfShop) removeUnitsUnnoticed() {
	product := pickOne(s.rnd, s.products...)
	s.move(product, -min(product.units, s.cartonSize()))
}

// transfer carries units to another shelf. Its document has the time of the departure. Staff may count during or after the trip.
func (s *shelfShop) transfer() {
	order := s.rnd.Perm(len(s.products))
	source, target := s.products[order[0]], s.products[order[1]]
	units := min(source.units, s.cartonSize())
	if units == 0 {
		return
	}
	row := s.move(source, -units)
	row.units, row.target = units, target
	countSome := func() {
		s.passTime()
		s.count(pickOne(s.rnd, []*shelfProduct{source}, []*shelfProduct{target}, []*shelfProduct{source, target}))
	}
	countsAt := pickOne(s.rnd, "trip", "arrival", "arrival", "never")
	if countsAt == "trip" {
		countSome()
	}
	s.passTime()
	row.movements = append(row.movements, s.move(target, units).movements...)
	s.write(transferPaper, row)
	if countsAt == "arrival" {
		countSome()
	}
}

// makeMistake writes a delivery note or the report of a loss, although nothing has moved.
func (s *shelfShop) makeMistake() {
	units := pickOne[int64](s.rnd, -9, -2, 4, 7)
	var rows []paperRow
	for _, product := range s.someProducts() {
		if product.books.isListed() {
			row := s.move(product, units)
			row.correction = s.move(product, -units).movements[0]
			rows = append(rows, row)
		}
	}
	if rows != nil {
		s.write(kindOfMovement(units), rows...).isMistake = true
	}
}

func kindOfMovement(units int64) paperKind {
	if units > 0 {
		return deliveryPaper
	}
	return removalPaper
}

func (s *shelfShop) reportsOrders() bool {
	return s.habit == reportsEachOrder || s.habit == countsNightly
}

func (s *shelfShop) ship() {
	if !s.reportsOrders() {
		s.handOverToCarrier()
		return
	}
	for _, order := range slices.Clone(s.unshipped) {
		if s.rnd.IntN(4) > 0 {
			s.fetchMissingUnits(order.product)
			row := s.sendOff(order)
			row.units = order.units
			order.shipment = s.write(shipmentPaper, row)
			order.shipment.orderID = order.id
			s.shipments = append(s.shipments, order.shipment)
		}
	}
}

// handOverToCarrier ships all orders up to a deadline. Sometimes, the newest orders stay behind.
func (s *shelfShop) handOverToCarrier() {
	deadline := s.now
	if earlier := s.now.Add(-24 * time.Hour); s.rnd.IntN(2) == 0 && earlier.After(s.lastDeadline) {
		deadline = earlier
	}
	s.lastDeadline = deadline
	var rows []paperRow
	shippedBefore := len(s.shipped)
	for _, product := range s.products {
		s.fetchMissingUnits(product)
		row := paperRow{product: product, at: s.now}
		for _, order := range slices.Clone(s.unshipped) {
			if order.product == product && order.soldAt.Before(deadline) {
				row.movements = append(row.movements, s.sendOff(order).movements...)
			}
		}
		if product.books.isListed() {
			rows = append(rows, row)
		}
	}
	if s.habit != reportsPickups || rows == nil {
		return
	}
	pickup := s.write(pickupPaper, rows...)
	pickup.soldBefore = deadline
	if s.lastPickup != nil { // The deadline also covers its orders, which would otherwise get the time of this pickup.
		pickup.follows = []*paper{s.lastPickup}
	}
	s.lastPickup = pickup
	for _, order := range s.shipped[shippedBefore:] {
		order.shipment = pickup
	}
}

// fetchMissingUnits receives the units that were sold although they were not on the shelf.
func (s *shelfShop) fetchMissingUnits(product *shelfProduct) {
	if missing := s.unshippedUnits(product) - product.units; missing > 0 {
		s.write(deliveryPaper, s.move(product, missing))
	}
}

func (s *shelfShop) sendOff(order *shelfOrder) paperRow {
	row := s.move(order.product, -order.units)
	row.movements[0].soldUnits = order.units
	s.forgetUnshipped(order)
	s.shipped = append(s.shipped, order)
	return row
}

func (s *shelfShop) forgetUnshipped(order *shelfOrder) {
	s.unshipped = slices.DeleteFunc(s.unshipped, func(o *shelfOrder) bool { return o == order })
}

// takeReturn puts one unit of a shipped order back on its shelf. A shop that reports nothing writes a delivery note.
func (s *shelfShop) takeReturn() {
	s.shipped = slices.DeleteFunc(s.shipped, func(o *shelfOrder) bool { return o.units == 0 || s.now.Sub(o.soldAt) > maxReturnAge })
	if len(s.shipped) == 0 {
		return
	}
	order := pickOne(s.rnd, s.shipped...)
	order.units--
	row := s.move(order.product, 1)
	if order.shipment == nil {
		s.write(deliveryPaper, row)
		return
	}
	p := s.write(returnPaper, row)
	p.orderID = order.id
	p.follows = []*paper{order.shipment}
}

// countWhileWorking counts some shelves. Stock often moves in the same second or millisecond.
func (s *shelfShop) countWhileWorking() {
	movements := []func(){s.receiveDelivery, s.receiveDelivery, s.removeUnits, s.makeMistake, s.ship, s.ship}
	pickOne(s.rnd, movements...)()
	if s.rnd.IntN(3) == 0 {
		s.passToEndOfSecond()
	}
	s.count(s.someProducts())
	s.passToEndOfSecond()
	pickOne(s.rnd, movements...)()
}

func (s *shelfShop) countShelf(product *shelfProduct) paperRow {
	product.countedAt = s.now
	return paperRow{product: product, units: product.units, at: s.now}
}

// countAtNight replaces the foreign orders, and writes the ERP's file for each store. Only the ERP knows some new products.
func (s *shelfShop) countAtNight() {
	if s.rnd.IntN(3) == 0 {
		s.move(s.addEmptyShelf(), s.cartonSize())
		s.discontinueProduct()
	}
	s.passTime()
	for _, product := range s.products {
		product.foreignUnits = min(product.units, pickOne[int64](s.rnd, 0, 0, 1, 2))
		s.move(product, -product.foreignUnits)
	}
	s.passTime()
	for _, store := range s.stores {
		var rows []paperRow
		for _, product := range s.products {
			if product.store == store {
				row := s.countShelf(product)
				row.units += product.foreignUnits
				row.reserved = s.unshippedUnits(product) + product.foreignUnits
				row.isOmitted = row.units == 0
				rows = append(rows, row)
			}
		}
		if rows == nil {
			continue
		}
		if !slices.ContainsFunc(rows, func(row paperRow) bool { return !row.isOmitted }) {
			rows[0].isOmitted = false // A file needs at least one row.
		}
		p := s.write(countPaper, rows...)
		p.isNightly = true
		p.follows = s.shipments // A shipment that Stockade lacks would hide a foreign order in the reserved column.
	}
}

func (s *shelfShop) count(products []*shelfProduct) {
	p := s.write(countPaper)
	timesDiffer := s.rnd.IntN(3) == 0
	for _, product := range products {
		p.rows = append(p.rows, s.countShelf(product))
		if timesDiffer {
			s.passTime()
		}
	}
	switch {
	case s.habit != reportsNothing:
	case len(s.unshipped) == 0:
		p.ordersThatLeft = "all"
	case s.lastDeadline.IsZero():
		p.ordersThatLeft = "none"
	default:
		p.ordersThatLeft = formatPaperTime(s.lastDeadline)
	}
}

// paperZoneName is the name of the shops' zone, which is one hour ahead of UTC.
const paperZoneName = "Etc/GMT-1"

var paperZone = time.FixedZone("", 3600)

func startOfPaperDay(at time.Time) time.Time {
	year, month, day := at.In(paperZone).Date()
	return time.Date(year, month, day, 0, 0, 0, 0, paperZone)
}

// formatPaperTime writes a time in the shops' zone. A time without a fraction means the end of its second.
func formatPaperTime(at time.Time) string {
	at = at.In(paperZone)
	if at.UnixMilli()%1000 == 999 {
		return at.Format(time.RFC3339)
	}
	return at.Format("2006-01-02T15:04:05.000Z07:00")
}
