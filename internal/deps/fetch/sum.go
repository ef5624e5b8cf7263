package fetch

import (
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"golang.org/x/mod/sumdb/dirhash"
)

// Kind is an algorithm for hashing a file.
type Kind string

// These are the kinds of hashes that lock files use. The values appear in the names of files in the cache.
const (
	SHA1   Kind = "sha1" // old lock files of npm
	SHA256 Kind = "sha256"
	SHA384 Kind = "sha384"
	SHA512 Kind = "sha512"
	// GoZip is the h1: hash that go.sum has for a module's zip file. It is computed from the files inside the zip.
	GoZip Kind = "gozip"
	// GoMod is the h1: hash of go.sum for a go.mod file.
	GoMod Kind = "gomod"
	// goStored is the GoZip hash of a zip that gavel has rewritten in canonical form. It is a separate kind so that the
	// cache can store both forms.
	goStored Kind = "gostored"
)

var hashes = map[Kind]func() hash.Hash{SHA1: sha1.New, SHA256: sha256.New, SHA384: sha512.New384, SHA512: sha512.New}

// Sum is a hash that a lock file has for a file.
type Sum struct {
	Kind Kind
	Hex  string // in lower case
}

// NewSum returns a Sum of the given kind. It returns an error if sum has the wrong length.
func NewSum(kind Kind, sum []byte) (Sum, error) {
	want := sha256.Size // of GoZip and GoMod too
	if h := hashes[kind]; h != nil {
		want = h().Size()
	}
	if len(sum) != want {
		return Sum{}, fmt.Errorf("the %s hash has %d bytes, want %d", kind, len(sum), want)
	}
	return Sum{kind, hex.EncodeToString(sum)}, nil
}

// ParseHex reads a hash in hex.
func ParseHex(kind Kind, text string) (Sum, error) {
	raw, err := hex.DecodeString(text)
	if err != nil {
		return Sum{}, fmt.Errorf("%.100q is not a %s hash in hex", text, kind)
	}
	return NewSum(kind, raw)
}

// ParseBase64 reads a hash in base64.
func ParseBase64(kind Kind, text string) (Sum, error) {
	raw, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return Sum{}, fmt.Errorf("%.100q is not a %s hash in base64", text, kind)
	}
	return NewSum(kind, raw)
}

// String returns the hash as the lock files of its tool write it.
func (s Sum) String() string {
	raw, _ := hex.DecodeString(s.Hex)
	switch s.Kind {
	case GoZip, GoMod:
		return "h1:" + base64.StdEncoding.EncodeToString(raw)
	case SHA256:
		return "sha256:" + s.Hex
	}
	return string(s.Kind) + "-" + base64.StdEncoding.EncodeToString(raw)
}

func (s Sum) key() string { return string(s.Kind) + "-" + s.Hex }

// hashFile returns a file's hash of this kind.
func (k Kind) hashFile(path string) (Sum, error) {
	switch k {
	case GoZip, goStored:
		text, err := dirhash.HashZip(path, dirhash.Hash1)
		if err != nil {
			return Sum{}, fmt.Errorf("the module archive is not a zip file: %w", err)
		}
		return ParseBase64(k, text[len("h1:"):])
	case GoMod:
		text, err := dirhash.Hash1([]string{"go.mod"}, func(string) (io.ReadCloser, error) { return os.Open(path) })
		if err != nil {
			return Sum{}, err
		}
		return ParseBase64(k, text[len("h1:"):])
	}
	f, err := os.Open(path)
	if err != nil {
		return Sum{}, err
	}
	defer f.Close()
	h := hashes[k]()
	if _, err := io.Copy(h, f); err != nil {
		return Sum{}, err
	}
	return NewSum(k, h.Sum(nil))
}

// mismatch is the error for a file that has none of the hashes in the lock file.
type mismatch struct{ has, want Sum }

func (m *mismatch) Error() string { return fmt.Sprintf("it has %s, not %s", m.has, m.want) }

// matchingSum returns the first of sums that the file at path matches. The error is a *mismatch if it matches none.
func matchingSum(path string, sums []Sum) (Sum, error) {
	if len(sums) == 0 {
		return Sum{}, errors.New("the lock file has no hash for this file")
	}
	has := map[Kind]Sum{}
	for _, s := range sums {
		if _, known := has[s.Kind]; !known {
			found, err := s.Kind.hashFile(path)
			if err != nil {
				return Sum{}, err
			}
			has[s.Kind] = found
		}
		if has[s.Kind] == s {
			return s, nil
		}
	}
	return Sum{}, &mismatch{has[sums[0].Kind], sums[0]}
}
