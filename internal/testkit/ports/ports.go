// Package ports is a test kit: it finds ports for programs that a test starts and must tell their address.
// It never gives one that the kernel may give to a connection meanwhile. It keeps nothing, so a port
// is not reserved.
package ports

import (
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// Ports from here are neither among those that the kernel gives to connections, nor among those that farms pick or
// tests name. So one that is free stays free, unless another test draws it at the same time.
const (
	first = 2000
	count = 4000
)

// Free returns an address of the loopback interface whose port is free, with the n-1 after it.
func Free(t *testing.T, n int) string {
	t.Helper()
	address := func(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
	for range 100 {
		port, free := first+rand.IntN(count-n), 0
		for ; free < n; free++ {
			l, err := net.Listen("tcp", address(port+free))
			if err != nil || l.Close() != nil {
				break
			}
		}
		if free == n {
			return address(port)
		}
	}
	t.Fatalf("no %d free ports in a row", n)
	return ""
}

// Apart returns n free addresses of a loopback host that is drawn for this call. Connections come from 127.0.0.1,
// so none of them takes one of these, also while the program that listens there is started again.
func Apart(t testing.TB, n int) (addresses []string) {
	t.Helper()
	host := net.IPv4(127, byte(100+rand.IntN(155)), byte(rand.IntN(256)), 1).String()
	for range n {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}
