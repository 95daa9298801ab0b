package e2e

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// machineDiskSize is the size of a machine's disk, which is in memory: syncs of a busy machine would be faults of their own.
const machineDiskSize = "1g"

// machines are computers of their own for processes: each has an address in one network, whose links can be cut, and
// a disk that can be full.
type machines struct {
	t             *testing.T
	addressPrefix string // the beginning of their addresses
}

// newMachines makes the network. It needs one of its own around it, so that nothing else on this machine changes and
// all is gone with the test.
func newMachines(t *testing.T) *machines {
	t.Helper()
	if lo, err := net.InterfaceByName("lo"); err != nil || lo.Flags&net.FlagUp != 0 {
		t.Skip("makes networks and disks, in a namespace of its own: make chaos, as root")
	}
	m := &machines{t: t, addressPrefix: "10.77.0."}
	m.sh(`mount -t tmpfs tmpfs /run
		ip link set lo up
		ip link add br0 type bridge
		ip addr add $0 dev br0
		ip link set br0 up`, m.addressPrefix+"254/24")
	return m
}

// sh runs commands of a shell, with $0, $1 and so on.
func (m *machines) sh(script string, args ...string) {
	m.t.Helper()
	if out, err := exec.Command("sh", append([]string{"-ec", script}, args...)...).CombinedOutput(); err != nil {
		m.t.Errorf("%s %v: %v\n%s", script, args, err, out)
	}
}

// place gives a process the machine with the address that it listens at.
func (m *machines) place(p *process, n string) {
	m.t.Helper()
	m.sh(`ip netns add $0
		ip link add v$0 type veth peer name eth0 netns $0
		ip link set v$0 master br0 up
		ip -n $0 addr add $1/24 dev eth0
		ip -n $0 link set eth0 up
		ip -n $0 link set lo up
		mkdir -p $2
		mount -t tmpfs -o size=$3 tmpfs $2`, "m"+n, m.addressPrefix+n, p.dataDir(), machineDiskSize)
	m.t.Cleanup(func() { m.sh("umount -l $0", p.dataDir()) })
	// The kernel shares out processors by session: on a busy machine those in one would starve together.
	p.commandPrefix = []string{"nsenter", "--net=/run/netns/m" + n, "setsid"}
}

// firewall changes what a process's machine drops: nobody else notices but by silence.
func (m *machines) firewall(p *process, rules ...string) {
	m.t.Helper()
	for _, rule := range rules {
		m.sh(strings.Join(p.commandPrefix[:2], " ") + " iptables -w " + rule)
	}
}

// dropTraffic drops what comes from and goes to these addresses, or all if there are none.
func (m *machines) dropTraffic(p *process, from ...string) {
	m.t.Helper()
	if len(from) == 0 {
		m.firewall(p, "-A INPUT -i eth0 -j DROP", "-A OUTPUT -o eth0 -j DROP")
	}
	for _, addr := range from {
		m.firewall(p, "-A INPUT -s "+addr+" -j DROP", "-A OUTPUT -d "+addr+" -j DROP")
	}
}

func (m *machines) restoreTraffic(p *process) {
	m.t.Helper()
	m.firewall(p, "-F")
}

// hostOf is the address of a process's machine.
func hostOf(p *process) string {
	h, _, _ := net.SplitHostPort(p.HTTP)
	return h
}

// copyDisk copies what a process that has ended has on its disk.
func (m *machines) copyDisk(p *process) (dir string) {
	m.t.Helper()
	dir = m.t.TempDir()
	m.sh("cp -a $0/. $1", p.dataDir(), dir)
	return dir
}

// replaceDisk replaces a disk by a copy, or by an empty one.
func (m *machines) replaceDisk(p *process, dir string) {
	m.t.Helper()
	m.sh("find $0 -mindepth 1 -delete", p.dataDir())
	if dir != "" {
		m.sh("cp -a $1/. $0", p.dataDir(), dir)
	}
}

// fillDisk leaves a disk with so many free kilobytes.
func (m *machines) fillDisk(p *process, freeKB string) {
	m.t.Helper()
	m.sh(`left=$(df -k --output=avail $0 | tail -1); n=$((left - $1))
		[ $n -le 0 ] || head -c ${n}K /dev/zero >>$0/ballast || true`, p.dataDir(), freeKB)
}

func (m *machines) freeDisk(p *process) {
	m.t.Helper()
	if err := os.Remove(filepath.Join(p.dataDir(), "ballast")); err != nil {
		m.t.Error(err)
	}
}
