package api

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// tokenKey is the gRPC metadata key for a token.
const tokenKey = "gavel-token"

// AudienceFarm is the audience of tokens for the Farm service and the CAS of any coordinator.
const AudienceFarm = "farm"

// AudienceNode returns the token audience for one coordinator's Node service and backup. A coordinator that
// receives such a token cannot reuse it at another coordinator.
func AudienceNode(coordinator [32]byte) string { return "node/" + hex.EncodeToString(coordinator[:]) }

// Signer signs for an account, with Ed25519 over msg or with ECDSA P-256 (ASN.1) over the SHA-256 of msg. The
// account id is the SHA-256 of PublicPKIX.
type Signer interface {
	PublicPKIX() []byte
	Sign(msg []byte) ([]byte, error)
}

// Token identifies a caller. A coordinator can check it without any lookup, because the
// account is the hash of the key that signed the token.
type Token struct {
	Cluster           [32]byte
	Account           [32]byte
	Key               []byte // PKIX DER
	ExpiresWallMillis int64  // Unix time; at most MaxTokenLifetime in the future
	Audience          string
	Signature         []byte
}

// Code encodes or decodes a token in the canonical wire format.
func (t *Token) Code(c *wire.Coder) {
	c.Bytes32(&t.Cluster)
	c.Bytes32(&t.Account)
	c.Blob(&t.Key, maxKeyBytes)
	c.I64(&t.ExpiresWallMillis)
	c.String(&t.Audience, maxAudienceBytes)
	c.Blob(&t.Signature, build.MaxSignatureBytes)
}

// signingBytes returns the message that the token's key signs: H("token" ‖ cluster ‖ account ‖ key ‖ expires ‖
// audience).
func (t *Token) signingBytes() []byte {
	h := wire.NewHasher("token").Fixed(t.Cluster).Fixed(t.Account).Var(t.Key).I64(t.ExpiresWallMillis).Text(t.Audience).Sum()
	return h[:]
}

// errToken is wrapped by every refusal of a token.
var errToken = errors.New("token refused")

// check verifies a token: its cluster, audience, expiry, account and signature.
func (t *Token) check(cluster [32]byte, audience string, now time.Time) error {
	left := time.Duration(t.ExpiresWallMillis-now.UnixMilli()) * time.Millisecond
	switch {
	case t.Cluster != cluster:
		return fmt.Errorf("%w: it is for cluster %x, but this is cluster %x", errToken, t.Cluster[:4], cluster[:4])
	case t.Audience != audience:
		return fmt.Errorf("%w: its audience is %q, want %q", errToken, t.Audience, audience)
	case left < -maxClockSkew:
		return fmt.Errorf("%w: it expired %v ago by the coordinator's clock, which says %s; check this machine's clock, and the coordinator's", errToken, (-left).Round(time.Second), now.UTC().Format(time.RFC3339))
	case left > MaxTokenLifetime+maxClockSkew:
		return fmt.Errorf("%w: it expires in %v by the coordinator's clock, which says %s, but the longest lifetime allowed is %v; check this machine's clock, and the coordinator's", errToken, left.Round(time.Second), now.UTC().Format(time.RFC3339), MaxTokenLifetime)
	case build.AccountID(t.Key) != t.Account:
		return fmt.Errorf("%w: its account is not the hash of its key", errToken)
	}
	if err := t.verifySignature(); err != nil {
		return fmt.Errorf("%w: %w", errToken, err)
	}
	return nil
}

// Authenticate checks an incoming call's token, and returns the build.AccountID (the hash) of the key that signed it.
// That hash is usually the caller's account id. But an account keeps its id when its key is replaced, and then only
// the farm state maps the new key to the account. Errors are gRPC statuses with the code Unauthenticated.
func Authenticate(ctx context.Context, cluster [32]byte, audience string, now time.Time) ([32]byte, error) {
	values := metadata.ValueFromIncomingContext(ctx, tokenKey)
	if len(values) != 1 {
		return [32]byte{}, status.Errorf(codes.Unauthenticated, "the call's metadata has %d values of %q, want one: this call needs a key to sign its token", len(values), tokenKey)
	}
	t, err := parseToken(values[0])
	if err == nil {
		err = t.check(cluster, audience, now)
	}
	if err != nil {
		return [32]byte{}, status.Error(codes.Unauthenticated, err.Error())
	}
	return t.Account, nil
}

// HasToken reports whether an incoming call has a token, valid or not.
func HasToken(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, tokenKey)) > 0
}

func parseToken(text string) (*Token, error) {
	if len(text) > maxTokenBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, but at most %d are allowed", errToken, len(text), maxTokenBytes)
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("%w: not base64url without padding", errToken)
	}
	var t Token
	if err := wire.Decode(raw, &t); err != nil {
		return nil, fmt.Errorf("%w: %w", errToken, err)
	}
	return &t, nil
}

// Credentials are per-RPC credentials that create tokens for one cluster and
// audience. They reuse each token for half its lifetime, because signing may
// need a call to a remote KMS.
type Credentials struct {
	cluster  [32]byte
	audience string
	signer   Signer
	now      func() time.Time

	mu     sync.Mutex // guards the fields below; held while a token is signed
	text   string
	signed time.Time // the wall-clock time at which text was signed
}

// NewCredentials makes credentials for a cluster and audience.
func NewCredentials(cluster [32]byte, audience string, signer Signer) *Credentials {
	return &Credentials{cluster: cluster, audience: audience, signer: signer, now: time.Now}
}

// GetRequestMetadata returns the token for a call, and signs a new one if needed. gRPC calls it before every RPC.
func (c *Credentials) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now().Round(0) // Round(0) drops the monotonic clock, which stops during suspend; coordinators check wall time
	if age := now.Sub(c.signed); c.text == "" || age < 0 || age > MaxTokenLifetime/2 {
		t := Token{Cluster: c.cluster, Key: c.signer.PublicPKIX(), Audience: c.audience, ExpiresWallMillis: now.Add(MaxTokenLifetime).UnixMilli()}
		t.Account = build.AccountID(t.Key)
		var err error
		if t.Signature, err = c.signer.Sign(t.signingBytes()); err != nil {
			return nil, status.Errorf(codes.Unauthenticated, "signing a token: %v", err)
		}
		c.text = base64.RawURLEncoding.EncodeToString(wire.Encode(&t))
		c.signed = now
	}
	return map[string]string{tokenKey: c.text}, nil
}

// discardToken discards the cached token after a coordinator has refused it, so that the next call signs a new one. A token younger than
// renewPause is kept, because many calls may report the same refusal, and because signing again does not help if the key is revoked.
func (c *Credentials) discardToken() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now().Round(0).Sub(c.signed) >= renewPause {
		c.text = ""
	}
}

// RequireTransportSecurity returns false, so that tokens work on the unencrypted connections of a one-machine
// farm. The harm from a stolen token is limited, because a token is valid for only one cluster and a few minutes.
func (c *Credentials) RequireTransportSecurity() bool { return false }
