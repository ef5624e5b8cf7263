package fetchproof

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
	"gavel/internal/logins"
	"gavel/verify/dossier"
)

// askHereTimeout limits the wait for the farm of ./farm in a check that needs no farm. It runs on this machine.
const askHereTimeout = time.Second

// TrustFarmHere makes the farm of ./farm the user's own, if it runs on this machine, and neither --farm nor
// GAVEL_FARM names another.
func TrustFarmHere(ctx context.Context, r *dossier.Request, farmFlag string) {
	at, err := logins.Locate(farmFlag)
	if err != nil || !at.FoundHere() || !at.Chosen() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askHereTimeout)
	defer cancel()
	if farm, err := client.ConnectAt(ctx, at, ""); err == nil {
		farm.Trust(r)
		farm.Close()
	}
}

// WholeCluster expands an abbreviated cluster id, as reports print it, to the full id. It returns any other text
// unchanged.
//
// A forger can create a farm whose id has the same prefix. So the prefix only selects among the farms that the user has
// named: see logins.ReadTrust.
func WholeCluster(text, farmFlag string) (string, error) {
	if _, whole := shortid.Whole(text); whole || !shortid.Valid(text) {
		return text, nil
	}
	var named dossier.Request
	logins.ReadTrust(&named, farmFlag)
	var found []string
	for _, id := range slices.Concat(named.Known, named.Own) {
		if whole := hex.EncodeToString(id[:]); strings.HasPrefix(whole, strings.ToLower(text)) && !slices.Contains(found, whole) {
			found = append(found, whole)
		}
	}
	switch len(found) {
	case 0:
		return "", cli.Refused(fmt.Errorf("--cluster %s is only the start of an id, and a forged farm could have the same start. "+
			"Give all 64 digits, which `gavel cluster status` prints, or name your farm's directory with --farm or GAVEL_FARM", text))
	case 1:
		return found[0], nil
	}
	return "", cli.Refused(shortid.Ambiguous("farms", text, found))
}
