package keys

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/secure-systems-lab/go-securesystemslib/encrypted"
	"github.com/sigstore/sigstore/pkg/cryptoutils"

	"gavel/internal/base/userinput"
)

// The types of PEM blocks in a private key's file. Old versions of cosign wrote the second
// encrypted type.
const (
	blockPrivate       = "PRIVATE KEY"
	blockEC            = "EC PRIVATE KEY"
	blockEncrypted     = "ENCRYPTED SIGSTORE PRIVATE KEY"
	blockEncryptedOnce = "ENCRYPTED COSIGN PRIVATE KEY"
)

// CreateEncrypted makes a key as Create does, but encrypts the private half with a passphrase:
// PKCS #8 in scrypt (N = 2¹⁶, r = 8, p = 1) and NaCl's secretbox, in a PEM block of cosign's type
// ENCRYPTED SIGSTORE PRIVATE KEY.
func CreateEncrypted(path string, algorithm Algorithm, passphrase []byte) (*Signer, error) {
	if len(passphrase) == 0 {
		return nil, fmt.Errorf("%w: the passphrase is empty", ErrPassphrase)
	}
	return create(path, algorithm, func(private crypto.PrivateKey) ([]byte, error) {
		der, err := cryptoutils.MarshalPrivateKeyToDER(private)
		if err != nil {
			return nil, err
		}
		defer clear(der)
		sealed, err := encrypted.Encrypt(der, passphrase)
		if err != nil {
			return nil, err
		}
		return pem.EncodeToMemory(&pem.Block{Type: blockEncrypted, Bytes: sealed}), nil
	})
}

// Encrypted reports whether content is the file of an encrypted private key.
func Encrypted(content []byte) bool {
	block, err := userinput.PEM(content)
	return err == nil && (block.Type == blockEncrypted || block.Type == blockEncryptedOnce)
}

// anotherKey is the advice that error messages give if a private key's file is unusable.
const anotherKey = "put back a copy of the file, or make another key with `gavel keys new`"

// parsePrivate reads a private key in PEM, asking for a passphrase if it is
// encrypted.
func parsePrivate(content []byte, passphrase func() ([]byte, error)) (*Signer, error) {
	block, err := userinput.PEM(content)
	if err != nil {
		return nil, fmt.Errorf("%w; want a PEM block of type %s", err, blockPrivate)
	}
	//lint:ignore SA1019 to refuse what it is about
	if x509.IsEncryptedPEMBlock(block) {
		return nil, errors.New("its PEM block is in OpenSSL's old encrypted form, which is not supported; create an encrypted key with `gavel keys new --passphrase`")
	}
	var private crypto.PrivateKey
	switch block.Type {
	case blockPrivate:
		private, err = x509.ParsePKCS8PrivateKey(block.Bytes)
	case blockEC:
		private, err = x509.ParseECPrivateKey(block.Bytes)
	case blockEncrypted, blockEncryptedOnce:
		if err := userinput.DamagedPEM(block, nil); err != nil { // before anybody types a passphrase for nothing
			return nil, fmt.Errorf("%w; %s", err, anotherKey)
		}
		private, err = decrypt(block.Bytes, passphrase)
	default:
		return nil, fmt.Errorf("its PEM block is %q; want %s or %s", block.Type, blockPrivate, blockEncrypted)
	}
	if err != nil && (block.Type == blockPrivate || block.Type == blockEC) {
		return nil, fmt.Errorf("%w; %s", userinput.DamagedPEM(block, err), anotherKey)
	}
	if err != nil {
		return nil, err
	}
	signer, ok := private.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("%w (%T)", ErrUnsupported, private)
	}
	return newSigner(signer)
}

func decrypt(sealed []byte, passphrase func() ([]byte, error)) (crypto.PrivateKey, error) {
	pass, err := passphrase()
	if err != nil {
		return nil, err
	}
	defer clear(pass)
	der, err := encrypted.Decrypt(sealed, pass)
	if meant := withoutMark(pass); err != nil && !bytes.Equal(meant, pass) {
		defer clear(meant)
		der, err = encrypted.Decrypt(sealed, meant)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the key cannot be decrypted with this passphrase, or the file is damaged: %w", ErrPassphrase, err)
	}
	defer clear(der)
	return x509.ParsePKCS8PrivateKey(der)
}
