package farmtls

import (
	"net"
	"net/netip"
	"strings"
)

// Loopback reports whether a HOST:PORT has a loopback host, which no other machine can reach.
func Loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

// isSameMachine reports whether both ends of a connection are on this machine: the remote address is a loopback address, or
// equals the local address.
func isSameMachine(c net.Conn) bool {
	remote, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return false
	}
	own, ok := c.LocalAddr().(*net.TCPAddr)
	return remote.IP.IsLoopback() || ok && remote.IP.Equal(own.IP)
}
