//go:build !linux

package localuser

import (
	"errors"
	"net"
)

// Of always fails, because only Linux tells whose socket is at the other end of a TCP connection.
func Of(net.Conn) (uid uint32, err error) {
	return 0, errors.New("this system cannot identify the user of a connection")
}
