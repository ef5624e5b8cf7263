package login

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/internal/logins"
	"gavel/verify/keys"
)

// keyForAccount returns the key for gavel login --open. That is the given key, or else a file for this farm and name. The
// file is made before the farm sees the key, so a second try continues with the same key.
func keyForAccount(ctx context.Context, cluster [32]byte, name, given string) (string, error) {
	if err := cli.CheckName("an account", name); err != nil {
		return "", err
	}
	if given != "" {
		return given, checkReplacesNoKey(ctx, given)
	}
	if cluster == [32]byte{} {
		return "", cli.Usage("--open needs the farm's id: add --cluster ID. The farm's founder has the whole line, and gavel cluster status prints the id on her machine")
	}
	path, err := logins.KeyPath(cluster, name)
	if err != nil {
		return "", cli.Refused(err)
	}
	if err := checkReplacesNoKey(ctx, path); err != nil {
		return "", err
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return path, nil // loading the key reports any other error
	}
	if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
		_, err = keys.Create(path, keys.Ed25519)
	}
	if err != nil {
		return "", cli.Refused(fmt.Errorf("making your key: %w. Nothing was sent", err))
	}
	return path, nil
}

// checkReplacesNoKey refuses to go on if the saved login has another key. The login may be the only copy of that key.
func checkReplacesNoKey(ctx context.Context, key string) error {
	saved, err := logins.ReadLogin()
	if err != nil {
		return cli.Refused(err)
	}
	if saved == nil || sameKey(ctx, saved.Key, key) {
		return nil
	}
	fate := "That key then stays in " + saved.Key
	if !filepath.IsAbs(saved.Key) {
		fate = "The login may have the only copy of that key, so save gavel/login.json of your configuration directory before"
	}
	return cli.Refused(fmt.Errorf("you are logged in to %s with another key, and --open never replaces a key: nothing was done. To use a new key, run gavel logout first. %s", strings.Join(saved.Farm, ","), fate))
}

func sameKey(ctx context.Context, a, b string) bool {
	first, err := logins.LoadKey(ctx, a)
	if err != nil {
		return false
	}
	second, err := logins.LoadKey(ctx, b)
	return err == nil && first.ID == second.ID
}

// openOnce opens an account, unless the key has that account already.
func openOnce(ctx context.Context, f *client.Farm, t *cli.Terminal, own *logins.Key, name string) error {
	if self, err := f.Farm().Self(ctx, &gavelv1.SelfRequest{}); err == nil && self.Known && self.Name == name {
		t.Say("account %s is open already", name)
	} else if err := account.Open(ctx, f, t, own, name); err != nil {
		return err
	}
	if own.File != "" {
		t.Say("its key is %s. Keep a copy, because only that key can spend the account's credits", own.File)
	}
	return nil
}
