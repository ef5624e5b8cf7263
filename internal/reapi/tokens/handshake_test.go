package tokens

import (
	"crypto/tls"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"gavel/api/farmtls"
	"gavel/internal/node/localuser"
)

// ownConn comes from the machine's own address. The server refuses plain text from any other address before a call begins.
type ownConn struct{ net.Conn }

func (ownConn) LocalAddr() net.Addr    { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }
func (c ownConn) RemoteAddr() net.Addr { return c.LocalAddr() }

// A coordinator wraps its credentials to learn which user calls. The wrapper must not hide the encryption,
// or no token works from another machine. The call names another machine, so the token's own check decides.
func TestATokenFromAnotherMachineNeedsTLS(t *testing.T) {
	web := httptest.NewTLSServer(nil) // only for its certificate
	web.Close()
	server := localuser.Credentials(farmtls.Serving(farmtls.NewDoor(farmtls.GRPC, &web.TLS.Certificates[0], nil)), localuser.Of)
	call := func(greet func(net.Conn)) (Token, error) {
		near, far := net.Pipe()
		defer far.Close()
		go func() {
			defer near.Close()
			greet(near)
		}()
		_, info, err := server.ServerHandshake(ownConn{far})
		if err != nil {
			t.Fatal(err)
		}
		from := &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 2)}, LocalAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}, AuthInfo: info}
		token, _, err := FromCall(metadata.NewIncomingContext(peer.NewContext(t.Context(), from), metadata.Pairs("authorization", "Bearer "+sample(1).String())))
		return token, err
	}

	token, err := call(func(c net.Conn) {
		_, _ = tls.Client(c, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}).Read(make([]byte, 1)) // the server reports a failure
	})
	if err != nil || token != sample(1) {
		t.Errorf("over TLS: %v", err)
	}
	_, err = call(func(c net.Conn) { _, _ = c.Write([]byte("PRI * HTTP/2.0")) })
	if status.Code(err) != codes.Unauthenticated || !strings.Contains(err.Error(), "plain text") {
		t.Errorf("in plain text: %v", err)
	}
}
