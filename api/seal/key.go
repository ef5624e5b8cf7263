package seal

import (
	"bytes"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"gavel/internal/base/durable"
	"gavel/internal/base/userinput"
)

// kem is DHKEM(X25519, HKDF-SHA256).
var kem = hpke.DHKEM(ecdh.X25519())

// PrivateKey is an X25519 key that decrypts the messages that were encrypted to its public key.
type PrivateKey struct {
	ecdh *ecdh.PrivateKey
	hpke hpke.PrivateKey
}

// GenerateKey makes a key.
func GenerateKey() (*PrivateKey, error) {
	key, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating an X25519 key: %w", err)
	}
	return newPrivateKey(key)
}

// NewKey returns the key for the 32 bytes that PrivateKey.Bytes returned.
func NewKey(raw []byte) (*PrivateKey, error) {
	key, err := ecdh.X25519().NewPrivateKey(raw)
	if err != nil {
		return nil, fmt.Errorf("reading an X25519 key: %w", err)
	}
	return newPrivateKey(key)
}

// Bytes returns the 32 bytes of the private key.
func (k *PrivateKey) Bytes() []byte { return k.ecdh.Bytes() }

func newPrivateKey(key *ecdh.PrivateKey) (*PrivateKey, error) {
	h, err := hpke.NewDHKEMPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("using an X25519 key: %w", err)
	}
	return &PrivateKey{ecdh: key, hpke: h}, nil
}

// Public returns the 32-byte public key to which others encrypt. For a requester it is build.Terms.LogKey, and for a
// coordinator build.Coordinator.SealKey.
func (k *PrivateKey) Public() [32]byte { return [32]byte(k.ecdh.PublicKey().Bytes()) }

// HPKE returns the key as an HPKE private key, for packages that decrypt their own messages, such as raftfsm/beacon.
func (k *PrivateKey) HPKE() hpke.PrivateKey { return k.hpke }

const pemType = "PRIVATE KEY"

// MarshalPEM writes the key as PKCS #8 (RFC 8410) in PEM.
func (k *PrivateKey) MarshalPEM() ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(k.ecdh)
	if err != nil {
		return nil, fmt.Errorf("encoding an X25519 key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}), nil
}

// ParsePEM parses a key that MarshalPEM wrote, even if an editor has since changed the file's encoding or line ends.
func ParsePEM(data []byte) (*PrivateKey, error) {
	block, err := userinput.PEM(data)
	if err != nil {
		return nil, fmt.Errorf("%w; want a PEM block of type %s", err, pemType)
	}
	text, err := userinput.Text(data)
	if err != nil || block.Type != pemType || bytes.Count(text, []byte("-----")) != 4 || !bytes.HasSuffix(bytes.TrimSpace(text), []byte("-----")) {
		return nil, errors.New("the file must contain exactly one PEM block of type PRIVATE KEY")
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("parsing a PKCS #8 key: %w; restore the file from a backup: only this key can decrypt the data that was encrypted to it", userinput.DamagedPEM(block, err))
	}
	key, ok := parsed.(*ecdh.PrivateKey)
	if !ok || key.Curve() != ecdh.X25519() {
		return nil, fmt.Errorf("the key is a %T, want X25519", parsed)
	}
	return newPrivateKey(key)
}

// WriteKey stores a new key at path with mode 0600. It refuses to replace a file, because the messages encrypted to the
// old key would be lost. A crash leaves either no file at path or the whole key, and at worst a stray temporary file
// beside it.
func WriteKey(path string, k *PrivateKey) error {
	data, err := k.MarshalPEM()
	if err != nil {
		return err
	}
	file := durable.File{Temp: ".key-*", New: true}
	if err := file.Write(path, data); errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("key %w: %s; choose another path, or move the existing file away", fs.ErrExist, path)
	} else if err != nil {
		return fmt.Errorf("writing key %s: %w", path, err)
	}
	return nil
}

// ReadKey loads a key that WriteKey stored.
func ReadKey(path string) (*PrivateKey, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("reading key: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxKeyFileBytes))
	if err != nil {
		return nil, fmt.Errorf("reading key %s: %w", path, err)
	}
	k, err := ParsePEM(data)
	if err != nil {
		return nil, fmt.Errorf("reading key %s: %w", path, err)
	}
	return k, nil
}
