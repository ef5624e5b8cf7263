package logins

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"

	"gavel/api/seal"
	"gavel/internal/base/userinput"
)

// LogKeySuffix is added to the path of an account's key to get the path of the key that
// decrypts its logs.
const LogKeySuffix = "-log"

// LogKeyAt reads the key that decrypts an account's build logs from path. If the file does not exist, LogKeyAt
// generates a key and writes it there.
func LogKeyAt(path string) (*seal.PrivateKey, error) {
	k, err := seal.ReadKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return k, err
	}
	if k, err = seal.GenerateKey(); err == nil {
		err = seal.WriteKey(path, k)
	}
	if errors.Is(err, fs.ErrExist) { // another submit made it first
		return seal.ReadKey(path)
	}
	if err != nil {
		return nil, fmt.Errorf("creating the log key %s: %w. Copy your --key file to a directory that you can write to", path, err)
	}
	return k, nil
}

// parsePrivate reads the private key of a file that keys.Load accepts.
func parsePrivate(content []byte) (crypto.PrivateKey, error) {
	block, err := userinput.PEM(content)
	if err != nil {
		return nil, err
	}
	if block.Type == "EC PRIVATE KEY" {
		return x509.ParseECPrivateKey(block.Bytes)
	}
	return x509.ParsePKCS8PrivateKey(block.Bytes)
}
