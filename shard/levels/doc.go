// Package levels tells how much each shard has of a SKU, and as of when, without asking the
// shards each time.
//
// A Table keeps the levels of the SKUs that its process is interested in: it polls every node for
// what has changed in the shards that the node leads. That of a node also answers
// the polls of others. Leaders refuse and pull units by levels; routers refuse and choose a
// home shard. Only the log decides a sale.
//
// DESIGN.md says why levels can be trusted: each answer proves up to which moment it is complete.
package levels
