package shardrpc

import "time"

// Limits of the contract. Each bounds what one peer can make another one hold.
const (
	// MaxNodeIDLen bounds the bytes of a NodeID, or of a server's id in Raft: a host name's
	// label, and a suffix.
	MaxNodeIDLen = 72

	// MaxResultLen bounds the bytes of an encoded result. The largest, a refusal
	// that speaks of a reservation of 32 lines, has less than 8 KiB.
	MaxResultLen = 64 * 1024

	// MaxTimeout limits the time for a proposal. The longest deadline of the public API is 30 s;
	// internal requests have shorter ones.
	MaxTimeout = 10 * time.Minute

	// MaxUnderWay limits the proposals that a Dispatcher has in flight, except Final ones. At
	// 300,000 proposals a second and the usual deadline of 2 s, more could not end in time; 65,536
	// take about 30 MB.
	MaxUnderWay = 65_536

	// MaxBucketsPerRequest limits the shards of one BucketsRequest. A report has a vector with
	// three numbers per shard, so that 64 reports of 1,024 shards have up to 64 × 1,024 × 3 × 10 B
	// = 2 MiB.
	MaxBucketsPerRequest = 64

	// MaxLook limits the SKUs of one BucketsRequest: with their levels in 64 shards of 64 they take some
	// 10 MiB.
	MaxLook = 256

	// MaxHistory limits a question for Node.History: nodes take requests of 128 KiB, in which it is base64.
	MaxHistory = 64 << 10

	// MaxSKUsPerRequest limits the rows of one SKUsRequest: 1,000 rows of less than 256 B are 256
	// KiB.
	MaxSKUsPerRequest = 1000

	// MaxOpenPerRequest limits the reservations of one OpenRequest: with 32 lines each they have up
	// to 1 MiB.
	MaxOpenPerRequest = 250

	// MaxLevels limits the SKUs of one level stream: those that a node is selling out, or selling
	// without keys. 1,024 levels of 1,024 shards take some 100 MB in the subscriber.
	MaxLevels = 1024

	// MaxClaims limits the claims of one TransferOut.
	MaxClaims = 32
)

const (
	// maxPendingPerConn limits the unanswered proposals of one connection. It is what one router sends at
	// most: 16,384 in flight, and twice 8,192 that wait for units. More are refused, except Final
	// ones, which may bring the units that the others wait for, and of which there are few.
	maxPendingPerConn = 32_768

	// maxPendingPerClient limits the unanswered proposals of one client, except Final ones: what a
	// node accepts per connection, and as many in transit.
	maxPendingPerClient = 2 * maxPendingPerConn

	// maxDemandRate limits a shard's demand in units per second: the largest quantity, a hundred thousand
	// times.
	maxDemandRate = 1e14
)
