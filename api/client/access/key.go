package access

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"gavel/api"
	"gavel/api/client/farmdir"
	"gavel/api/seal"
	"gavel/internal/base/hostos"
	"gavel/verify/keys"
	"gavel/verify/typed"
)

// KeyVariable is the environment variable that names the user's key, as --key does.
const KeyVariable = "GAVEL_KEY"

// Key is a signing key, with what a line says besides.
type Key struct {
	api.Signer
	ID [32]byte
	// Cluster is the id of the only cluster that the key is for; zero if the key does not say it.
	Cluster [32]byte
	// LogKey opens the logs of the key's builds; nil if it lies in a file beside the key.
	LogKey *seal.PrivateKey
	// File is where the key is, or its URI in a KMS; empty if it was given as a line.
	File string
}

// Signer adapts a key from a file or a KMS to api.Signer.
type Signer struct{ *keys.Signer }

// PublicPKIX implements api.Signer.
func (s Signer) PublicPKIX() []byte { return s.Public }

// maybeSecret finds what is rather a part of a key than a file's name.
var maybeSecret = regexp.MustCompile(`^[^/]*[A-Za-z0-9+_=-]{24}[^/]*$|-----BEGIN|\n`)

// maybeBody finds what may be the body of a key's file, which has slashes as paths do.
var maybeBody = regexp.MustCompile(`^["']?[A-Za-z0-9+/ ]{40,}={0,2}["']?$`)

// secretRather reports whether a text that names no file may be a part of a key.
func secretRather(text string) bool {
	if maybeSecret.MatchString(text) {
		return true
	}
	if !maybeBody.MatchString(text) {
		return false
	}
	for dir := filepath.Dir(text); len(dir) > 1; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil { // a mistyped path begins with a directory that is there
			return maybeSecret.MatchString(filepath.Base(text))
		}
	}
	return true
}

// LoadKey opens a key that a user names: by its line, by a file with a private key or with a line,
// or by the URI of a key in a KMS.
func LoadKey(ctx context.Context, text string) (*Key, error) {
	text = strings.TrimSpace(text)
	if isLine(strings.Trim(text, `"'`)) {
		return parseLine(strings.Trim(text, `"'`))
	}
	if !strings.Contains(text, "://") {
		if _, err := os.Stat(text); err != nil && secretRather(text) {
			return nil, errors.New("the key is neither a file nor a whole line printed by `gavel keys export`. The value is not shown here, because it may be secret")
		}
		if key, err := lineIn(text); key != nil || err != nil {
			return key, err
		}
	}
	s, err := keys.Load(ctx, text)
	if err != nil {
		return nil, err
	}
	return &Key{Signer: Signer{s}, ID: s.ID, File: text}, nil
}

// ClusterOfVariable returns the id of the farm that the line in $GAVEL_KEY is for, or zero. A key in a
// file has no id, so this one says which farm must answer when such a key is used beside the variable.
func ClusterOfVariable() (id [32]byte) {
	text := strings.Trim(strings.TrimSpace(os.Getenv(KeyVariable)), `"'`)
	if !isLine(text) {
		return id
	}
	if key, err := parseLine(text); err == nil {
		id = key.Cluster
	}
	return id
}

// lineIn reads a file that has a key's line. For other files it returns nil.
func lineIn(path string) (*Key, error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil // keys.Load says what is wrong
	}
	raw, err := farmdir.ReadFile(path, farmdir.MaxPublicKeyBytes)
	if err == nil {
		raw, err = typed.Text(raw)
	}
	text := strings.TrimSpace(string(raw))
	if err != nil || !isLine(text) {
		return nil, nil
	}
	if mode := info.Mode().Perm(); hostos.OpenToAll(mode) {
		return nil, fmt.Errorf("key file %s has mode %04o, open to everyone; chmod 600 it, and replace the key if others use this machine", path, mode)
	}
	key, err := parseLine(text)
	if err != nil {
		return nil, fmt.Errorf("reading key file %s: %w", path, err)
	}
	key.File = path
	return key, nil
}

// Export returns the key of a file as a line for a farm. A key that has no log key yet gets one,
// beside its file.
func Export(ctx context.Context, path string, cluster [32]byte) (string, error) {
	raw, err := farmdir.ReadFile(path, farmdir.MaxPublicKeyBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if keys.Encrypted(raw) {
		return "", fmt.Errorf("%s is protected by a passphrase, but an exported key cannot have a passphrase: create a separate key to export with `gavel keys new`", path)
	}
	if strings.Contains(path, "://") {
		return "", errors.New("a key in a KMS cannot be exported: create a separate key to export with `gavel keys new`")
	}
	if _, err := keys.Load(ctx, path); err != nil {
		return "", err
	}
	private, err := parsePrivate(raw)
	if err != nil {
		return "", fmt.Errorf("reading key file %s: %w", path, err)
	}
	log, err := LogKeyAt(path + LogKeySuffix)
	if err != nil {
		return "", err
	}
	return Line(private, cluster, log)
}
