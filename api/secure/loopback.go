package secure

import (
	"net"
	"net/netip"
	"strings"
)

// Loopback reports whether a HOST:PORT is one of this machine that no other machine reaches.
func Loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

// within reports whether both ends of a connection are on this machine: its other end has a loopback
// address, or the same address as this end.
func within(c net.Conn) bool {
	remote, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return false
	}
	own, ok := c.LocalAddr().(*net.TCPAddr)
	return remote.IP.IsLoopback() || ok && remote.IP.Equal(own.IP)
}
