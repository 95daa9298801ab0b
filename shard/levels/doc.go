// Package levels caches the stock level of SKUs in every shard, together with the time as of which each level is
// complete.
//
// A Table tracks the SKUs that its process uses often. It polls every node for changes in the shards that the node
// leads. On a node, the Table also serves the polls of other processes. Leaders use the levels to reject requests
// and to choose shards to pull from. Routers use them to reject requests and to choose a home shard. Only the log
// decides a sale.
//
// DESIGN.md explains how each reply proves up to which time it is complete.
package levels
