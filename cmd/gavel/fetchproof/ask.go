package fetchproof

import (
	"context"
	"fmt"
	"os"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/proof/check"
)

// Question is a request from the command line to get the proof of a file from a farm and check it.
type Question struct {
	check.Request
	Farm, Account string // as --farm and --key have them
	Provenances   bool   // see Gather
	// Advice is a hint for the user, which is appended to the error message if no farm can be reached.
	Advice string
}

// Ask connects to the farm and calls Gather. If no key is named and the default account has no proof, it tries the
// account "local", as which Bazel builds without a proxy. It adds the farms that the user trusts to q.Request. Unless
// there is an error, the caller must close the returned farm.
func (q *Question) Ask(ctx context.Context, t *cli.Terminal) (*client.Farm, *Gathered, error) {
	if err := checkRegular(q.File); err != nil {
		return nil, nil, err
	}
	at, err := logins.Locate(q.Farm)
	if err != nil {
		return nil, nil, q.advise(err)
	}
	at.Recoveries = q.Recoveries
	logins.ReadTrust(&q.Request.Request, q.Farm)
	farm, g, err := q.askAs(ctx, t, at, q.Account)
	local := q.localKey(at)
	if err != nil || g.Proof != nil || local == "" {
		return farm, g, err
	}
	other, more, err := q.askAs(ctx, t, at, local)
	if err == nil && more.Proof == nil && !more.pending {
		other.Close()
		return farm, g, nil
	}
	farm.Close()
	return other, more, err
}

// localKey returns the path of the key of the account "local". It returns "" if the user has named a key, or cannot
// read that file.
func (q *Question) localKey(at *logins.Place) string {
	if q.Account != "" || at.Dir == "" {
		return ""
	}
	local := at.Dir.Key(farmdir.KeyLocal)
	if _, err := os.ReadFile(local); err != nil {
		return ""
	}
	return local
}

func (q *Question) askAs(ctx context.Context, t *cli.Terminal, at *logins.Place, key string) (*client.Farm, *Gathered, error) {
	farm, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return nil, nil, q.advise(err)
	}
	t.Watch(farm)
	farm.Pin(&q.Request.Request)
	g, err := Gather(ctx, farm, q.Request, q.Provenances)
	if err != nil {
		farm.Close()
		return nil, nil, err
	}
	return farm, g, nil
}

func (q *Question) advise(err error) error {
	if q.Advice == "" {
		return err
	}
	if strings.HasSuffix(err.Error(), "?") {
		return fmt.Errorf("%w %s", err, q.Advice)
	}
	return fmt.Errorf("%w. %s", err, q.Advice)
}
