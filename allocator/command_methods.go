package allocator

// kindNames contains the name of each kind. The command "stockade inspect" prints these names, so they must not change
// when a Go type is renamed.
var kindNames = [len(commandFactories)]string{
	KindReserve:               "Reserve",
	KindConfirm:               "Confirm",
	KindCancel:                "Cancel",
	KindExtend:                "Extend",
	KindReturn:                "Return",
	KindPutSKU:                "PutSKU",
	KindSetPaused:             "SetPaused",
	KindRestock:               "Restock",
	KindAdjust:                "Adjust",
	KindTransferOut:           "TransferOut",
	KindTransferIn:            "TransferIn",
	KindTransferAck:           "TransferAck",
	KindVerifyStateHash:       "Audit",
	KindCountBuyerUnits:       "CountBuyer",
	KindSetReturnWindow:       "KeepReceipts",
	KindShip:                  "Ship",
	KindShipSoldBefore:        "ShipSold",
	KindInventoryCount:        "Count",
	KindChange:                "Change",
	KindDeleteSKU:             "DeleteSKU",
	KindJoinWaitlist:          "Wait",
	KindReportStockLevel:      "NoteSupply",
	KindEraseBuyer:            "EraseBuyer",
	KindMoveStock:             "MoveStock",
	KindEnableFormat5:         "BeginFacts",
	KindActivateWaitlistEntry: "Turn",
	KindExchange:              "Exchange",
	KindSetSalesState:         "SetSales",
	KindRaiseRules:            "RaiseRules",
	KindAppendBulkEntry:       "AppendBulkEntry",
	KindSealKey:               "SealKey",
	KindCancelShipment:        "CancelShipment",
	KindResetBuyerCounts:      "ResetBuyerCounts",
	KindClearWaitlist:         "ClearWaitlist",
	KindActivateShard:         "ActivateShard",
	KindReenterOrder:          "ReenterOrder",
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
func (*JoinWaitlist) Kind() Kind { return KindJoinWaitlist }

// AppendTo implements Command.
func (c JoinWaitlist) AppendTo(b []byte) []byte {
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
func (*VerifyStateHash) Kind() Kind { return KindVerifyStateHash }

// AppendTo implements Command.
func (c VerifyStateHash) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*CountBuyerUnits) Kind() Kind { return KindCountBuyerUnits }

// AppendTo implements Command.
func (c CountBuyerUnits) AppendTo(b []byte) []byte {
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
func (*SetReturnWindow) Kind() Kind { return KindSetReturnWindow }

// AppendTo implements Command.
func (c SetReturnWindow) AppendTo(b []byte) []byte {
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
func (*ShipSoldBefore) Kind() Kind { return KindShipSoldBefore }

// AppendTo implements Command.
func (c ShipSoldBefore) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*InventoryCount) Kind() Kind { return KindInventoryCount }

// AppendTo implements Command.
func (c InventoryCount) AppendTo(b []byte) []byte {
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
func (*ReportStockLevel) Kind() Kind { return KindReportStockLevel }

// AppendTo implements Command.
func (c ReportStockLevel) AppendTo(b []byte) []byte {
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
func (*EnableFormat5) Kind() Kind { return KindEnableFormat5 }

// AppendTo implements Command.
func (c EnableFormat5) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*ActivateWaitlistEntry) Kind() Kind { return KindActivateWaitlistEntry }

// AppendTo implements Command.
func (c ActivateWaitlistEntry) AppendTo(b []byte) []byte {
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
func (*SetSalesState) Kind() Kind { return KindSetSalesState }

// AppendTo implements Command.
func (c SetSalesState) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*CancelShipment) Kind() Kind { return KindCancelShipment }

// AppendTo implements Command.
func (c CancelShipment) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*ResetBuyerCounts) Kind() Kind { return KindResetBuyerCounts }

// AppendTo implements Command.
func (c ResetBuyerCounts) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// Kind implements Command.
func (*ClearWaitlist) Kind() Kind { return KindClearWaitlist }

// AppendTo implements Command.
func (c ClearWaitlist) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}
