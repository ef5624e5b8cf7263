//go:build linux

package localuser

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

var (
	errNoSocket = errors.New("no program on this machine has the other end of the connection open")
	errNotTCP   = errors.New("the connection is not TCP")
)

// Of returns the id of the user who made the socket at the other end of a connection.
func Of(c net.Conn) (uid uint32, err error) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return 0, errNotTCP
	}
	if uid, err = socketUser(unmappedAddr(tcp.RemoteAddr()), unmappedAddr(tcp.LocalAddr())); err != nil {
		return 0, err
	}
	// After a reset, another user's socket may have taken the same port.
	if err := connected(tcp); err != nil {
		return 0, err
	}
	return uid, nil
}

// OfRequest returns the id of the user who gets the answer to an HTTP request. It is no guard for a request that changes
// something: after a reset, another user's socket may have taken the sender's port.
func OfRequest(r *http.Request) (uid uint32, err error) {
	theirs, err := netip.ParseAddrPort(r.RemoteAddr)
	ours, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if err != nil || !isTCP {
		return 0, errNotTCP
	}
	return socketUser(unmappedAddr(net.TCPAddrFromAddrPort(theirs)), unmappedAddr(ours))
}

// socketUser returns the user of the TCP socket with the local address `at` and the remote address `to`.
func socketUser(at, to netip.AddrPort) (uint32, error) {
	uid, err := askKernel(at, to)
	if err != nil { // a systemd unit may forbid netlink, and a kernel may lack the module tcp_diag
		uid, err = readTables(at, to)
	}
	if err != nil {
		return 0, err
	}
	return uid, checkMapped(uid, os.ReadFile)
}

// unmappedAddr returns a TCP address with an IPv4-mapped IPv6 address converted to IPv4. IPv6 sockets, such as Java's, report
// IPv4 addresses in the mapped form.
func unmappedAddr(a net.Addr) netip.AddrPort {
	p := a.(*net.TCPAddr).AddrPort()
	return netip.AddrPortFrom(p.Addr().Unmap().WithZone(""), p.Port())
}

// connected returns an error if a connection has ended.
func connected(c syscall.Conn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var ended error
	if err := raw.Control(func(fd uintptr) { _, ended = unix.Getpeername(int(fd)) }); err != nil || ended != nil {
		return errNoSocket
	}
	return nil
}

// checkMapped returns an error if uid is the overflow id, which the kernel reports for every user that this user namespace
// does not map.
func checkMapped(uid uint32, read func(string) ([]byte, error)) error {
	overflow := "65534"
	if raw, err := read("/proc/sys/kernel/overflowuid"); err == nil {
		overflow = strings.TrimSpace(string(raw))
	}
	if strconv.FormatUint(uint64(uid), 10) != overflow {
		return nil
	}
	raw, err := read("/proc/self/uid_map")
	if err == nil && slices.Equal(strings.Fields(string(raw)), []string{"0", "0", "4294967295"}) {
		return nil
	}
	return errors.New("the caller's user has no id in this user namespace")
}

// established is the TCP state of an open connection. Sockets in other states are ignored: the kernel reports user 0
// for a closed socket, and answers with a listening socket if none is connected.
const established = 1

// socketID, diagRequest and diagAnswer are inet_diag_sockid, inet_diag_req_v2 and inet_diag_msg of sock_diag(7).
type socketID struct {
	Port, PeerPort [2]byte // big-endian
	IP, PeerIP     [16]byte
	Interface      uint32
	Cookie         uint64
}

type diagRequest struct {
	unix.NlMsghdr
	Family, Protocol, _, _ uint8
	States                 uint32
	ID                     socketID
}

type diagAnswer struct {
	unix.NlMsghdr
	Family, State, _, _ uint8
	ID                  socketID
	_                   [3]uint32
	UID, Inode          uint32
}

// askKernel returns the user of the TCP socket with the local address `at` and the remote address `to`. It queries the
// kernel with sock_diag.
func askKernel(at, to netip.AddrPort) (uint32, error) {
	q := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: 1 << established, ID: socketID{Cookie: ^uint64(0)}}
	q.NlMsghdr = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if at.Addr().Is4() {
		q.Family = unix.AF_INET // finds mapped sockets too
	}
	binary.BigEndian.PutUint16(q.ID.Port[:], at.Port())
	binary.BigEndian.PutUint16(q.ID.PeerPort[:], to.Port())
	copy(q.ID.IP[:], at.Addr().AsSlice())
	copy(q.ID.PeerIP[:], to.Addr().AsSlice())
	raw, err := binary.Append(nil, binary.NativeEndian, q)
	if err != nil {
		return 0, err
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	if err := unix.Sendto(fd, raw, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return 0, err
	}
	raw = make([]byte, 4096)
	n, from, err := unix.Recvfrom(fd, raw, unix.MSG_DONTWAIT) // the kernel answers while it takes the request
	if err != nil {
		return 0, err
	}
	var a diagAnswer
	_, short := binary.Decode(raw[:n], binary.NativeEndian, &a)
	sender, ok := from.(*unix.SockaddrNetlink)
	if !ok || sender.Pid != 0 || short != nil || a.Type != unix.SOCK_DIAG_BY_FAMILY || a.State != established || a.Inode == 0 {
		return 0, errNoSocket
	}
	return a.UID, nil
}

// readTables finds a socket's user in the TCP tables of /proc. It is slower than askKernel, because the tables list all
// sockets.
func readTables(at, to netip.AddrPort) (uint32, error) {
	for _, name := range []string{"tcp", "tcp6"} {
		f, err := os.Open("/proc/self/net/" + name)
		if name == "tcp6" && errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return 0, err
		}
		uid, err := findRow(f, procAddress(at, name == "tcp6"), procAddress(to, name == "tcp6"))
		_ = f.Close() // it was only read
		if !errors.Is(err, errNoSocket) {
			return uid, err
		}
	}
	return 0, errNoSocket
}

// procAddress formats an address as in /proc/net/tcp: 32-bit words in hex in the machine's byte order, followed by the
// port.
func procAddress(a netip.AddrPort, six bool) (text string) {
	ip := a.Addr().AsSlice()
	if six {
		mapped := a.Addr().As16()
		ip = mapped[:]
	}
	for word := range slices.Chunk(ip, 4) {
		text += fmt.Sprintf("%08X", binary.NativeEndian.Uint32(word))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}

// findRow returns the user of an open connection in a table of proc_net(5).
func findRow(table io.Reader, at, to string) (uint32, error) {
	const local, remote, state, user, inode = 1, 2, 3, 7, 9
	rows := bufio.NewScanner(table)
	for rows.Scan() {
		f := strings.Fields(rows.Text())
		if len(f) > inode && f[local] == at && f[remote] == to && f[state] == "01" && f[inode] != "0" {
			uid, err := strconv.ParseUint(f[user], 10, 32)
			return uint32(uid), err
		}
	}
	if err := rows.Err(); err != nil {
		return 0, err
	}
	return 0, errNoSocket
}
