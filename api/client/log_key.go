package client

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/kballard/go-shellquote"

	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
)

// requesterKeyError returns the error for a user who may not read the key of the farm's requester.
func requesterKeyError(dir farmdir.Dir, key string) error {
	quoted := shellquote.Join(string(dir))
	return fmt.Errorf("you may not read the farm's requester key, %s: it belongs to another user. Nothing was sent. Use a key of your own: `gavel keys new mykey`, "+
		"`gavel account open NAME --key mykey --farm %s`, and then --key mykey with each command. The farm's owner can give the account credits: `gavel account mint NAME 100 --farm %s`", key, quoted, quoted)
}

// adminKeyError returns the error for a user who cannot read the admin's key in the farm's directory.
func adminKeyError(err error) error {
	return fmt.Errorf("only the farm's admin may run this command, but the admin's key cannot be used: %w. Nothing was sent. Ask the farm's owner to run the command, or give the admin's key with --key", err)
}

// publicLogKey returns the public key to which this account's build logs are encrypted; see LogKey.
func (f *Farm) publicLogKey() (public [32]byte, err error) {
	k, err := f.LogKey()
	if err != nil {
		return public, err
	}
	return k.Public(), nil
}

// LogKey returns the private key that decrypts this account's build logs. If the account's key is a file, LogKey looks for a log key file beside that
// file, and then for the farm's shared log key. If the farm has no shared key or the user may not read it, LogKey creates the account's own file.
func (f *Farm) LogKey() (*seal.PrivateKey, error) {
	if f.lineLogKey != nil {
		return f.lineLogKey, nil
	}
	k, err := seal.ReadKey(f.logKey)
	if errors.Is(err, fs.ErrNotExist) && f.logKey != f.File.Requester.LogKey {
		if f.File.Requester.LogKey != "" {
			k, err = seal.ReadKey(f.File.Requester.LogKey)
		}
		if f.File.Requester.LogKey == "" || errors.Is(err, fs.ErrPermission) {
			k, err = logins.LogKeyAt(f.logKey)
		}
	}
	if err != nil {
		return nil, refusal.Unsubmitted(fmt.Errorf("loading the key for the build's log: %w", err))
	}
	return k, nil
}

// kmsLogKey returns the path of the log key for a signing key in a KMS. A log key is normally stored beside the signing
// key's file, but a KMS key has no file.
func kmsLogKey(kept farmdir.Dir, key [32]byte) string {
	return kept.Node("log-" + hex.EncodeToString(key[:8]))
}

// PassLogKey copies the log key of the current signing key to the key that replaces it, so that the logs of earlier
// builds stay readable. `next` is the new key's file or URI, and id is the new key's hash. PassLogKey does nothing if
// the current key has no log key of its own. It never overwrites a log key that the new key already has.
func (f *Farm) PassLogKey(next string, id [32]byte) error {
	k := f.lineLogKey
	if k == nil {
		var err error
		if k, err = seal.ReadKey(f.logKey); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
	}
	path := next + logins.LogKeySuffix
	if strings.Contains(next, "://") {
		kept := logins.Keep(f.Cluster())
		if err := os.MkdirAll(string(kept), 0o700); err != nil {
			return err
		}
		path = kmsLogKey(kept, id)
	}
	if has, err := seal.ReadKey(path); err == nil && has.Public() != k.Public() {
		return fmt.Errorf("%s is another log key", path)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return seal.WriteKey(path, k)
}
