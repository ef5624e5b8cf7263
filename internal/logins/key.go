package logins

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/api"
	"gavel/api/seal"
	"gavel/internal/base/hostos"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
	"gavel/verify/keys"
)

// KeyVariable is the environment variable that names the user's key, as --key does.
const KeyVariable = "GAVEL_KEY"

// Key is a signing key, together with the farm id and the log key that an exported key line carries.
type Key struct {
	api.Signer
	ID [32]byte
	// Cluster is the id of the only cluster for which the key may be used. It is zero if the key does not name a cluster.
	Cluster [32]byte
	// LogKey decrypts the logs of the key's builds. It is nil if the log key is stored in a file beside the signing key.
	LogKey *seal.PrivateKey
	// File is the path of the key's file, or its URI in a KMS. It is empty if the key was given directly as an exported
	// line.
	File string
}

// Signer adapts a key from a file or a KMS to api.Signer.
type Signer struct{ *keys.Signer }

// PublicPKIX implements api.Signer.
func (s Signer) PublicPKIX() []byte { return s.Public }

// maybeSecret matches text that looks more like part of a private key than like a file name.
var maybeSecret = lazyregexp.New(`^[^/]*[A-Za-z0-9+_=-]{24}[^/]*$|-----BEGIN|\n`)

// maybeBody matches text that may be the base64 body of a key file. Such text can contain slashes, so it can resemble a
// path.
var maybeBody = lazyregexp.New(`^["']?[A-Za-z0-9+/ ]{40,}={0,2}["']?$`)

// looksLikeSecret reports whether text, which is not the name of an existing file, may be part of a private key.
func looksLikeSecret(text string) bool {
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

// LoadKey loads the key that text names. text is a line from gavel keys export, the path of a file that contains a
// private key or such a line, or the URI of a key in a KMS.
func LoadKey(ctx context.Context, text string) (*Key, error) {
	text = strings.TrimSpace(text)
	if isLine(strings.Trim(text, `"'`)) {
		return parseLine(strings.Trim(text, `"'`))
	}
	if !strings.Contains(text, "://") {
		if _, err := os.Stat(text); err != nil && looksLikeSecret(text) {
			return nil, errors.New("the key is neither a file nor a whole line printed by `gavel keys export`. The value is not shown here, because it may be secret")
		}
		if key, err := readLineFile(text); key != nil || err != nil {
			return key, err
		}
	}
	s, err := keys.Load(ctx, text)
	if err != nil {
		return nil, err
	}
	return &Key{Signer: Signer{s}, ID: s.ID, File: text}, nil
}

// ClusterOfVariable returns the farm's id from $GAVEL_KEY, if that variable holds a line that gavel keys export has
// printed. Otherwise it returns zero. A plain key file names no farm. So a client that uses such a file while the
// variable is set expects the farm with this id.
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

// readLineFile returns the key from a file that contains an exported key line. For other files it returns nil.
func readLineFile(path string) (*Key, error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil // keys.Load says what is wrong
	}
	raw, err := farmdir.ReadFile(path, farmdir.MaxPublicKeyBytes)
	if err == nil {
		raw, err = userinput.Text(raw)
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

// Export returns the key in the file at path as an exported key line for the given cluster. If the key has no log key
// yet, Export creates one beside the file.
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
