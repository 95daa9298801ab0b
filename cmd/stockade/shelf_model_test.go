package main

// This part of the shelf test moves goods on physical shelves, and writes the paperwork. It knows nothing of Stockade.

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
	countsNightly    shippingHabit = "nightly" // The shop reports each order, and its ERP counts all shelves every night.
)

const (
	productsPerShop = 3
	maxReturnAge    = 30 * 24 * time.Hour
)

// shelfProduct is a product in a warehouse.
type shelfProduct struct {
	sku       string
	units     int64 // The units on the shelf, including those of unshipped orders.
	countedAt time.Time
	// needsCount means that units have left without paperwork since the last count.
	needsCount bool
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
	movementPaper paperKind = "movement" // A delivery note, or the report of a loss.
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
	isNightly      bool   // The count comes from the ERP, and is imported before the next sale.
	isMistake      bool   // The movement never happened, so it must be undone.
	follows        *paper // The document that must be entered first, or nil.
}

type paperRow struct {
	product *shelfProduct
	units   int64 // The units of a loss are negative.
	at      time.Time
	// followsCountOfDay means that the product was counted earlier on the day of the movement.
	followsCountOfDay bool
	unshipped         int64 // The sold units among those of a count.
}

// shelfShop is a shop with its warehouse.
type shelfShop struct {
	habit    shippingHabit
	rnd      *rand.Rand
	now      time.Time
	products []*shelfProduct
	// isBeforeDisaster prevents counts and new products, which a re-entry only lists.
	isBeforeDisaster bool

	unshipped, shipped []*shelfOrder
	lastDeadline       time.Time // The order deadline of the last pickup.
	lastPickup         *paper

	outbox       []*paper // The documents that the office has not collected yet.
	serialNumber int
}

func (s *shelfShop) nextName(prefix string) string {
	s.serialNumber++
	return fmt.Sprintf("%s-%s-%04d", s.habit, prefix, s.serialNumber)
}

// addProduct puts a new product on a shelf. It has more units than any delivery of its first day, which would otherwise look
// like a repetition of the initial stock.
func (s *shelfShop) addProduct() *shelfProduct {
	product := &shelfProduct{sku: s.nextName("sku"), units: 10 + s.rnd.Int64N(4)}
	s.products = append(s.products, product)
	return product
}

// discontinueProduct removes a random product with its orders.
func (s *shelfShop) discontinueProduct() {
	i := s.rnd.IntN(len(s.products))
	isAffected := func(o *shelfOrder) bool { return o.product == s.products[i] }
	s.unshipped = slices.DeleteFunc(s.unshipped, isAffected)
	s.shipped = slices.DeleteFunc(s.shipped, isAffected)
	s.products = slices.Delete(s.products, i, i+1)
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

// work performs one random task in the hours after start. All orders so far were sold before start.
func (s *shelfShop) work(start time.Time) {
	s.now = start
	s.passTime()
	tasks := []func(){
		s.receiveDelivery, s.receiveDelivery, s.loseUnits, s.loseUnitsUnnoticed, s.makeMistake, s.makeMistake,
		s.ship, s.ship, s.ship, s.takeReturn, s.countWhileWorking, s.countWhileWorking, s.countWhileWorking,
	}
	tasks[s.rnd.IntN(len(tasks))]()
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
	product.units += units
	followsCountOfDay := startOfPaperDay(product.countedAt).Equal(startOfPaperDay(s.now))
	return paperRow{product: product, units: units, at: s.now, followsCountOfDay: followsCountOfDay}
}

func (s *shelfShop) receiveDelivery() {
	units := 1 + s.rnd.Int64N(4)
	rowsDiffer := s.rnd.IntN(3) == 0
	var rows []paperRow
	for _, product := range s.someProducts() {
		rows = append(rows, s.move(product, units))
		if rowsDiffer {
			units++
			s.passTime()
		}
	}
	s.write(movementPaper, rows...)
}

func (s *shelfShop) loseUnits() {
	units := 1 + s.rnd.Int64N(4)
	var rows []paperRow
	for _, product := range s.someProducts() {
		if product.units >= units {
			rows = append(rows, s.move(product, -units))
		}
	}
	if rows != nil {
		s.write(movementPaper, rows...)
	}
}

func (s *shelfShop) loseUnitsUnnoticed() {
	product := s.someProducts()[0]
	product.units -= min(product.units, 1+s.rnd.Int64N(3))
	product.needsCount = true
}

// makeMistake writes a delivery note or the report of a loss, although nothing has moved.
func (s *shelfShop) makeMistake() {
	units := []int64{-9, -2, 3, 7}[s.rnd.IntN(4)]
	var rows []paperRow
	for _, product := range s.someProducts() {
		rows = append(rows, paperRow{product: product, units: units, at: s.now})
	}
	s.write(movementPaper, rows...).isMistake = true
}

func (s *shelfShop) ship() {
	if s.habit != reportsEachOrder && s.habit != countsNightly {
		s.handOverToCarrier()
		return
	}
	for _, order := range slices.Clone(s.unshipped) {
		if s.rnd.IntN(4) > 0 {
			s.fetchMissingUnits(order.product)
			order.shipment = s.write(shipmentPaper, paperRow{product: order.product, units: order.units, at: s.now})
			order.shipment.orderID = order.id
			s.sendOff(order)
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
	for _, product := range s.products {
		s.fetchMissingUnits(product)
	}
	var pickup *paper
	if s.habit == reportsPickups {
		pickup = s.write(pickupPaper)
		for _, product := range s.products {
			pickup.rows = append(pickup.rows, paperRow{product: product, at: s.now})
		}
		pickup.soldBefore = deadline
		// The deadline also covers the orders of earlier pickups, which would otherwise get the time of this one.
		pickup.follows = s.lastPickup
		s.lastPickup = pickup
	}
	for _, order := range slices.Clone(s.unshipped) {
		if order.soldAt.Before(deadline) {
			order.shipment = pickup
			s.sendOff(order)
		}
	}
}

// fetchMissingUnits receives the units that were sold although they were not on the shelf.
func (s *shelfShop) fetchMissingUnits(product *shelfProduct) {
	if missing := s.unshippedUnits(product) - product.units; missing > 0 {
		s.write(movementPaper, s.move(product, missing))
	}
}

func (s *shelfShop) sendOff(order *shelfOrder) {
	order.product.units -= order.units
	order.product.needsCount = order.product.needsCount || order.shipment == nil
	s.forgetUnshipped(order)
	s.shipped = append(s.shipped, order)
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
	order := s.shipped[s.rnd.IntN(len(s.shipped))]
	order.units--
	p := s.write(movementPaper, s.move(order.product, 1))
	if order.shipment != nil {
		p.kind = returnPaper
		p.orderID = order.id
		p.follows = order.shipment
	}
}

// countWhileWorking counts some shelves. Stock often moves in the same second or millisecond.
func (s *shelfShop) countWhileWorking() {
	movements := []func(){s.receiveDelivery, s.loseUnits, s.makeMistake, s.ship, s.ship, func() {}}
	movements[s.rnd.IntN(len(movements))]()
	if s.rnd.IntN(3) == 0 {
		s.passToEndOfSecond()
	}
	s.count(s.someProducts())
	s.passToEndOfSecond()
	movements[s.rnd.IntN(len(movements))]()
}

// countUnexplainedShelves counts the products from which units have left without paperwork.
func (s *shelfShop) countUnexplainedShelves() {
	s.passTime()
	products := slices.DeleteFunc(slices.Clone(s.products), func(p *shelfProduct) bool { return !p.needsCount })
	if len(products) > 0 {
		s.count(products)
	}
}

// countAtNight writes the report of the ERP.
func (s *shelfShop) countAtNight() {
	s.passTime()
	p := s.write(countPaper)
	p.isNightly = true
	for _, product := range s.products {
		p.rows = append(p.rows, paperRow{product: product, units: product.units, at: s.now, unshipped: s.unshippedUnits(product)})
		product.countedAt = s.now
		product.needsCount = false
	}
}

func (s *shelfShop) count(products []*shelfProduct) {
	if s.isBeforeDisaster {
		return
	}
	p := s.write(countPaper)
	timesDiffer := s.rnd.IntN(3) == 0
	for _, product := range products {
		p.rows = append(p.rows, paperRow{product: product, units: product.units, at: s.now})
		product.countedAt = s.now
		product.needsCount = false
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
