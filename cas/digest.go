package cas

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/opencontainers/go-digest"
)

// Digest identifies a blob by its SHA-256 and its size. The zero Digest is invalid.
type Digest struct {
	Hash string // 64 lower-case hex digits
	Size int64  // bytes
}

// Empty is the digest of the empty blob, which every store has.
var Empty = Of(nil)

// Of returns the digest of b.
func Of(b []byte) Digest { return OfSum(sha256.Sum256(b), int64(len(b))) }

// OfSum returns the digest with this SHA-256 and this size in bytes.
func OfSum(sum [sha256.Size]byte, size int64) Digest {
	return Digest{Hash: hex.EncodeToString(sum[:]), Size: size}
}

// NewDigest returns the digest with this hash and size, after checking both.
func NewDigest(hash string, size int64) (Digest, error) {
	d := Digest{Hash: hash, Size: size}
	return d, d.Validate()
}

// ParseDigest reads "hash/size", in exactly the form that String writes.
func ParseDigest(s string) (Digest, error) {
	hash, size, ok := strings.Cut(s, "/")
	if !ok {
		return Digest{}, fmt.Errorf("digest %q is not of the form hash/size", clip(s))
	}
	return parseParts(hash, size)
}

func parseParts(hash, size string) (Digest, error) {
	n, err := strconv.ParseInt(size, 10, 64)
	// Refuse other spellings of the size, such as "+1" or "01", so that each blob has only one name.
	if err != nil || strconv.FormatInt(n, 10) != size {
		return Digest{}, fmt.Errorf("size %q of digest %q is not a plain decimal number of bytes", clip(size), clip(hash))
	}
	return NewDigest(hash, n)
}

// FromProto validates a REAPI digest and converts it to a Digest.
func FromProto(p *repb.Digest) (Digest, error) {
	if p == nil {
		return Digest{}, errors.New("digest is missing")
	}
	return NewDigest(p.Hash, p.SizeBytes)
}

// Proto returns d as a REAPI message.
func (d Digest) Proto() *repb.Digest { return &repb.Digest{Hash: d.Hash, SizeBytes: d.Size} }

// OCI returns the hash as "sha256:" followed by the hex digits, without the size. Container images,
// attestations and human-readable output use this form.
func (d Digest) OCI() digest.Digest { return digest.NewDigestFromEncoded(digest.SHA256, d.Hash) }

// String returns "hash/size".
func (d Digest) String() string { return d.Hash + "/" + strconv.FormatInt(d.Size, 10) }

// Sum returns the hash as bytes. d must be valid.
func (d Digest) Sum() (sum [sha256.Size]byte) {
	if n, err := hex.Decode(sum[:], []byte(d.Hash)); err != nil || n != len(sum) {
		panic("cas: Sum of invalid digest " + d.Hash)
	}
	return sum
}

// isHex is a lookup table for lower-case hex digits. Range comparisons are several times slower, because
// the processor cannot predict their branches.
var isHex = func() (is [256]bool) {
	for _, c := range []byte("0123456789abcdef") {
		is[c] = true
	}
	return is
}()

// Validate returns an error if d is malformed.
func (d Digest) Validate() error {
	if len(d.Hash) != 2*sha256.Size {
		return fmt.Errorf("hash %q has %d characters, not the 64 of SHA-256", clip(d.Hash), len(d.Hash))
	}
	for _, c := range []byte(d.Hash) {
		if !isHex[c] {
			return fmt.Errorf("hash %q contains %q, which is not a lower-case hex digit", d.Hash, c)
		}
	}
	if d.Size < 0 {
		return fmt.Errorf("size %d of digest %s is negative", d.Size, d.Hash)
	}
	if (d.Size == 0) != (d.Hash == Empty.Hash) {
		return fmt.Errorf("digest %s has a size that contradicts its hash: only the empty blob has size 0", d)
	}
	return nil
}

// clip shortens input for an error message.
func clip(s string) string {
	if len(s) > 80 {
		return s[:80] + "…"
	}
	return s
}
