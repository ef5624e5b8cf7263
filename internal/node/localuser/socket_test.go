//go:build linux

package localuser

import (
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// somebody is the user of the tests' sockets. It is never 0, which the kernel also reports for a closed socket.
func somebody() uint32 {
	if uid := os.Geteuid(); uid != 0 {
		return uint32(uid)
	}
	return 4711
}

// connect returns both ends of a connection. The client's socket is somebody's, and of IPv6 if six is set.
func connect(t *testing.T, listen, ip string, six bool) (client *os.File, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", listen)
	check(t, err)
	defer l.Close()
	to, port := netip.MustParseAddr(ip), l.Addr().(*net.TCPAddr).Port
	family, address := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: to.As16(), Port: port})
	if !six {
		family, address = unix.AF_INET, &unix.SockaddrInet4{Addr: to.As4(), Port: port}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	check(t, err)
	client = os.NewFile(uintptr(fd), "client")
	t.Cleanup(func() { client.Close() })
	check(t, unix.Fchown(fd, int(somebody()), -1))
	if err := unix.Connect(fd, address); err != unix.EINTR { // the connection goes on after a signal
		check(t, err)
	}
	server, err = l.Accept()
	check(t, err)
	t.Cleanup(func() { server.Close() })
	return client, server
}

// ways are all that find the user of a connection.
var ways = map[string]func(net.Conn) (uint32, error){
	"Of": Of,
	"sock_diag": func(c net.Conn) (uint32, error) {
		return askKernel(unmappedAddr(c.RemoteAddr()), unmappedAddr(c.LocalAddr()))
	},
	"/proc": func(c net.Conn) (uint32, error) {
		return readTables(unmappedAddr(c.RemoteAddr()), unmappedAddr(c.LocalAddr()))
	},
}

// onlyWhileOpen checks that a connection has its user until the client closes it.
func onlyWhileOpen(t *testing.T, listen, ip string, six bool) {
	t.Helper()
	client, server := connect(t, listen, ip, six)
	for way, find := range ways {
		if uid, err := find(server); err != nil || uid != somebody() {
			t.Errorf("%s finds user %d, want %d: %v", way, uid, somebody(), err)
		}
	}
	check(t, client.Close())
	_, err := io.ReadAll(server)
	check(t, err)
	for way, find := range ways {
		if uid, err := find(server); err == nil {
			t.Errorf("%s finds user %d for a closed socket", way, uid)
		}
	}
}

func TestOnlyAnOpenConnectionHasAUser(t *testing.T) {
	onlyWhileOpen(t, "127.0.0.1:0", "127.0.0.1", false)
}

// After a reset the port is free, and what another user does with it says nothing about the connection.
func TestAResetConnectionHasNoUser(t *testing.T) {
	client, server := connect(t, "127.0.0.1:0", "127.0.0.1", false)
	check(t, connected(server.(syscall.Conn)))
	check(t, unix.SetsockoptLinger(int(client.Fd()), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}))
	check(t, client.Close())
	if _, err := io.ReadAll(server); err == nil {
		t.Fatal("the connection was not reset")
	}
	if connected(server.(syscall.Conn)) == nil {
		t.Error("a reset connection counts as open")
	}
	if l, err := net.Listen("tcp", server.RemoteAddr().String()); err == nil { // unless another program was faster
		defer l.Close()
	}
	for way, find := range ways {
		if uid, err := find(server); err == nil {
			t.Errorf("%s finds user %d", way, uid)
		}
	}
}

func TestWithoutASocketThereIsNoUser(t *testing.T) {
	pipe, _ := net.Pipe()
	if uid, err := Of(pipe); err == nil {
		t.Errorf("a pipe has user %d", uid)
	}
	if uid, err := Caller(t.Context()); err == nil {
		t.Errorf("a call without a connection has user %d", uid)
	}
}

func TestUsersOutsideTheNamespaceHaveNoID(t *testing.T) {
	for _, c := range []struct {
		uid     uint32
		mapping string
		known   bool
	}{{65534, "  0  0 4294967295\n", true}, {65534, "0 100000 65536\n", false}, {1000, "0 100000 65536\n", true}} {
		err := checkMapped(c.uid, func(path string) ([]byte, error) {
			if path == "/proc/self/uid_map" {
				return []byte(c.mapping), nil
			}
			return []byte("65534\n"), nil
		})
		if (err == nil) != c.known {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
