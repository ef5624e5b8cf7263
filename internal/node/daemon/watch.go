package daemon

import (
	"net"

	"gavel/internal/base/userinput"
)

// Watch configures the address at which a node serves its metrics and health checks.
type Watch struct {
	Listen string // HOST:PORT; empty serves nothing
	Remote bool   // other machines may reach Listen
}

// Validate rejects an address that other machines can reach, unless Remote is set. Its errors name the configuration
// keys, which are the same for coordinators and workers.
func (w Watch) Validate() error {
	if w.Listen == "" {
		return nil
	}
	host, _, err := net.SplitHostPort(w.Listen)
	if err != nil {
		return userinput.At("metrics_listen", "is %q, want HOST:PORT, such as 127.0.0.1:9300", w.Listen)
	}
	if ip := net.ParseIP(host); !w.Remote && host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return userinput.At("metrics_listen", `is %q, which other machines may reach. Everybody there could read this node's metrics. Write 127.0.0.1 as host, or allow it with "metrics_remote": true (--metrics-remote)`, w.Listen)
	}
	return nil
}
