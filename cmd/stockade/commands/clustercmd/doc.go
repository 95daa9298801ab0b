// Package clustercmd implements "stockade cluster", which shows and changes nodes, shards and cluster-wide settings.
package clustercmd
