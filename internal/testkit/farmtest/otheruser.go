package farmtest

import (
	"context"
	"errors"
	"net"
	"syscall"
)

// DialAs returns a dialer whose TCP connections belong to another user, as if that user had made them. It needs root.
func DialAs(uid int) func(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		var chown error
		err := c.Control(func(fd uintptr) { chown = syscall.Fchown(int(fd), uid, -1) })
		return errors.Join(err, chown)
	}}
	return func(ctx context.Context, address string) (net.Conn, error) { return d.DialContext(ctx, "tcp", address) }
}
