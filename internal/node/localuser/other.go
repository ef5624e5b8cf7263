//go:build !linux

package localuser

import (
	"errors"
	"net"
	"net/http"
)

var errUnknown = errors.New("this system cannot identify the user of a connection")

// Of always fails, because only Linux tells whose socket is at the other end of a TCP connection.
func Of(net.Conn) (uid uint32, err error) { return 0, errUnknown }

// OfRequest always fails, as Of does.
func OfRequest(*http.Request) (uid uint32, err error) { return 0, errUnknown }
