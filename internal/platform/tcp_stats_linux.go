package platform

import "golang.org/x/sys/unix"

func readSocketStats(fd uintptr) (TCPStats, bool) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	// Kernels before 4.19 report neither Bytes_sent nor Dsack_dups, so every retransmission would look like a loss.
	if err != nil || info.Bytes_sent == 0 {
		return TCPStats{}, false
	}
	return TCPStats{
		Sent:                info.Data_segs_out,
		Retransmitted:       info.Total_retrans,
		Duplicates:          info.Dsack_dups,
		WindowLimitedMicros: info.Rwnd_limited,
		Timeouts:            int(info.Retransmits),
	}, true
}
