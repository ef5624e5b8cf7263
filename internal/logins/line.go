package logins

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"gavel/api/seal"
	"gavel/internal/base/lazyregexp"
	"gavel/verify/keys"
)

// linePrefix begins every exported key line. Its number is the version of the format that follows.
const linePrefix = "gavelkey1_"

// These values identify the signature algorithm of the key in an exported key line.
const (
	lineEd25519 = 1
	lineP256    = 2
)

// These are the sizes of the parts of an exported key line. After its prefix, a line has, in base64url: the key's
// algorithm, the cluster's id, the signing key, the log key, and a checksum.
const (
	partBytes = 32
	bodyBytes = 1 + 3*partBytes
	sumBytes  = 4
)

// ErrLine says that an exported key line was mistyped or truncated.
var ErrLine = errors.New("the key is not intact: some of its characters are missing or wrong. It is not shown here, because it is secret. Copy the whole line from `gavel keys export` again")

// lines matches exported key lines in a text, including truncated ones.
var lines = lazyregexp.New(`(?i)` + linePrefix + `[A-Za-z0-9_=-]*`)

// Hide redacts all exported key lines in text, so that the text is safe to show.
func Hide(text string) string { return lines.ReplaceAllLiteralString(text, linePrefix+"…") }

// Shown returns a user's key setting in a form that is safe to print. A file name is returned unchanged, and an
// exported key line is replaced by "KEY".
func Shown(key string) string {
	if isLine(strings.Trim(strings.TrimSpace(key), `"'`)) {
		return "KEY"
	}
	return key
}

// Line encodes a signing key as one printable line. The line also contains the farm's cluster id, and the log key that
// decrypts the logs of the account's builds.
func Line(private crypto.PrivateKey, cluster [32]byte, log *seal.PrivateKey) (string, error) {
	var body []byte
	switch private := private.(type) {
	case ed25519.PrivateKey:
		body = append(append([]byte{lineEd25519}, cluster[:]...), private.Seed()...)
	case *ecdsa.PrivateKey:
		raw, err := private.Bytes()
		if err != nil || private.Curve != elliptic.P256() {
			return "", fmt.Errorf("%w: only Ed25519 and ECDSA P-256 can be exported", keys.ErrUnsupported)
		}
		body = append(append([]byte{lineP256}, cluster[:]...), raw...)
	default:
		return "", fmt.Errorf("%w: only Ed25519 and ECDSA P-256 can be exported", keys.ErrUnsupported)
	}
	body = append(body, log.Bytes()...)
	return linePrefix + base64.RawURLEncoding.EncodeToString(append(body, checksum(body)...)), nil
}

// checksum returns the checksum of a key line's body. It detects typing and copying mistakes, but not deliberate
// changes.
func checksum(body []byte) []byte {
	sum := sha256.Sum256(append([]byte(linePrefix), body...))
	return sum[:sumBytes]
}

// isLine reports whether text begins with the prefix of an exported key line, ignoring case.
func isLine(text string) bool {
	return len(text) >= len(linePrefix) && strings.EqualFold(text[:len(linePrefix)], linePrefix)
}

// parseLine decodes an exported key line.
func parseLine(text string) (*Key, error) {
	encoded, ok := strings.CutPrefix(text, linePrefix)
	raw, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if !ok || err != nil || len(raw) != bodyBytes+sumBytes || !bytes.Equal(raw[bodyBytes:], checksum(raw[:bodyBytes])) {
		return nil, ErrLine
	}
	defer clear(raw)
	key := &Key{Cluster: [32]byte(raw[1 : 1+partBytes])}
	secret := raw[1+partBytes : 1+2*partBytes]
	if key.LogKey, err = seal.NewKey(raw[1+2*partBytes : bodyBytes]); err != nil {
		return nil, ErrLine
	}
	var private crypto.Signer
	switch raw[0] {
	case lineEd25519:
		private = ed25519.NewKeyFromSeed(secret)
	case lineP256:
		if private, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), secret); err != nil {
			return nil, ErrLine
		}
	default:
		return nil, ErrLine
	}
	public, err := keys.PKIX(private.Public())
	if err != nil {
		return nil, ErrLine
	}
	key.ID, key.Signer = keys.ID(public), lineSigner{public, private}
	return key, nil
}

// lineSigner is an api.Signer for a key that was decoded from an exported key line.
type lineSigner struct {
	public  []byte
	private crypto.Signer
}

// PublicPKIX implements api.Signer.
func (s lineSigner) PublicPKIX() []byte { return s.public }

// Sign implements api.Signer.
func (s lineSigner) Sign(msg []byte) ([]byte, error) {
	if _, ok := s.private.(ed25519.PrivateKey); ok {
		return s.private.Sign(rand.Reader, msg, crypto.Hash(0))
	}
	digest := sha256.Sum256(msg)
	return s.private.Sign(rand.Reader, digest[:], crypto.SHA256)
}
