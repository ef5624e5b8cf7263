package newfarm

import (
	"net"
	"strconv"

	"gavel/api/refusal"
	"gavel/internal/node/daemon"
)

// checkMetrics validates the address at which the farm's nodes serve their metrics.
func (s *Settings) checkMetrics() error {
	if s.MetricsListen == "" {
		return nil
	}
	if err := (daemon.Watch{Listen: s.MetricsListen, Remote: s.MetricsRemote}).Validate(); err != nil {
		return refusal.Because(err)
	}
	nodes := s.Coordinators + s.Workers
	if _, text, _ := net.SplitHostPort(s.MetricsListen); !validPorts(text, nodes) {
		return refusal.Malformed("--metrics-listen %q: the port is out of range, because the %d nodes need consecutive ports that start with it. Give a port from 1 to %d", s.MetricsListen, nodes, 65536-nodes)
	}
	return nil
}

func validPorts(first string, n int) bool {
	port, err := strconv.Atoi(first)
	return err == nil && port > 0 && port+n <= 65536
}

// metricsOf returns the metrics address of a node, or "" if metrics are off. Nodes are numbered from 0, first the
// coordinators and then the workers.
func (s *Settings) metricsOf(node int) string {
	if s.MetricsListen == "" {
		return ""
	}
	host, text, _ := net.SplitHostPort(s.MetricsListen)
	first, _ := strconv.Atoi(text) // Validate has checked it
	return Address(host, first+node)
}
