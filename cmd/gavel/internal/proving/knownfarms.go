package proving

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	"gavel/api/client/access"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
	"gavel/verify/dossier"
)

// ReadTrust adds to a request the farms that the user has named: by the directory in --farm, by the environment, and by
// a saved login. It leaves out ./farm, because that directory could have come with the file that is being checked.
func ReadTrust(r *dossier.Request, farmFlag string) {
	r.ReadEnvironment()
	if farmFlag != "" {
		r.AddOwn(farmFlag) // an address is no word of the user about the id
	}
	if id := access.ClusterOfVariable(); id != [32]byte{} {
		r.Known = append(r.Known, id)
	}
	if l, _ := access.ReadLogin(); l != nil { // a damaged login names no farm
		if id, err := access.ParseCluster(l.Cluster); err == nil {
			r.Known = append(r.Known, id)
		}
	}
}

// IsNamed reports whether the user has named the farm that answers at a place.
func IsNamed(at *access.Place) bool {
	if at.Chosen() {
		return true
	}
	var named, here dossier.Request
	ReadTrust(&named, "")
	return here.AddOwn(string(at.Dir)) && slices.Contains(named.Known, here.Own[0])
}

// askHereTimeout limits the wait for the farm of ./farm in a check that needs no farm. It runs on this machine.
const askHereTimeout = time.Second

// TrustFarmHere makes the farm of ./farm the user's own, if no other farm is named and that one runs on this machine.
func TrustFarmHere(ctx context.Context, r *dossier.Request, farmFlag string) {
	at, err := access.Locate(farmFlag)
	if err != nil || !at.FoundHere() || !at.Chosen() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askHereTimeout)
	defer cancel()
	if farm, err := client.ConnectAt(ctx, at, ""); err == nil {
		trustConnected(r, at, farm)
		farm.Close()
	}
}

// trustConnected adds a farm that has answered to the farms that a request trusts, if the user has chosen it.
func trustConnected(r *dossier.Request, at *access.Place, farm *client.Farm) {
	if !at.Chosen() {
		return
	}
	id := farm.Cluster()
	if at.Dir != "" {
		r.Own = append(slices.Clip(r.Own), id)
	} else {
		r.Known = append(slices.Clip(r.Known), id)
	}
}

// pinConnected is like trustConnected, but also refuses evidence of any other farm, unless the request names one.
func pinConnected(r *dossier.Request, at *access.Place, farm *client.Farm) {
	trustConnected(r, at, farm)
	if r.Cluster == "" && r.Genesis == "" && at.Chosen() {
		r.Cluster = fmt.Sprintf("%x", farm.Cluster())
	}
}

// WholeCluster expands an abbreviated cluster id, as reports print it, to the full id. It returns any other text
// unchanged.
//
// A forger can create a farm whose id has the same prefix. So the prefix only selects among the farms that the user has
// named: see ReadTrust.
func WholeCluster(text, farmFlag string) (string, error) {
	if _, whole := shortid.Whole(text); whole || !shortid.Valid(text) {
		return text, nil
	}
	var named dossier.Request
	ReadTrust(&named, farmFlag)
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
