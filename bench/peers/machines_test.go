package peers

import (
	"strconv"
	"time"
)

// limitedCluster is a cluster whose processes can run in control groups of their own, which simulate machines.
type limitedCluster struct {
	*cluster
	groups []cgroup // In the order of the processes.
}

// createGroups moves each process into a control group of its own.
func (c *limitedCluster) createGroups(processes []*process) {
	for _, p := range processes {
		g, err := newCgroup(strconv.Itoa(p.cmd.Process.Pid))
		c.must(err)
		c.groups = append(c.groups, g)
		c.must(g.add(p.cmd.Process.Pid))
	}
}

func (c *limitedCluster) setQuota(quota, period time.Duration) {
	for _, g := range c.groups {
		c.must(g.setQuota(quota, period))
	}
}

// close stops the cluster, and removes its control groups.
func (c *limitedCluster) close() {
	c.kill()
	for _, g := range c.groups {
		if err := g.remove(); err != nil {
			c.Error(err)
		}
	}
}
