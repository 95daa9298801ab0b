package allocator

// Class says how urgent a request or a command is under overload. Every queue and limit orders its work by this one
// type, so that no layer prefers what another one rejects. router/OVERLOAD.md describes the limits.
//
// A class is never stored or sent between nodes. However, a node rejects a group of commands with different classes, so moving a
// command to another class requires a new format. The zero value is not a class.
type Class uint8

const (
	// ClassRead changes nothing, and is rejected first.
	ClassRead Class = iota + 1
	// ClassDemand asks for units for a buyer who has none yet. A crowd can send any amount of it, so it is rejected if
	// it would wait too long.
	ClassDemand
	// ClassAction changes a reservation, or is a change by staff. Earlier reservations and the size of the staff limit
	// the amount of such work.
	ClassAction
	// ClassInternal keeps the cluster and its clients working, as transfers and probes do.
	ClassInternal
)

// IsUrgent reports whether work of this class goes before reads and new demand, and is not shed for its expected wait.
func (c Class) IsUrgent() bool { return c == ClassAction || c == ClassInternal }

var classNames = [...]string{ClassRead: "read", ClassDemand: "demand", ClassAction: "action", ClassInternal: "internal"}

// String returns the name that the class has in the OpenAPI document. It returns an empty string for the zero value.
func (c Class) String() string { return classNames[c] }

// kindClasses declares the class of each kind of command.
var kindClasses = [len(commandFactories)]Class{
	KindReserve:      ClassDemand,
	KindJoinWaitlist: ClassDemand,

	KindConfirm:        ClassAction,
	KindCancel:         ClassAction,
	KindExtend:         ClassAction,
	KindChange:         ClassAction,
	KindExchange:       ClassAction,
	KindReturn:         ClassAction,
	KindShip:           ClassAction,
	KindCancelShipment: ClassAction,

	KindPutSKU:           ClassAction,
	KindDeleteSKU:        ClassAction,
	KindSetPaused:        ClassAction,
	KindRestock:          ClassAction,
	KindAdjust:           ClassAction,
	KindInventoryCount:   ClassAction,
	KindMoveStock:        ClassAction,
	KindShipSoldBefore:   ClassAction,
	KindAppendBulkEntry:  ClassAction,
	KindSealKey:          ClassAction,
	KindCountBuyerUnits:  ClassAction,
	KindResetBuyerCounts: ClassAction,
	KindEraseBuyer:       ClassAction,
	KindClearWaitlist:    ClassAction,
	KindSetSalesState:    ClassAction,
	KindSetReturnWindow:  ClassAction,
	KindReenterOrder:     ClassAction,

	KindTransferOut:           ClassInternal,
	KindTransferIn:            ClassInternal,
	KindTransferAck:           ClassInternal,
	KindReportStockLevel:      ClassInternal,
	KindActivateWaitlistEntry: ClassInternal,
	KindVerifyStateHash:       ClassInternal,
	KindEnableFormat5:         ClassInternal,
	KindRaiseRules:            ClassInternal,
	KindActivateShard:         ClassInternal,
}

// Class returns the class of the commands of this kind. It returns zero for an unknown kind.
func (k Kind) Class() Class {
	if int(k) >= len(kindClasses) {
		return 0
	}
	return kindClasses[k]
}

// CommandClass returns the class of an encoded command, without validating the command. It returns zero if the kind
// is unknown.
func CommandClass(encoded []byte) Class { return CommandKind(encoded).Class() }
