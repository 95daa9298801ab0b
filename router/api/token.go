package api

// Role says what a token is good for. Each may do what the one before may.
type Role string

// The roles.
const (
	RoleRead  Role = "read"
	RoleSell  Role = "sell"
	RoleStock Role = "stock"
	RoleAdmin Role = "admin"
)

// Token is a bearer token, without its secret.
type Token struct {
	Name              string `json:"name"`
	Role              Role   `json:"role"`
	SKUPrefix         string `json:"sku_prefix,omitempty"`         // it is good for SKUs that begin with this, and nothing else
	RequestsPerSecond int64  `json:"requests_per_second,omitzero"` // to each node and router; 0: no limit
	ExpiresAt         Time   `json:"expires_at,omitzero"`
	LastUsedAt        Time   `json:"last_used_at,omitzero"` // only in a list, and up to a minute late
	LastUsedFrom      string `json:"last_used_from,omitempty"`
}

// Tokens lists the tokens of a cluster by name.
type Tokens struct {
	Tokens []Token `json:"tokens"`
}

// PutTokenRequest makes a token or changes one. A field that is absent takes its default, but for the
// secret, which stays.
type PutTokenRequest struct {
	Role              Role   `json:"role"`
	SKUPrefix         string `json:"sku_prefix,omitempty"`
	RequestsPerSecond int64  `json:"requests_per_second,omitzero"`
	SHA256            string `json:"sha256,omitempty"` // of the whole token, in hex; a new one needs it
	ExpiresAt         Time   `json:"expires_at,omitzero"`
}
