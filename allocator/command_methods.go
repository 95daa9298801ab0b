package allocator

// kindNames contains the name of each kind. The command "stockade inspect" prints these names, so they must not change
// when a Go type is renamed.
var kindNames = [len(commandFactories)]string{
	KindReserve:         "Reserve",
	KindConfirm:         "Confirm",
	KindCancel:          "Cancel",
	KindExtend:          "Extend",
	KindReturn:          "Return",
	KindPutSKU:          "PutSKU",
	KindSetPaused:       "SetPaused",
	KindRestock:         "Restock",
	KindAdjust:          "Adjust",
	KindTransferOut:     "TransferOut",
	KindTransferIn:      "TransferIn",
	KindTransferAck:     "TransferAck",
	KindAudit:           "Audit",
	KindCountBuyer:      "CountBuyer",
	KindKeepReceipts:    "KeepReceipts",
	KindShip:            "Ship",
	KindShipSold:        "ShipSold",
	KindCount:           "Count",
	KindChange:          "Change",
	KindDeleteSKU:       "DeleteSKU",
	KindWait:            "Wait",
	KindNoteSupply:      "NoteSupply",
	KindEraseBuyer:      "EraseBuyer",
	KindMoveStock:       "MoveStock",
	KindBeginFacts:      "BeginFacts",
	KindTurn:            "Turn",
	KindExchange:        "Exchange",
	KindSetSales:        "SetSales",
	KindRaiseRules:      "RaiseRules",
	KindAppendBulkEntry: "AppendBulkEntry",
	KindSealKey:         "SealKey",
}

// Name returns the name under which "stockade inspect" lists commands of this kind. It returns an empty string for an
// unknown kind.
func (k Kind) Name() string {
	if int(k) >= len(kindNames) {
		return ""
	}
	return kindNames[k]
}

// Kind implements Command.
func (*Reserve) Kind() Kind { return KindReserve }

// AppendTo implements Command.
func (c Reserve) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Wait) Kind() Kind { return KindWait }

// AppendTo implements Command.
func (c Wait) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Confirm) Kind() Kind { return KindConfirm }

// AppendTo implements Command.
func (c Confirm) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Cancel) Kind() Kind { return KindCancel }

// AppendTo implements Command.
func (c Cancel) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Extend) Kind() Kind { return KindExtend }

// AppendTo implements Command.
func (c Extend) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Change) Kind() Kind { return KindChange }

// AppendTo implements Command.
func (c Change) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Return) Kind() Kind { return KindReturn }

// AppendTo implements Command.
func (c Return) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*PutSKU) Kind() Kind { return KindPutSKU }

// AppendTo implements Command.
func (c PutSKU) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*SetPaused) Kind() Kind { return KindSetPaused }

// AppendTo implements Command.
func (c SetPaused) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Restock) Kind() Kind { return KindRestock }

// AppendTo implements Command.
func (c Restock) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Adjust) Kind() Kind { return KindAdjust }

// AppendTo implements Command.
func (c Adjust) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*TransferOut) Kind() Kind { return KindTransferOut }

// AppendTo implements Command.
func (c TransferOut) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*TransferIn) Kind() Kind { return KindTransferIn }

// AppendTo implements Command.
func (c TransferIn) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*TransferAck) Kind() Kind { return KindTransferAck }

// AppendTo implements Command.
func (c TransferAck) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Audit) Kind() Kind { return KindAudit }

// AppendTo implements Command.
func (c Audit) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*CountBuyer) Kind() Kind { return KindCountBuyer }

// AppendTo implements Command.
func (c CountBuyer) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*EraseBuyer) Kind() Kind { return KindEraseBuyer }

// AppendTo implements Command.
func (c EraseBuyer) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*KeepReceipts) Kind() Kind { return KindKeepReceipts }

// AppendTo implements Command.
func (c KeepReceipts) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Ship) Kind() Kind { return KindShip }

// AppendTo implements Command.
func (c Ship) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*ShipSold) Kind() Kind { return KindShipSold }

// AppendTo implements Command.
func (c ShipSold) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Count) Kind() Kind { return KindCount }

// AppendTo implements Command.
func (c Count) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*DeleteSKU) Kind() Kind { return KindDeleteSKU }

// AppendTo implements Command.
func (c DeleteSKU) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*NoteSupply) Kind() Kind { return KindNoteSupply }

// AppendTo implements Command.
func (c NoteSupply) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*MoveStock) Kind() Kind { return KindMoveStock }

// AppendTo implements Command.
func (c MoveStock) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*BeginFacts) Kind() Kind { return KindBeginFacts }

// AppendTo implements Command.
func (c BeginFacts) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Turn) Kind() Kind { return KindTurn }

// AppendTo implements Command.
func (c Turn) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*Exchange) Kind() Kind { return KindExchange }

// AppendTo implements Command.
func (c Exchange) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*SetSales) Kind() Kind { return KindSetSales }

// AppendTo implements Command.
func (c SetSales) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}
