// Package shard implements a node and its replicas of the cluster's shards.
//
// Open starts a Node (node.go), and Close stops it (shutdown.go). Open sets up these parts in order:
//   - the data directory and the cluster configuration (package clusterconfig)
//   - the peer port (package peerport), which carries HTTP requests (package peerhttp) and streams (package
//     peernet)
//   - the clients for the other nodes (peers.go, peer_monitor.go)
//   - the write-ahead log that all replicas share (package wal), and the monitor of its disk (disk_monitor.go)
//   - the replicas (replica_set.go)
//
// The running node adapts to changes of the cluster configuration (cluster_manager.go) and takes part in backups
// (package backup).
//
// A replica (replica.go) combines a member of a Raft group (package raftgroup), a state machine (package raftfsm)
// and the duties of a leader (leadership.go, logtime.go, placer.go). The leader's handling of stock is in package leader.
//
// rpc_server.go serves the requests of routers and other nodes, which package shardrpc defines.
//
// This package contains no inventory rules. They are in package ledger, which package raftfsm replicates. DESIGN.md
// explains the decisions that span several files.
package shard
