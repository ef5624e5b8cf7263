// Package localuser identifies the local user at the other end of a TCP connection. It asks the kernel, and never
// trusts the caller. If the answer is not certain, it returns an error.
package localuser

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// Credentials wraps a gRPC server's credentials so that Caller works for its calls. find looks up a connection's user,
// and is Of except in simulations. find is called at most once per connection, when a call first needs it.
func Credentials(inner credentials.TransportCredentials, find func(net.Conn) (uint32, error)) credentials.TransportCredentials {
	return finding{inner, find}
}

type finding struct {
	credentials.TransportCredentials
	find func(net.Conn) (uint32, error)
}

// authInfo adds the caller's user to what the inner credentials know of a connection.
type authInfo struct {
	credentials.AuthInfo
	user func() (uint32, error)
}

// GetCommonAuthInfo returns the connection's security level. The interface credentials.AuthInfo lacks this method,
// so embedding alone would make every connection look like plain text.
func (a authInfo) GetCommonAuthInfo() credentials.CommonAuthInfo {
	if inner, ok := a.AuthInfo.(interface {
		GetCommonAuthInfo() credentials.CommonAuthInfo
	}); ok {
		return inner.GetCommonAuthInfo()
	}
	return credentials.CommonAuthInfo{}
}

// ServerHandshake implements credentials.TransportCredentials.
func (f finding) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := f.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	return conn, authInfo{info, sync.OnceValues(func() (uint32, error) { return f.find(raw) })}, nil
}

// Clone implements credentials.TransportCredentials.
func (f finding) Clone() credentials.TransportCredentials {
	return finding{f.TransportCredentials.Clone(), f.find}
}

// Caller returns the id of the user who makes a call.
func Caller(ctx context.Context) (uid uint32, err error) {
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(authInfo); ok {
			return info.user()
		}
	}
	return 0, errors.New("the call has no network connection")
}

// Owner reports whether a user is root or the user of this process. Both can read this process's keys.
func Owner(uid uint32) bool { return uid == 0 || int(uid) == os.Geteuid() }
