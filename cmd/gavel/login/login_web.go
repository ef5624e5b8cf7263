package login

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
)

const webHelp = `

With --web it remembers nothing, and needs no ADDRESS. It prints a link that logs
one browser in to the farm's pages, as your account:

  gavel login --web

With the directory of a private farm and without --key, the login also holds the
account local, as which Bazel builds on the farm's machine.

The logs of your builds are encrypted. So that the pages can show them, --web
gives your log key to one coordinator, and through it to each other one that
your browser reaches. They can then read all your logs. --no-logs withholds that
key. Your signing key is never sent, and the pages can neither submit nor spend.`

// loginWeb prints a one-time login link for a browser. It also tells the user whether the coordinator received the
// user's log key.
func loginWeb(ctx context.Context, t *cli.Terminal, farm, key string, logs bool) error {
	at, err := logins.Locate(farm)
	if err != nil {
		return err
	}
	l, err := linkAs(ctx, at, key, logs)
	if err != nil {
		return err
	}
	var without error
	if key == "" && os.Getenv(logins.KeyVariable) == "" {
		without = addLocal(ctx, at, l, logs)
	}
	t.Print("%s", l.Link)
	t.Say("open this link within %s. It works once, and logs you in as %s for %s", words.LastingMillis(l.LinkMillis), l.Account, words.LastingMillis(l.LoginMillis))
	if without != nil {
		t.Say("this login does not show what Bazel built without a proxy: %v", without)
	}
	if logs {
		t.Say("%s got your log key, so it can read the logs of all your builds. It keeps the key in memory until the login ends. --no-logs withholds the key", l.Coordinator)
	} else {
		t.Say("%s got no key, so the pages show no logs; gavel logs does", l.Coordinator)
	}
	ui.SayFingerprints(t, l)
	return nil
}

func linkAs(ctx context.Context, at *logins.Place, key string, logs bool) (*gavelv1.WindowLoginResponse, error) {
	f, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.WindowLink(ctx, logs)
}

// addLocal extends a login link so that it also logs in the account named "local". It does nothing unless the farm's
// directory has that account's key.
func addLocal(ctx context.Context, at *logins.Place, l *gavelv1.WindowLoginResponse, logs bool) error {
	key := at.Dir.Key(farmdir.KeyLocal)
	if _, err := os.Stat(key); at.Dir == "" || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	local, err := linkAs(ctx, at, key, logs)
	if err != nil {
		return err
	}
	if local.Coordinator != l.Coordinator && !(local.Everywhere && l.Everywhere) {
		return errors.New("the two login links came from different coordinators, but must come from the same one: run the command again")
	}
	_, query, _ := strings.Cut(local.Link, "?")
	l.Link, l.Account = l.Link+"&"+query, l.Account+" and "+local.Account
	return nil
}
