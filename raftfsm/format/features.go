package format

// Each constant in this file names a feature, and is the format that introduced it. Code must not use a feature until
// the cluster uses that format:
//
//	if cluster.Format >= format.Draws {
//
// Formats 1 and 2 were never released. The ledger has its own versions, which allocator/ledger/rules.go describes.

// These constants are for tests that set up a cluster of an older release. Other code names a feature instead.
const (
	Version4  Version = 4
	Version5  Version = 5
	Version6  Version = 6
	Version7  Version = 7
	Version8  Version = 8
	Version9  Version = 9
	Version10 Version = 10
	Version11 Version = 11
)

// These are the features of format 4.
const (
	Backorders           = Version4 // A SKU can sell units before they are in stock.
	BuyerErasure         = Version4 // A buyer's ID can be erased.
	BuyerRequired        = Version4 // A policy can require a buyer ID.
	CartChanges          = Version4 // The lines of a reservation can be changed.
	FlexibleCarts        = Version4 // A cart can have bundles and lines with alternatives.
	FreeSKUNames         = Version4 // A SKU's name can have any visible characters.
	InactiveShards       = Version4 // A cluster can have inactive shards, and a split can activate them.
	InventoryCounts      = Version4 // A count can correct the stock.
	LowStockEvents       = Version4 // A policy can have a low-stock threshold.
	MemoryFullRejections = Version4 // A proposal can end with outcome.MemoryFull.
	Receipts             = Version4 // A receipt outlives the record of a sale, until the return window ends.
	SalesHistory         = Version4 // Every node stores the sales history.
	Shipments            = Version4 // Units can be shipped, and a return says where its units come from and go to.
	SKUDeletion          = Version4 // A SKU can be deleted.
	StockMoves           = Version4 // Units can move from one SKU to another.
	StockRole            = Version4 // An API token can have the role "stock".
	TermsInSnapshots     = Version4 // A snapshot contains the terms of the log.
	TermStartEntries     = Version4 // The start of a term has its own kind of log entry.
	Waitlists            = Version4 // Buyers can wait for a SKU that is sold out.
)

// Format 5 also retains idempotency keys for the return window, and sets units aside for the first waitlist entry.
const (
	AnchorQueries       = Version5 // An anchor shard counts its SKUs, and responds to queries about many of them.
	ConditionalConfirm  = Version5 // A confirmation can name the revision that it expects.
	CreatingPaused      = Version5 // A SKU can be paused from its creation.
	Exchanges           = Version5 // Sold units can be exchanged for others.
	LedgerFormat5       = Version5 // The ledger accepts allocator.EnableFormat5.
	LimitGroups         = Version5 // Several SKUs can share one per-buyer limit.
	MaxLifetime         = Version5 // A policy can limit the lifetime of a reservation.
	MovementTimes       = Version5 // Counts and stock movements have timestamps.
	Preorders           = Version5 // Backorders are filled in order, and a line can exclude them. A policy has a restock date.
	ReturnWindowSetting = Version5 // The cluster configuration has the return window.
	StoppingSales       = Version5 // One setting stops all sales.
	TokenExpiry         = Version5 // An API token can expire.
	TokensForCarts      = Version5 // A purchase token can admit a bundle, or a line with alternatives, that takes several SKUs.
)

// These are the features of format 6.
const (
	BulkJobs            = Version6 // Shard 0 stores bulk changes and imports, so that they can be continued and undone.
	BundlesInCommands   = Version6 // A command names the bundles that its lines came from.
	CanceledShipments   = Version6 // A shipment can be canceled.
	ConditionalDeletion = Version6 // The deletion of a SKU can require that its stock is unchanged.
	ConfigRequestKeys   = Version6 // The cluster configuration has idempotency keys, and a version of the sales state.
	ExactMovementTimes  = Version6 // Every shard has recorded the times of movements since its upgrade, in milliseconds.
	LargeCarts          = Version6 // A cart can have allocator.MaxLines lines.
	LedgerRules         = Version6 // The ledger has a rules version, which allocator.RaiseRules raises.
	MovementKeyTimes    = Version6 // A restock, an adjustment and a move have the time of their idempotency key.
	NegativeStock       = Version6 // An adjustment and the initial stock can create a shortfall.
	NoLevelPolling      = Version6 // No node polls the others for stock levels.
	PinnedLeaders       = Version6 // The cluster configuration can pin the leader of a shard.
	ReceiptTextHashes   = Version6 // A receipt can be found by its reference and its buyer ID.
	StablePolicyETags   = Version6 // Internal changes of a policy, such as a shortfall, keep its public version.
	StaffRole           = Version6 // An API token can have the role "staff".
	UntrackedSKUs       = Version6 // A SKU can be sold without counting its stock.
)

// These are the features of format 7.
const (
	AllocationOnlyMoves  = Version7 // A move can be limited to the units of allocations.
	BinaryStockReads     = Version7 // Leaders read each other's stock with peernet frames.
	BuyerResets          = Version7 // The per-buyer counts of all buyers can be reset.
	ClearingWaitlists    = Version7 // All entries of a waitlist can be canceled.
	CurrentStockFiles    = Version7 // Nodes read every stock file that the command line reads.
	EventHistory         = Version7 // Nodes keep events on disk, with erasures in snapshots and backfill requests.
	GroupExchanges       = Version7 // An exchange within a limit group can skip the token and the end of the sale.
	KeyedShipmentsByTime = Version7 // A shipment by time can have an idempotency key.
	LowStockLists        = Version7 // A list of SKUs can be limited to those with low stock.
	RejectionOnlyCarts   = Version7 // A cart can be proposed only to obtain its rejection.
	RestoredBackupTime   = Version7 // The cluster configuration has the time of the backup that it was restored from.
	ReturnRestockKeys    = Version7 // The key of a return's restock survives the deletion of its SKU.
	TokenScopes          = Version7 // A purchase token can admit to some of the lines, or to a limit group.
	WithdrawingProposals = Version7 // A waiting proposal can be withdrawn, with outcome.Withdrawn.
)

// These are the features of format 8. Its ledger rules are those of format 7.
const (
	ReceiptsInEventSnapshots = Version8 // An event snapshot includes the orders past the retention period.
	ReceiptsInSKUSearches    = Version8 // A search by SKU alone includes receipts.
	SalesHistoryTotals       = Version8 // The sales history has totals, and can exceed 256 MiB.
)

// Format 9 also records sellouts and changes of policies in the event history and the sales history.
const (
	OtherMissedDemand    = Version9 // The sales history stores the missed demand of all kinds of rejection.
	PoliciesInStockReads = Version9 // A binary stock read can include policies and allocations.
)

// These are the features of format 10.
const (
	Draws                 = Version10 // A policy can have a draw, and stock reads include it.
	PartialSplits         = Version10 // A split can leave some shards inactive.
	WaitlistsInStockReads = Version10 // A binary stock read can include the length of the waitlist.
)

// These features need nodes that support format 10, but work before the cluster uses it. Older releases ignore their data.
const (
	TimeAdvances         = Version10 // The cluster configuration can move log time forward.
	UpgradePostponements = Version10 // The cluster configuration can postpone the automatic switch to a newer format.
)

// These are the features of format 11. Its ledger rules are those of format 10.
const (
	ReenteringOrders = Version11 // An order that a restored backup lacks can be entered while sales are stopped.
	StoppedRestores  = Version11 // The entry that opens a restored shard can stop its sales.
	RestoredBackupID = Version11 // The cluster configuration identifies the restored backup.
)
