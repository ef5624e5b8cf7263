package access

import (
	"context"

	"gavel/api/client"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
)

const webHelp = `

With --web it remembers nothing, and needs no ADDRESS. It prints a link that logs
one browser in to the farm's pages, as your account:

  gavel login --web

The logs of your builds are encrypted. So that the pages can show them, --web
gives your log key to one coordinator, which can then read all your logs.
--no-logs withholds that key. Your signing key is never sent, and the pages can
neither submit nor spend.`

// loginWeb prints a one-time link, and says what the coordinator was given for it.
func loginWeb(ctx context.Context, t *cli.Terminal, farm, key string, logs bool) error {
	f, err := client.ConnectKey(ctx, farm, key)
	if err != nil {
		return err
	}
	defer f.Close()
	l, err := f.WindowLink(ctx, logs)
	if err != nil {
		return err
	}
	t.Print("%s", l.Link)
	t.Say("open this link within %s. It works once, and logs you in as %s for %s", words.LastingMillis(l.LinkMillis), l.Account, words.LastingMillis(l.LoginMillis))
	if logs {
		t.Say("%s got your log key, so it can read the logs of all your builds. It keeps the key in memory until the login ends. --no-logs withholds the key", l.Coordinator)
	} else {
		t.Say("%s got no key, so the pages show no logs; gavel logs does", l.Coordinator)
	}
	if len(l.Certificate) > 0 {
		t.Say("your browser will warn about the coordinator's own certificate. Accept it only if its SHA-256 fingerprint is %x", l.Certificate)
	}
	return nil
}
