package input

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/policy"
	"stockade/router/stockfile"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// MaxBatchItems is the maximum number of items in a batch. That many items fit easily into a body of 4 MiB, and
// into one log entry.
const MaxBatchItems = 1000

const (
	maxQuantity   = int64(allocator.MaxQuantity)
	maxTTLSeconds = int64(allocator.MaxTTL / 1000)
	maxPageSize   = 1000 // maxPageSize keeps a page of SKUs below 1 MiB.
	// maxIdempotencyKeyLen limits idempotency keys. It leaves room for a prefix before a UUID or ULID.
	maxIdempotencyKeyLen = 128
	maxBookInventory     = 1 << 50 // maxBookInventory exceeds any real book inventory.
	maxBulkSKUs          = 100_000 // A bulk change can list about as many SKUs as fit into its body.
	maxEventCursorLen    = 8192    // maxEventCursorLen is enough for the event cursor of a thousand shards.
)

// linesConstraint is the constraint for a list of lines. An order can repeat a SKU, so the list can be longer than
// allocator.MaxLines. The router applies that limit after it has summed the lines.
var linesConstraint = constraint{
	min:         1,
	max:         5 * allocator.MaxLines,
	errorDetail: "at most " + strconv.Itoa(allocator.MaxLines) + " lines may remain after equal SKUs are summed",
}

// MissingSplitSizeDetail is the error detail for a split without the number of active shards.
const MissingSplitSizeDetail = `is missing, and has no default because a split is permanent: ` +
	`send the number of active shards, as in {"to":2}. To check that number first, run "stockade cluster split --to 2 --dry-run"`

// constraint defines the valid values of a body field or a parameter.
type constraint struct {
	// The range of a number, of a string's length in bytes, or of a list's length.
	min, max int64
	isValid  func(string) bool // If isValid is set, it validates a string instead of min and max.
	// The error if isValid fails. It follows the field's name in a sentence. For a list, it is added to the error for
	// too many items.
	errorDetail      string
	isSwitch         bool   // The value is a boolean query parameter.
	isBatch          bool   // Each item of the list is accepted or rejected individually.
	isSKUName        bool   // The value is a SKU name or a prefix of one.
	alternativeField string // Another field that may be given instead of this required one.
	missingDetail    string // The error if this required field is missing. The default gives no advice.
}

// constraints has an entry for every body field and every parameter, by JSON name. An entry applies wherever the
// name occurs, unless there is a more specific entry with the key "Type.name".
var constraints = withPolicyFields(map[string]constraint{
	"actions":          {min: 1, max: MaxBatchItems, isBatch: true},
	"after":            {max: maxEventCursorLen},
	"all":              {},
	"allow_incomplete": boolConstraint,
	"allow_negative":   {},
	"allow_sold_out":   {},
	"any_of":           {min: 1, max: allocator.MaxCandidates},
	"at_least":         {min: 1, max: maxQuantity},
	"back_at":          {},
	"booked":           {min: -maxBookInventory, max: maxBookInventory, isValid: isNow, errorDetail: "must be now, or omitted", alternativeField: "counted_at"},
	"buyer":            {isValid: isBuyerID, errorDetail: "must be text of 1 to " + strconv.Itoa(allocator.MaxBuyerIDLen) + " bytes"},
	"buyer_id":         {min: 1, max: allocator.MaxBuyerIDLen},
	"changes":          {min: 1, max: MaxBatchItems, isBatch: true},
	"cluster":          boolConstraint,
	"cluster_id":       {min: 1, max: allocator.MaxReferenceLen},
	"code":             {min: 1, max: allocator.MaxReferenceLen},
	"columns":          {isValid: isColumnList, errorDetail: "must be a list of FIELD=HEADING pairs, such as on_hand=Stock"},
	"complete":         {},
	"components":       {max: allocator.MaxCandidates},
	"consistency":      oneOf("strong"),
	"counted":          {min: 0, max: int64(allocator.MaxOnHand)},
	"counted_at":       storedTimeConstraint,
	"counts":           {min: 1, max: MaxBatchItems, isBatch: true},
	"cursor":           {max: allocator.MaxReferenceLen},
	"dates":            oneOf("dmy", "mdy"),
	"decimal":          oneOf("point", "comma"),
	"delete":           {},
	"delivery":         {min: 1, max: allocator.MaxReferenceLen},
	"delta":            {min: -maxQuantity, max: maxQuantity},
	"disposition":      oneOf(api.DispositionResell, api.DispositionWriteOff),
	"dry_run":          boolConstraint,
	"empty":            oneOf("zero", "skip"),
	"encoding":         {isValid: func(s string) bool { return stockfile.LookupEncoding(s) != nil }, errorDetail: "must be the name of an encoding, such as utf-8, windows-1250 or shift_jis"},
	"ended":            boolConstraint,
	"erasures":         {min: 1, max: MaxBatchItems, isBatch: true},
	"existing":         oneOf("policy", "count", "policy,count", "count,policy"),
	"expect":           {max: 1 << 32},
	"expires_at":       {},
	"filter":           {max: maxIdempotencyKeyLen, isValid: isFilter, errorDetail: "must be a comma-separated list of paused, sold_out, low, shortfall, opens, ends, limited, and tracked, each with an optional not_ prefix"},
	"first_id":         {min: 1, max: allocator.MaxReferenceLen},
	"from":             oneOf(api.FromUnshipped, api.FromShipped),
	"full":             boolConstraint,
	"gap":              {},
	"happened_at":      arrivalConstraint,
	"heading":          {isValid: isHeadingLineNumber, errorDetail: "must be a line number up to 1000, or 0 if the file has no heading row"},
	"id":               {min: 1, max: allocator.MaxReferenceLen},
	"idempotency_key":  {isValid: IsValidIdempotencyKey, errorDetail: InvalidIdempotencyKeyDetail},
	"in_sequence":      {},
	"instead_of":       linesConstraint,
	"key":              {isValid: IsValidIdempotencyKey, errorDetail: InvalidIdempotencyKeyDetail},
	"limit":            {isValid: isPageSize, errorDetail: "must be from 1 to " + strconv.Itoa(maxPageSize)},
	"lines":            linesConstraint,
	"Line.quantity":    {min: 0, max: maxQuantity},
	"list_rejected":    boolConstraint,
	"locations":        oneOf("all"),
	"metadata":         {max: allocator.MaxMetadataLen},
	"missing":          oneOf("zero"),
	"movements":        {min: 1, max: MaxBatchItems, isBatch: true},
	"node":             {min: 1, max: shardrpc.MaxNodeIDLen},
	"older_than":       {isValid: isSeconds, errorDetail: "must be a whole number of seconds"},
	"on_hand":          {min: -maxQuantity, max: maxQuantity},
	"op": oneOf(api.ActionConfirm, api.ActionCancel, api.ActionExtend, api.ActionChange, api.ActionExchange,
		api.ActionReturn, api.ActionShip, api.ActionCancelShipment),
	"Movement.op":               oneOf(api.MovementRestock, api.MovementAdjust, api.MovementMove),
	"ReenterStockChange.op":     oneOf(api.StockRestock, api.StockAdjust, api.StockPause),
	"open":                      boolConstraint,
	"opens_at":                  storedTimeConstraint,
	"orders":                    {min: 1, max: MaxBatchItems, isBatch: true},
	"paused":                    boolConstraint,
	"plan":                      {max: maxIdempotencyKeyLen},
	"preorders":                 oneOf("ready", "waiting"),
	"prefix":                    {isValid: isSKUPrefix, errorDetail: invalidSKUDetail, isSKUName: true},
	"quantity":                  {min: 1, max: maxQuantity},
	"reads":                     {min: 1, max: MaxBatchItems, isBatch: true},
	"reason":                    {min: 1, max: allocator.MaxReferenceLen},
	"recount_shipped":           shipmentCutoffConstraint,
	"reference":                 {min: 0, max: allocator.MaxReferenceLen},
	"taken_at":                  {},
	"devClockRequest.to":        {},
	"SplitRequest.to":           {min: 2, max: allocator.MaxShards, missingDetail: MissingSplitSizeDetail},
	"ReturnsForRequest.seconds": {min: 60, max: int64(allocator.MaxReturnWindow / 1000)},
	"way_back_until":            {},
	"without":                   {max: maxBulkSKUs},
	"requests_per_second":       {min: 0, max: maxQuantity},
	"reservations":              {min: 1, max: MaxBatchItems, isBatch: true},
	"restock_sku":               {isValid: isSKU, errorDetail: invalidSKUDetail, isSKUName: true},
	"revision":                  {min: 1, max: 1<<53 - 1},
	"role":                      oneOf(clusterconfig.Roles...),
	"rows":                      oneOf("add", "first"),
	"rules":                     {max: allocator.MaxMetadataLen},
	"same_day":                  oneOf("before", "after"),
	"search":                    {max: allocator.MaxReferenceLen},
	"separator":                 {isValid: isSeparator, errorDetail: "must be comma, semicolon, tab, spaces, or a single ASCII character"},
	"sha256":                    {isValid: isSHA256, errorDetail: "must be the SHA-256 hash of the token, as 64 hexadecimal digits"},
	"shard":                     {isValid: isShard, errorDetail: "must be a shard number"},
	"sheet":                     {min: 1, max: maxIdempotencyKeyLen},
	"show":                      oneOf("product"),
	"similar":                   oneOf("existing"),
	"since":                     {isValid: isTime, errorDetail: invalidTimeDetail},
	"skip":                      {min: 1, max: maxEventCursorLen},
	"sku":                       {isValid: isSKU, errorDetail: invalidSKUDetail, isSKUName: true},
	"sku_prefix":                {isValid: isSKUPrefix, errorDetail: invalidSKUDetail, isSKUName: true},
	"skus":                      {min: 1, max: MaxBatchItems},
	"BulkRequest.skus":          {min: 1, max: maxBulkSKUs},
	"shipped":                   shipmentCutoffConstraint,
	"sold_before":               {},
	"spelling":                  oneOf("any", "part"),
	"split":                     {},
	"step":                      {isValid: isHistoryStep, errorDetail: "must be from 1 to 3600 seconds"},
	"strict":                    boolConstraint,
	"sums":                      oneOf("skip", "goods"),
	"to":                        {min: 1, max: shardrpc.MaxNodeIDLen},
	"to_sku":                    {isValid: isSKU, errorDetail: invalidSKUDetail, isSKUName: true},
	"token":                     {min: 1, max: shardrpc.MaxNodeIDLen},
	"tokens":                    {min: 1, max: MaxBatchItems, isBatch: true},
	"top":                       oneOf("rate"),
	"tracked":                   {},
	"ttl_seconds":               {min: 1, max: maxTTLSeconds},
	"turns":                     {min: 1, max: MaxBatchItems, isBatch: true},
	"until":                     {isValid: isTime, errorDetail: invalidTimeDetail},
	"verbose":                   boolConstraint,
	"wait_ms":                   {min: 0, max: int64(router.MaxWait / time.Millisecond)},
	"with":                      oneOf("available", "total", "available,total"),
	"within_limit_group":        {},
	"allow":                     {isValid: isObjectionList, errorDetail: "must list codes of objections, separated by commas: " + strings.Join(api.ObjectionCodes(), ", ")},
	"time_zone":                 {isValid: isTimeZone, errorDetail: invalidTimeZoneDetail},
})

// withPolicyFields adds the constraints of a SKU's policy fields.
func withPolicyFields(all map[string]constraint) map[string]constraint {
	for _, f := range policy.Fields {
		var c constraint
		switch f.Kind {
		case policy.Units, policy.Limit:
			c.max = maxQuantity
		case policy.Seconds:
			c.max = cmp.Or(f.MaxSeconds, maxTTLSeconds)
			if f.Default != nil { // The value 0 would be mistaken for an omitted field.
				c.min = 1
			}
		case policy.Choice:
			c = oneOf(f.ChoiceValues()...)
		case policy.Group:
			c = constraint{max: allocator.MaxLimitGroupLen, isValid: isLimitGroup}
			c.errorDetail = "must be text of at most " + strconv.Itoa(allocator.MaxLimitGroupLen) + " bytes, without leading or trailing spaces"
		}
		all[f.Name] = c
	}
	return all
}

// CheckParameter validates the value of a parameter. It returns the error detail, which is worded to follow the
// parameter's name, or "" if the value is valid.
func CheckParameter(name, value string) string {
	l := constraints[name]
	return l.checkText(value)
}

// IsSwitch reports whether a query parameter is boolean.
func IsSwitch(name string) bool { return constraints[name].isSwitch }

// checkText validates a string. It returns the error detail, or "" if the string is valid.
func (l *constraint) checkText(text string) string {
	switch n := int64(len(text)); {
	case l.isValid != nil && l.isValid(text):
		return ""
	case l.isValid != nil:
		return l.errorDetail
	case n < l.min:
		return "must not be empty"
	case n > l.max:
		return "must be at most " + strconv.FormatInt(l.max, 10) + " bytes long, but is " + strconv.FormatInt(n, 10)
	}
	return ""
}

// CheckNumber validates the value of a numeric body field. It returns the error detail, or "" if the value is valid.
func CheckNumber(name string, n int64) string {
	if l := constraints[name]; !l.hasInRange(n) {
		return "must be " + l.rangeText()
	}
	return ""
}

func (l *constraint) hasInRange(n int64) bool { return n >= l.min && n <= l.max }

// rangeText returns the constraint's range for error messages, such as "1 to 1000".
func (l *constraint) rangeText() string {
	return strconv.FormatInt(l.min, 10) + " to " + strconv.FormatInt(l.max, 10)
}

// InvalidIdempotencyKeyDetail is the error detail for an invalid idempotency key.
const InvalidIdempotencyKeyDetail = "must be 1 to 128 visible ASCII characters, without spaces"

// IsValidIdempotencyKey reports whether s can be an idempotency key.
func IsValidIdempotencyKey(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return len(s) >= 1 && len(s) <= maxIdempotencyKeyLen
}

func isSKUPrefix(s string) bool { return s == "" || isSKU(strings.TrimRight(s, " ")) }

// isLimitGroup reports whether s is empty or a valid name of a limit group. The rules for SKU names apply, so that
// two groups cannot have names that look the same.
func isLimitGroup(s string) bool { return s == "" || len(s) <= allocator.MaxLimitGroupLen && isSKU(s) }

func isBuyerID(s string) bool { return len(s) <= allocator.MaxBuyerIDLen && utf8.ValidString(s) }

const invalidTimeZoneDetail = "must be UTC or an IANA time zone name, such as Europe/Berlin. " +
	"Instead of an abbreviation such as EST or MST, choose a city, such as America/New_York, America/Denver or America/Phoenix"

// isTimeZone reports whether s names a time zone. It rejects EST and MST, because people use those names all year, but
// the zones have no daylight saving time. A system's zone files may match a name in any case, or below a directory.
func isTimeZone(s string) bool {
	_, err := time.LoadLocation(s)
	name := strings.ToUpper(path.Base(s))
	return err == nil && s != "" && s != "Local" && name != "EST" && name != "MST"
}

func isSeparator(s string) bool {
	return slices.Contains([]string{"comma", "semicolon", "tab", "spaces"}, s) || len(s) == 1 && s[0] < utf8.RuneSelf && !strings.ContainsAny(s, "\"\n\r\x00")
}

func isHeadingLineNumber(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n <= 1000
}

func isColumnList(s string) bool { return stockfile.ParseColumns(s) != nil }

func isObjectionList(s string) bool {
	isUnknown := func(code string) bool { return code != api.AllowNone && !slices.Contains(api.ObjectionCodes(), code) }
	return !slices.ContainsFunc(strings.Split(s, ","), isUnknown)
}

func isHistoryStep(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n >= 1 && n <= 3600
}

func isSHA256(s string) bool {
	sum, err := hex.DecodeString(s)
	return err == nil && len(sum) == sha256.Size
}

func isShard(s string) bool {
	n, err := strconv.Atoi(s)
	return err == nil && n >= 0 && n < allocator.MaxShards
}

func isSeconds(s string) bool {
	n, err := strconv.ParseInt(s, 10, 64)
	return err == nil && n >= 0 && n <= maxTTLSeconds
}

func isPageSize(s string) bool {
	n, err := strconv.Atoi(s)
	return err == nil && n >= 1 && n <= maxPageSize
}

// boolConstraint is the constraint for boolean query parameters.
var boolConstraint = constraint{
	isSwitch:    true,
	isValid:     func(s string) bool { return slices.Contains([]string{"", "0", "1", "false", "true"}, s) },
	errorDetail: "must be 1 or 0",
}

func isNow(s string) bool { return s == "now" }

// oneOf returns a constraint that accepts only the given words.
func oneOf[T ~string](words ...T) constraint {
	var listed []string
	for _, word := range words {
		listed = append(listed, string(word))
	}
	rule := "must be one of: " + strings.Join(listed, ", ")
	if len(words) == 1 {
		rule = "must be " + listed[0] + ", or omitted"
	}
	return constraint{isValid: func(s string) bool { return slices.Contains(words, T(s)) }, errorDetail: rule}
}
