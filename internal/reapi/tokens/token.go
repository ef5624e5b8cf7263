// Package tokens implements the bearer tokens with which Bazel uses a farm without a proxy: their text, their creation
// and revocation, and a coordinator's check of them. A token names a standing order, which is an account's permission
// for the coordinators to submit builds on its behalf, within limits. The farm's state has only a hash of the token's
// secret. A token is not a signing key, and only the Remote Execution API accepts it.
package tokens

import (
	"context"
	"crypto/subtle"
	"encoding/base32"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Prefix begins every token, so that secret scanners find it.
const Prefix = "gaveltoken1_"

const (
	logKeyBytes = 32
	// randomBytes is the number of random bytes that follow the log key in a token's secret. Several accounts may share the
	// owner's log key, so that key alone must allow reading logs, but not spending.
	randomBytes = 16
	rawBytes    = len(build.ID{}) + logKeyBytes + randomBytes
)

// text is the base32 encoding of tokens. Its alphabet needs no quotes in a shell, a .bazelrc or a header.
var text = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

var anyToken = lazyregexp.New(`(?i)` + Prefix + `[a-z0-9]+`)

// Hide replaces tokens, and parts of them, in a text that people will see.
func Hide(s string) string { return anyToken.ReplaceAllLiteralString(s, Prefix+"…") }

// Token is a bearer token with which Bazel uses a farm. It holds a secret, and the id of a standing order (an account's
// permission to submit builds within limits). Tokens can be compared with ==.
type Token struct {
	order  build.ID
	secret [logKeyBytes + randomBytes]byte
}

// String is the token's text, which is secret.
func (t Token) String() string {
	return Prefix + text.EncodeToString(slices.Concat(t.order[:], t.secret[:]))
}

// LogValue keeps the secret out of logs.
func (t Token) LogValue() slog.Value { return slog.StringValue(shortid.Of(t.order)) }

// Order is the id of the token's standing order, which is public.
func (t Token) Order() build.ID { return t.order }

// LogKey returns the key that decrypts the logs of the order's builds. It costs a scalar multiplication, so callers
// should cache the result.
func (t Token) LogKey() *seal.PrivateKey {
	k, err := seal.NewKey(t.secret[:logKeyBytes])
	if err != nil {
		panic(err) // any 32 bytes are an X25519 key
	}
	return k
}

// Limits restrict what a token may do with results that clients upload. They are part of the hash of the token's
// secret, so the holder cannot remove them. A coordinator that does not support limits refuses such a token.
type Limits uint8

const (
	ReadOnly      Limits = 1 << iota // the token uploads no result
	IgnoreUploads                    // no uploaded result answers the token
	allLimits     = ReadOnly | IgnoreUploads
)

func (t Token) hash(l Limits) build.ID {
	secret := t.secret[:]
	if l != 0 {
		secret = append(secret, byte(l))
	}
	return wire.NewHasher("token-secret").Fixed(t.order).Var(secret).Sum()
}

// Limits returns the limits with which the token was created for the order o. ok is false if the token's secret does
// not match the order.
func (t Token) Limits(o *build.StandingOrder) (_ Limits, ok bool) {
	for l := range allLimits + 1 {
		if hash := t.hash(l); subtle.ConstantTimeCompare(hash[:], o.SecretHash[:]) == 1 {
			return l, true
		}
	}
	return allLimits, false
}

// Parse reads a token's text. Its errors never repeat the text.
func Parse(s string) (t Token, err error) {
	body, ok := strings.CutPrefix(strings.TrimSpace(s), Prefix)
	if !ok {
		return t, errors.New("the value is not a token: a token from `gavel keys token` begins with " + Prefix)
	}
	if want := text.EncodedLen(rawBytes); len(body) != want {
		return t, fmt.Errorf("the token has %d characters, want %d: copy the whole token again", len(Prefix)+len(body), len(Prefix)+want)
	}
	raw, err := text.DecodeString(body)
	if err != nil || len(raw) != rawBytes {
		return t, errors.New("the token has an invalid character: copy it again")
	}
	copy(t.secret[:], raw[copy(t.order[:], raw):])
	return t, nil
}

// FromCall returns the token in a call's header "authorization: Bearer …". A header with anything else
// counts as absent. A token in plain text from another machine is refused. The error is a gRPC status.
func FromCall(ctx context.Context) (t Token, present bool, err error) {
	for _, header := range metadata.ValueFromIncomingContext(ctx, "authorization") {
		scheme, rest, _ := strings.Cut(strings.TrimSpace(header), " ")
		if strings.HasPrefix(scheme, Prefix) {
			return Token{}, true, status.Error(codes.Unauthenticated, `the word Bearer is missing before the token: write --remote_header=authorization="Bearer TOKEN"`)
		}
		if !strings.EqualFold(scheme, "Bearer") || !strings.HasPrefix(strings.TrimSpace(rest), Prefix) {
			continue
		}
		next, err := Parse(rest)
		if err != nil {
			return Token{}, true, status.Error(codes.Unauthenticated, err.Error())
		}
		if present && next != t {
			return Token{}, true, status.Error(codes.Unauthenticated, "the call has two different tokens: remove one --remote_header or the --credential_helper")
		}
		t, present = next, true
	}
	if from, ok := peer.FromContext(ctx); present && ok && isExposed(from) {
		return Token{}, true, status.Error(codes.Unauthenticated, "the token was sent in plain text from another machine, so others may have read it: revoke it, and use a new one with grpcs:// (gavel bazelrc prints the lines)")
	}
	return t, present, nil
}

// isExposed reports whether a call has crossed a network without encryption.
func isExposed(p *peer.Peer) bool {
	if info, ok := p.AuthInfo.(interface {
		GetCommonAuthInfo() credentials.CommonAuthInfo
	}); ok && info.GetCommonAuthInfo().SecurityLevel == credentials.PrivacyAndIntegrity {
		return false
	}
	from, tcp := p.Addr.(*net.TCPAddr)
	to, _ := p.LocalAddr.(*net.TCPAddr)
	return tcp && !from.IP.IsLoopback() && (to == nil || !from.IP.Equal(to.IP))
}

// ErrUnknown is Check's error for a token whose order is not in the farm state. A coordinator that is
// behind gives it for a new token too.
var ErrUnknown = status.Error(codes.Unauthenticated, "this farm does not know the token: the token belongs to another farm, or has ended. Make a new one with gavel keys token")

// Check verifies that a token is valid at the given time. It returns the token's standing order, which is the account's
// permission to submit builds within limits. The error is a gRPC status.
func Check(st *raftfsm.State, t Token, now time.Time) (build.StandingOrder, error) {
	o, ok := st.StandingOrder(t.order)
	if !ok {
		return build.StandingOrder{}, ErrUnknown
	}
	if _, ok := t.Limits(&o); !ok {
		return build.StandingOrder{}, status.Error(codes.Unauthenticated, "the token's secret is wrong: copy the token again, or make a new one with gavel keys token")
	}
	if made := time.UnixMilli(o.OpenedWallMillis); !o.Revoked && made.Sub(now) > time.Hour { // it would outlast its lifetime
		return build.StandingOrder{}, status.Errorf(codes.Unauthenticated, "the token was made at %s, which is in the future: set the coordinator's clock, or revoke the token and make a new one", made.UTC().Format(time.RFC3339))
	}
	if !o.Ended(now.UnixMilli()) {
		return o, nil
	}
	how := "expired"
	if o.Revoked {
		how = "was revoked"
	}
	return build.StandingOrder{}, status.Errorf(codes.Unauthenticated, "the token %s at %s: make a new one with gavel keys token", how, time.UnixMilli(o.UntilWallMillis).UTC().Format(time.RFC3339))
}
