// Package bench measures the throughput and latency of a cluster under load, and verifies afterward that the
// cluster's stock matches the responses.
//
// Latency is measured from the time when a request was due, not from the time when it was sent. A stall of one
// second therefore counts against every request that was due in that second. This avoids the error that Gil Tene
// calls coordinated omission. In an open loop, requests are due at fixed times, whatever happens to earlier
// requests. In a closed loop, a connection's next request is due when its previous response arrives.
//
// Read the files in this order: config.go (the settings of a run), workload.go (which requests are sent),
// arrivals.go (when they are sent), driver.go (the load generator), recorder.go and result.go (the results), and
// proof.go (the stock verification). Package report formats results and checks them against objectives.
//
// The crowd workload has its own load generator, which starts in crowd_run.go. Its verdict is in crowd_verdict.go.
package bench
