//go:build race

package simtime

const raceDetectorEnabled = true
