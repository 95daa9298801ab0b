package api

// Role determines what an API token is allowed to do.
type Role string

// These constants are the roles. Each role includes the permissions of the roles before it.
const (
	// RoleMonitor allows reading metrics, the cluster status and the stock levels of a wallboard, but no buyer and no order.
	RoleMonitor Role = "monitor"
	// RoleRead also allows reading SKUs, reservations, buyers, events, reports and the audit log.
	RoleRead Role = "read"
	// RoleSell also allows creating and managing reservations.
	RoleSell Role = "sell"
	// RoleStock also allows inventory counts, moves between SKUs, and shipments by time.
	RoleStock Role = "stock"
	// RoleStaff also allows every change to SKUs, reservations and buyers, and stopping and resuming all sales. It
	// does not allow managing nodes, cluster settings, tokens or backups.
	RoleStaff Role = "staff"
	// RoleAdmin allows every operation.
	RoleAdmin Role = "admin"
)

// Token describes an API token. It does not contain the token's secret.
type Token struct {
	// Name is the name of the token.
	Name string `json:"name"`
	// Role determines what the token is allowed to do.
	Role Role `json:"role"`
	// SKUPrefix is the prefix of the SKUs that the token can access. It is empty if the token is not restricted.
	SKUPrefix string `json:"sku_prefix,omitempty"`
	// RequestsPerSecond is the token's rate limit on each node and router. It is zero if the token has no limit.
	RequestsPerSecond int64 `json:"requests_per_second,omitzero"`
	// ExpiresAt is the time when the token expires. It is zero if the token never expires.
	ExpiresAt Time `json:"expires_at,omitzero"`
	// LastUsedAt is the time when the token was last used, with a delay of up to one minute. It is set only in
	// the list of tokens, and only if a use of the current secret was recorded.
	LastUsedAt Time `json:"last_used_at,omitzero"`
	// LastUsedFrom is the IP address from which the token was last used. It can be the address of a proxy.
	LastUsedFrom string `json:"last_used_from,omitempty"`
}

// Tokens lists the API tokens of a cluster, sorted by name.
type Tokens struct {
	// Tokens lists the tokens, sorted by name.
	Tokens []Token `json:"tokens"`
}

// PutTokenRequest creates or replaces an API token. A field that is not set takes its default value, except
// that an existing token keeps its secret if SHA256 is empty.
type PutTokenRequest struct {
	// Role determines what the token is allowed to do.
	Role Role `json:"role"`
	// SKUPrefix restricts the token to SKUs whose names start with this prefix. A restricted token cannot use
	// cluster-wide operations.
	SKUPrefix string `json:"sku_prefix,omitempty"`
	// RequestsPerSecond is the maximum number of requests per second on each node and router. 0 means no limit.
	// Each item of a batch and each row of an import counts as one request. Actions on existing reservations have a
	// second quota of the same size.
	RequestsPerSecond int64 `json:"requests_per_second,omitzero"`
	// SHA256 is the SHA-256 hash of the whole token, in hexadecimal. It is required for a new token. For an
	// existing token, a new hash replaces the old secret.
	SHA256 string `json:"sha256,omitempty"`
	// ExpiresAt is the time when the token expires. By default, the token never expires.
	ExpiresAt Time `json:"expires_at,omitzero"`
}
