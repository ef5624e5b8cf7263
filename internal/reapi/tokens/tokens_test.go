package tokens

import (
	"context"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"gavel/raftfsm/build"
)

func sample(n byte) Token { return Token{order: build.ID{n}, secret: [48]byte{1, 47: n}} }

func FuzzParse(f *testing.F) {
	good := sample(1).String()
	for _, s := range []string{good, " " + good + "\n", good[:40], good[:50] + "\n" + good[51:], strings.ToUpper(good), Prefix, ""} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		token, err := Parse(s)
		if err != nil {
			if Hide(err.Error()) != err.Error() {
				t.Errorf("the error repeats the token: %v", err)
			}
			return
		}
		if token.String() != strings.TrimSpace(s) || strings.TrimSpace(Hide(s)) != Prefix+"…" {
			t.Errorf("%q is read as %q and hidden as %q", s, token, Hide(s))
		}
	})
}

func TestFromCall(t *testing.T) {
	good := "Bearer " + sample(1).String()
	at := func(ip string) net.Addr { return &net.TCPAddr{IP: net.ParseIP(ip)} }
	here, away := &peer.Peer{Addr: at("127.0.0.1")}, &peer.Peer{Addr: at("192.0.2.2"), LocalAddr: at("192.0.2.1")}
	encrypted := *away
	encrypted.AuthInfo = credentials.TLSInfo{CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}
	for _, c := range []struct {
		name    string
		from    *peer.Peer
		headers []string
		present bool
		refusal string
	}{
		{"none", away, nil, false, ""},
		{"another system's", away, []string{"Bearer abc", "Basic abc", ""}, false, ""},
		{"loopback", here, []string{"Basic abc", good, "bearer  " + sample(1).String()}, true, ""},
		{"own address", &peer.Peer{Addr: at("192.0.2.1"), LocalAddr: at("192.0.2.1")}, []string{good}, true, ""},
		{"TLS", &encrypted, []string{good}, true, ""},
		{"plain text", away, []string{good}, true, "plain text"},
		{"cut off", here, []string{good[:60]}, true, "copy the whole token"},
		{"no scheme", here, []string{sample(1).String()}, true, "Bearer is missing"},
		{"two", here, []string{good, "Bearer " + sample(2).String()}, true, "two different"},
	} {
		ctx := metadata.NewIncomingContext(peer.NewContext(context.Background(), c.from), metadata.MD{"authorization": c.headers})
		got, present, err := FromCall(ctx)
		refused := status.Code(err) == codes.Unauthenticated && strings.Contains(err.Error(), c.refusal)
		if present != c.present || refused != (c.refusal != "") || (got == sample(1)) != (c.present && c.refusal == "") {
			t.Errorf("%s: present %v, %v", c.name, present, err)
		}
	}
}
