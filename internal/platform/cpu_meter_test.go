package platform

import (
	"testing"
	"time"
)

// fakeProcess is a process whose clock and CPU usage a test controls.
type fakeProcess struct {
	meter            *cpuMeter
	now, ran, waited time.Duration
	schedulingDelay  time.Duration
}

func newFakeProcess(allowedCores float64) *fakeProcess {
	p := &fakeProcess{}
	p.meter = newCPUMeter(cpuSource{
		now:             func() time.Duration { return p.now },
		usedTime:        func() time.Duration { return p.ran },
		allowedCores:    func() float64 { return allowedCores },
		threadTimes:     func() (ran, waited time.Duration) { return p.ran, p.waited },
		schedulingDelay: func() time.Duration { return p.schedulingDelay },
	})
	return p
}

// run lets time pass, during which the given numbers of threads run and wait for a core. It then reads the meter.
func (p *fakeProcess) run(duration time.Duration, running, waiting float64) CPULoad {
	p.now += duration
	p.ran += time.Duration(running * float64(duration))
	p.waited += time.Duration(waiting * float64(duration))
	return p.meter.measure()
}

// TestSpareCPUDoesNotOscillate simulates a leader whose usage depends on whether clients prefer it.
func TestSpareCPUDoesNotOscillate(t *testing.T) {
	const cores = 0.5
	p := newFakeProcess(cores)
	for _, phase := range []struct {
		name                        string
		duration                    time.Duration
		sharePreferred, shareSpread float64
		wantSpare                   bool
	}{
		{"ordinary load", time.Minute, 0.5, 0.3, true},
		{"start of a sale", cpuSamplePeriod, 1, 1, false},
		{"sale", time.Hour, 0.7, 0.25, false},
		{"lull", quietPeriod - cpuSamplePeriod, 0.1, 0.1, false},
		{"after the sale", time.Hour, 0.5, 0.19, true},
	} {
		for step := range int(phase.duration / cpuSamplePeriod) {
			share := phase.shareSpread
			if p.meter.measure().HasSpare {
				share = phase.sharePreferred
			}
			if got := p.run(cpuSamplePeriod, share*cores, 0).HasSpare; got != phase.wantSpare {
				t.Fatalf("%s, sample %d: HasSpare is %v, want %v", phase.name, step, got, phase.wantSpare)
			}
		}
	}
}

func TestSaturationCountsAllCores(t *testing.T) {
	const cores = 8
	p := newFakeProcess(cores)
	for _, phase := range []struct {
		duration  time.Duration
		usedCores float64
		want      bool
	}{{time.Second, cores / 2, false}, {time.Second, cores, true}, {time.Second, 0, true}, {saturationMemory, 0, false}} {
		if got := p.run(phase.duration, phase.usedCores, 0).IsSaturated; got != phase.want {
			t.Errorf("%+v: IsSaturated is %v", phase, got)
		}
	}
}

func TestCPULoadCountsOtherProcesses(t *testing.T) {
	for name, test := range map[string]struct {
		running, waiting float64
		want             CPULoad
	}{
		"the process needs one of two cores":   {1, 0, CPULoad{Cores: 2, HasSpare: true, SchedulingDelay: backlogDelay}},
		"the process obtains one of two cores": {1, 1, CPULoad{Cores: 1, IsSaturated: true, SchedulingDelay: backlogDelay}},
		"the process obtains most of both":     {1.25, 0.75, CPULoad{Cores: 2}},
		"an idle process wakes up late":        {0.01, 0.1, CPULoad{Cores: 2, HasSpare: true}},
		"a busy machine, but no backlog":       {0.25, 1, CPULoad{Cores: 0.25, HasSpare: true, SchedulingDelay: time.Millisecond}},
	} {
		p := newFakeProcess(2)
		p.schedulingDelay = test.want.SchedulingDelay
		if got := p.run(time.Second, test.running, test.waiting); got != test.want {
			t.Errorf("%s: the load is %+v, want %+v", name, got, test.want)
		}
	}
}

// TestCoresAreKnownBeforeTheFirstSample protects the first TLS handshakes of a process, which cannot start without cores.
func TestCoresAreKnownBeforeTheFirstSample(t *testing.T) {
	if got := newFakeProcess(2).meter.measure().Cores; got != 2 {
		t.Errorf("Cores is %v, want 2", got)
	}
}
