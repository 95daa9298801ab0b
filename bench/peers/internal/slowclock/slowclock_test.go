package slowclock

import (
	"testing"
	"time"

	"stockade/internal/testutil/overlay"
)

func TestPeriodsContinueWithoutAJump(t *testing.T) {
	var s schedule
	s.periods[0].factor = 1
	for _, want := range []period{
		{hostStart: 10 * time.Second, slowStart: 10 * time.Second, factor: 4},
		{hostStart: 18 * time.Second, slowStart: 12 * time.Second, factor: 100},
	} {
		if err := s.add(want.hostStart, want.factor); err != nil {
			t.Fatal(err)
		}
		if got := s.periods[s.last.Load()]; got != want {
			t.Errorf("the last period is %+v, want %+v", got, want)
		}
	}
	if err := s.add(time.Minute, 4); err == nil {
		t.Error("add let the clock speed up, want an error")
	}
}

func TestOnlyTheKnownGoVersionIsAccepted(t *testing.T) {
	for goVersion, want := range map[string]bool{knownGoVersion + ".8": true, "go1.99.0": false, "devel go1.99-abcdef": false} {
		if err := checkGoVersion(goVersion); (err == nil) != want {
			t.Errorf("checkGoVersion(%q) returned %v, want it to accept the version: %v", goVersion, err, want)
		}
	}
}

func TestPlatformPatchFitsThisSourceTree(t *testing.T) {
	const platformDir = "../../../../internal/platform"
	if err := make(overlay.Files).Apply(platformPatch, platformDir); err != nil {
		t.Error(err)
	}
}
