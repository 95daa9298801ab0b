//go:build !race

package simtime

const raceDetectorEnabled = false
