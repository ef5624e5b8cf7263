package fetchproof

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
	"gavel/internal/logins"
	"gavel/internal/proof/check"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// NamesBuild reports whether an argument is a build's id or a prefix of one. It returns false if a file of that name
// exists.
func NamesBuild(word string) bool {
	_, err := os.Lstat(word)
	return shortid.Valid(word) && errors.Is(err, fs.ErrNotExist)
}

// WholePath completes a short id in the path of a bundle, as in attestations/1a2b3c4d/summary.sigstore.json.
func WholePath(path string) (string, error) {
	dir := filepath.Dir(path)
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) || !shortid.Valid(filepath.Base(dir)) {
		return path, nil
	}
	id, err := savedID(filepath.Dir(dir), filepath.Base(dir))
	if id == "" {
		return path, err
	}
	return filepath.Join(filepath.Dir(dir), id, filepath.Base(path)), nil
}

// savedID returns the id of the build with these first digits whose attestations are in dir, or "".
func savedID(dir, digits string) (string, error) {
	found := shortid.InDir(dir, digits)
	switch len(found) {
	case 0:
		return "", nil
	case 1:
		return found[0], nil
	}
	return "", cli.Refused(shortid.Ambiguous("builds", digits, found))
}

// Named is a build that a user has named by its id.
type Named struct {
	Farm   *client.Farm
	ID     [32]byte
	Report *client.Report
}

// Find connects to the farm and finds the newest try of a request, which must have a result. The caller closes the farm unless there is an error.
func Find(ctx context.Context, at *logins.Place, key, digits string) (_ *Named, err error) {
	n := &Named{}
	if n.Farm, err = client.ConnectAt(ctx, at, key); err != nil {
		return nil, err
	}
	if n.ID, err = n.Farm.Build(ctx, digits); err == nil {
		n.ID, err = n.Farm.LastTry(ctx, n.ID)
	}
	if err == nil {
		n.Report, err = n.Farm.Report(ctx, n.ID)
	}
	switch r := n.Report; {
	case err != nil:
	case r.State != build.Settled.String() && r.State != build.Pricing.String():
		err = cli.Refused(fmt.Errorf("build %s has not ended: `gavel wait %[1]s` waits for it", digits))
	case r.Status == "":
		err = cli.Refused(fmt.Errorf("build %s has no result: its verdict is %s", digits, r.Verdict))
	}
	if err != nil {
		n.Farm.Close()
		return nil, err
	}
	return n, nil
}

// Summary prepares r for checking the farm's signed summary of one build. It finds the build whose id begins with
// `digits`. It then sets r.Bundle to the summary's file, and r's trusted farm to the build's farm.
//
// It asks the running farm, so that a withdrawn result is detected. If the farm is down and orSaved is true, it uses
// the attestations that were saved on this machine, and returns a nil Named.
func Summary(ctx context.Context, t *cli.Terminal, r *dossier.Request, farm, key, digits string, orSaved bool) (*Named, error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	at.Recoveries = r.Recoveries
	n, err := Find(ctx, at, key, digits)
	if err != nil {
		if !orSaved || at.Dir == "" || !errors.Is(err, api.ErrNoCluster) {
			return nil, err
		}
		id, ambiguous := savedID(at.Dir.Attestations(""), digits)
		if id == "" {
			return nil, errors.Join(ambiguous, err)
		}
		t.Say("The farm does not answer, so gavel checks the saved attestations. They do not show a later withdrawal.")
		r.Bundle = filepath.Join(at.Dir.Attestations(id), dossier.FileSummary)
		if r.Cluster == "" && r.Genesis == "" && !at.FoundHere() {
			r.Genesis = at.Dir.Genesis()
		}
		return nil, nil
	}
	if r.Bundle = n.Report.Summary; r.Bundle == "" {
		n.Farm.Close()
		if n.Report.Unsaved {
			return nil, cli.Refused(fmt.Errorf("you may not write to %s. Save the attestations with `gavel download %s --inputs DIR`, and give the attestation in DIR as BUNDLE", n.Farm.Dir.Attestations(""), digits))
		}
		return nil, cli.Refused(fmt.Errorf("the farm's log has no summary of build %s yet: try again in a moment", digits))
	}
	cluster := n.Farm.Cluster()
	n.Farm.Pin(r)
	r.Recoveries = append(r.Recoveries, n.Farm.Rosters().RecoveryID(cluster)) // the connection takes only accepted ones
	return n, nil
}

// Today returns a function that asks the farm for the current status of the build steps behind one of this build's
// files. Unlike a saved attestation, the answer shows whether a result has been withdrawn since.
func (n *Named) Today() check.Today {
	steps := StepsOf(n.Farm)
	return func(ctx context.Context, r *check.Request, file lineage.Sum) (*lineage.Proof, string, error) {
		if r.Checkout == nil {
			p, _, err := gather.File(ctx, steps, file, lineageclient.OptionsOf(n.ID))
			return lineageclient.Shown(p, err)
		}
		p, _, err := steps.find(ctx, r, file, lineageclient.OptionsOf(n.ID))
		return lineageclient.Shown(p, err)
	}
}

// Attestation returns the path in dir of the attestation of a worker that got the delivered result.
func (n *Named) Attestation(dir string) (string, error) {
	workers := []string{n.Report.Winner}
	for _, seat := range append(n.Report.Validators, n.Report.Panel...) {
		if seat.Agreed {
			workers = append(workers, seat.Worker)
		}
	}
	for _, worker := range append(workers[1:], workers[0]) { // the builder is last, because it may be a forger
		path := filepath.Join(dir, worker+dossier.BundleSuffix)
		if _, err := os.Stat(path); err == nil && !strings.HasSuffix(path, dossier.FileSummary) {
			return path, nil
		}
	}
	return "", cli.Refused(fmt.Errorf("the farm has no worker attestation for build %s", client.ShortID(n.Report.Build)))
}
