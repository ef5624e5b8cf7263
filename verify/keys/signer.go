package keys

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sigstore/sigstore/pkg/cryptoutils"
	"github.com/sigstore/sigstore/pkg/signature"
	"github.com/sigstore/sigstore/pkg/signature/kms"

	"gavel/internal/base/durable"
	"gavel/internal/base/hostos"
	"gavel/internal/base/userinput"
)

// Algorithm is a kind of signing key.
type Algorithm string

// The kinds of signing keys.
const (
	Ed25519   Algorithm = "ed25519"
	ECDSAP256 Algorithm = "ecdsa-p256"
)

// PublicSuffix is the suffix that Create appends to a private key's path to name the public key's file.
const PublicSuffix = ".pub"

// ErrExists says that a key's file exists already, and was not overwritten: name another file.
var ErrExists = errors.New("key file exists already")

// Signer signs for one participant, with a key from a file or a KMS. It is a sigstore signer, and
// safe for concurrent use.
type Signer struct {
	signature.Signer
	// Public is the public key in PKIX DER. ID is its SHA-256.
	Public []byte
	ID     [32]byte
}

// Sign returns a signature over msg that Verify accepts. A KMS may be slow or fail; the call can
// be repeated.
func (s *Signer) Sign(msg []byte) ([]byte, error) {
	sig, err := s.SignMessage(bytes.NewReader(msg))
	if err != nil {
		return nil, fmt.Errorf("signing with %s: %w", Fingerprint(s.ID), err)
	}
	return sig, nil
}

// Create makes a key. It writes the private half to path (PKCS #8 in PEM, mode 0600) and the
// public half to path + ".pub". It never overwrites an existing file.
func Create(path string, algorithm Algorithm) (*Signer, error) {
	return create(path, algorithm, cryptoutils.MarshalPrivateKeyToPEM)
}

func create(path string, algorithm Algorithm, encode func(crypto.PrivateKey) ([]byte, error)) (*Signer, error) {
	private, err := generate(algorithm)
	if err != nil {
		return nil, err
	}
	secret, err := encode(private)
	if err != nil {
		return nil, fmt.Errorf("encoding private key: %w", err)
	}
	defer clear(secret)
	public, err := cryptoutils.MarshalPublicKeyToPEM(private.Public())
	if err != nil {
		return nil, fmt.Errorf("encoding public key: %w", err)
	}
	if _, err := os.Lstat(path + PublicSuffix); err == nil {
		return nil, fmt.Errorf("%w: %s; choose another name or move the existing file", ErrExists, path+PublicSuffix)
	}
	// The private key is written first: if a crash loses the public half, it can be computed
	// again.
	if err := writeNew(path, secret, 0o600); err != nil {
		return nil, err
	}
	if err := writeNew(path+PublicSuffix, public, 0o644); err != nil {
		return nil, errors.Join(err, os.Remove(path)) // nothing has used the key, and it would block the next attempt
	}
	return newSigner(private)
}

func generate(algorithm Algorithm) (crypto.Signer, error) {
	switch algorithm {
	case Ed25519:
		_, key, err := ed25519.GenerateKey(rand.Reader)
		return key, err
	case ECDSAP256:
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	return nil, fmt.Errorf("unknown signing algorithm %q; use %s or %s", algorithm, Ed25519, ECDSAP256)
}

// writeNew writes a new file durably, with its directory's entry. It fails if the file exists.
func writeNew(path string, content []byte, mode fs.FileMode) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: %s; choose another name or move the existing file", ErrExists, path)
	}
	if err != nil {
		return fmt.Errorf("creating key file: %w", err)
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		// A partly written key would block the next attempt.
		return fmt.Errorf("writing key file: %w", errors.Join(err, os.Remove(path)))
	}
	if err := durable.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("syncing the key file's directory: %w", err)
	}
	return nil
}

// Load opens a signing key. ref is a file as written by Create or CreateEncrypted, or the URI of a
// KMS key ("awskms://…"), which sigstore's registered providers or its plugin programs on the PATH
// open. For an encrypted file, Passphrase supplies the passphrase.
func Load(ctx context.Context, ref string) (*Signer, error) {
	if strings.Contains(ref, "://") {
		return loadKMS(ctx, ref)
	}
	content, err := readPrivate(ref)
	if err != nil {
		return nil, err
	}
	defer clear(content)
	s, err := parsePrivate(content, func() ([]byte, error) { return Passphrase(ref, false) })
	if err != nil {
		return nil, fmt.Errorf("reading key file %s: %w", ref, err)
	}
	return s, nil
}

// readPrivate reads a private key's file and refuses one that everybody can read. A group may read
// it, because orchestrators mount secrets that way.
func readPrivate(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("opening key file: %w; create a key with `gavel keys`", err)
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("opening key file: %w", err)
	}
	if !info.Mode().IsRegular() || info.Size() > maxKeyFileBytes {
		return nil, fmt.Errorf("key file %s: not a regular file, or larger than %d bytes", path, maxKeyFileBytes)
	}
	content, err := io.ReadAll(io.LimitReader(f, maxKeyFileBytes))
	if err != nil {
		return nil, fmt.Errorf("reading key file: %w", err)
	}
	if mode := info.Mode().Perm(); hostos.OpenToAll(mode) {
		defer clear(content)
		// If the file has no private key, the error is about that, not about its mode.
		if block, err := userinput.PEM(content); err != nil {
			return nil, fmt.Errorf("key file %s: %w; want a PEM block of type %s", path, err, blockPrivate)
		} else if !strings.Contains(block.Type, "PRIVATE") {
			return nil, fmt.Errorf("key file %s holds the PEM block %s; want a private key (PEM block %s)", path, block.Type, blockPrivate)
		}
		return nil, fmt.Errorf("key file %s has mode %04o, so it is open to everyone; chmod 600 it, and replace the key if others use this machine", path, mode)
	}
	return content, nil
}

func newSigner(private crypto.Signer) (*Signer, error) {
	public, err := PKIX(private.Public())
	if err != nil {
		return nil, err
	}
	sv, err := signature.LoadSignerVerifier(private, crypto.SHA256)
	if err != nil {
		return nil, fmt.Errorf("loading signing key: %w", err)
	}
	return &Signer{Signer: sv, Public: public, ID: ID(public)}, nil
}

func loadKMS(ctx context.Context, uri string) (*Signer, error) {
	sv, err := kms.Get(ctx, uri, crypto.SHA256)
	if missing := new(kms.ProviderNotFoundError); errors.As(err, &missing) {
		scheme, _, _ := strings.Cut(uri, "://")
		linked := kms.SupportedProviders()
		slices.Sort(linked)
		return nil, fmt.Errorf("no key management provider for %q: this binary includes only [%s]; "+
			"put sigstore's plugin program sigstore-kms-%s on the PATH, or name a key file", uri, strings.Join(linked, " "), scheme)
	}
	if err != nil {
		return nil, fmt.Errorf("opening key %s: %w", uri, err)
	}
	pub, err := sv.PublicKey()
	if err != nil {
		return nil, fmt.Errorf("fetching the public key of %s: %w", uri, err)
	}
	public, err := PKIX(pub)
	if err != nil {
		return nil, fmt.Errorf("key %s: %w", uri, err)
	}
	return &Signer{Signer: sv, Public: public, ID: ID(public)}, nil
}
