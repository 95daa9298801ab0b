package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"stockade/tests/harness/proctest"
)

// machineDiskSize is the size of a machine's disk. The disk is in memory, because slow fsyncs on a busy host would
// be unintended faults.
const machineDiskSize = "1g"

// machines simulates a separate machine for each process. Each machine has a network namespace whose links can be
// cut, and a disk that can fill up.
type machines struct {
	t             *testing.T
	addressPrefix string // the first three bytes of the machines' addresses
}

// newMachines creates the network. The test must run in its own network and mount namespaces, so that the host is
// unaffected and everything disappears with the test. Otherwise newMachines skips the test.
func newMachines(t *testing.T) *machines {
	t.Helper()
	if lo, err := net.InterfaceByName("lo"); err != nil || lo.Flags&net.FlagUp != 0 {
		t.Skip("needs its own network and mount namespaces: run make chaos as root")
	}
	m := &machines{t: t, addressPrefix: "10.77.0."}
	m.sh(`mount -t tmpfs tmpfs /run
		ip link set lo up
		ip link add br0 type bridge
		ip addr add $0 dev br0
		ip link set br0 up`, m.addressPrefix+"254/24")
	return m
}

// sh runs a shell script, with args as $0, $1 and so on.
func (m *machines) sh(script string, args ...string) {
	m.t.Helper()
	if out, err := exec.Command("sh", append([]string{"-ec", script}, args...)...).CombinedOutput(); err != nil {
		m.t.Errorf("the script %s %v failed: %v\n%s", script, args, err, out)
	}
}

// place creates the machine whose address ends in n, and makes a process run on it.
func (m *machines) place(p *proctest.Process, n string) {
	m.t.Helper()
	m.sh(`ip netns add $0
		ip link add v$0 type veth peer name eth0 netns $0
		ip link set v$0 master br0 up
		ip -n $0 addr add $1/24 dev eth0
		ip -n $0 link set eth0 up
		ip -n $0 link set lo up
		mkdir -p $2
		mount -t tmpfs -o size=$3 tmpfs $2`, "m"+n, m.addressPrefix+n, p.DataDir(), machineDiskSize)
	m.t.Cleanup(func() { m.sh("umount -l $0", p.DataDir()) })
	// The kernel schedules CPU time by session. On a busy host, processes in one session would starve together.
	p.CommandPrefix = []string{"nsenter", "--net=/run/netns/m" + n, "setsid"}
}

// firewall runs iptables commands on the machine of a process. Other machines notice only that packets are missing.
func (m *machines) firewall(p *proctest.Process, rules ...string) {
	m.t.Helper()
	for _, rule := range rules {
		m.sh(strings.Join(p.CommandPrefix[:2], " ") + " iptables -w " + rule)
	}
}

// dropTraffic drops a process's packets from and to the given addresses. Without addresses, it drops all packets.
func (m *machines) dropTraffic(p *proctest.Process, from ...string) {
	m.t.Helper()
	if len(from) == 0 {
		m.firewall(p, "-A INPUT -i eth0 -j DROP", "-A OUTPUT -o eth0 -j DROP")
	}
	for _, addr := range from {
		m.firewall(p, "-A INPUT -s "+addr+" -j DROP", "-A OUTPUT -d "+addr+" -j DROP")
	}
}

func (m *machines) restoreTraffic(p *proctest.Process) {
	m.t.Helper()
	m.firewall(p, "-F")
}

// losePackets drops a percentage of the packets between a process and all others, including the test, until restore
// is called. The receivers drop them, because a sender would notice a drop by its own firewall.
func (m *machines) losePackets(p *proctest.Process, others []*proctest.Process, percent int) (restore func()) {
	m.t.Helper()
	randomDrop := fmt.Sprintf(" -m statistic --mode random --probability %.2f -j DROP", float64(percent)/100)
	dropFromProcess := "-A INPUT -s " + hostOf(p) + randomDrop
	m.firewall(p, "-A INPUT -i eth0"+randomDrop)
	for _, other := range others {
		m.firewall(other, dropFromProcess)
	}
	m.sh("iptables -w " + dropFromProcess)
	return func() {
		m.restoreTraffic(p)
		for _, other := range others {
			m.restoreTraffic(other)
		}
		m.sh("iptables -w -F")
	}
}

// forgetLocalConnections drops the packets of the connections with the given ports in the test's own namespace, until
// restore is called.
func (m *machines) forgetLocalConnections(ports []string) (restore func()) {
	m.t.Helper()
	for _, port := range ports {
		m.sh(`iptables -w -A INPUT -i lo -p tcp --sport $0 -j DROP
			iptables -w -A INPUT -i lo -p tcp --dport $0 -j DROP`, port)
	}
	return func() { m.sh("iptables -w -F") }
}

// limitIncomingRate limits the bandwidth toward a process, until restore is called. The rate has the syntax of tc.
func (m *machines) limitIncomingRate(p *proctest.Process, rate string) (restore func()) {
	m.t.Helper()
	device := "vm" + strings.TrimPrefix(hostOf(p), m.addressPrefix)
	m.sh("tc qdisc add dev $0 root tbf rate $1 burst 32k latency 100ms", device, rate)
	return func() { m.sh("tc qdisc del dev $0 root", device) }
}

// hostOf returns the IP address of a process's machine.
func hostOf(p *proctest.Process) string {
	h, _, _ := net.SplitHostPort(p.HTTP)
	return h
}

// copyDisk copies the disk of a stopped process, and returns the directory of the copy.
func (m *machines) copyDisk(p *proctest.Process) (dir string) {
	m.t.Helper()
	dir = m.t.TempDir()
	m.sh("cp -a $0/. $1", p.DataDir(), dir)
	return dir
}

// replaceDisk replaces the contents of a process's disk with those of dir. If dir is empty, it wipes the disk.
func (m *machines) replaceDisk(p *proctest.Process, dir string) {
	m.t.Helper()
	m.sh("find $0 -mindepth 1 -delete", p.DataDir())
	if dir != "" {
		m.sh("cp -a $1/. $0", p.DataDir(), dir)
	}
}

// fillDisk fills a process's disk until only freeKB kilobytes are free.
func (m *machines) fillDisk(p *proctest.Process, freeKB string) {
	m.t.Helper()
	m.sh(`left=$(df -k --output=avail $0 | tail -1); n=$((left - $1))
		[ $n -le 0 ] || head -c ${n}K /dev/zero >>$0/ballast || true`, p.DataDir(), freeKB)
}

func (m *machines) freeDisk(p *proctest.Process) {
	m.t.Helper()
	if err := os.Remove(filepath.Join(p.DataDir(), "ballast")); err != nil {
		m.t.Error(err)
	}
}

// delayFsyncs makes each fsync of a running process take longer, until restore is called.
func (m *machines) delayFsyncs(p *proctest.Process, delay time.Duration) (restore func()) {
	m.t.Helper()
	inject := fmt.Sprintf("inject=fsync,fdatasync,sync_file_range:delay_enter=%d", delay.Microseconds())
	tracer := exec.Command("strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=fsync,fdatasync,sync_file_range", "-e", inject,
		"-p", strconv.Itoa(p.Cmd.Process.Pid))
	if err := tracer.Start(); err != nil {
		m.t.Fatal(err)
	}
	return func() {
		_ = tracer.Process.Signal(os.Interrupt) // It detaches, and the process keeps running.
		_ = tracer.Wait()                       // The signal is its exit status.
	}
}
