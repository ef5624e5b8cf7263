package proof

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/farmdir"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/verifying"
	"gavel/verify/dossier"
)

// verifyFile verifies all build steps that led to a file, using a proof file or the farm. It uses only the file's
// digest, and never interprets its content.
func (s *verifySettings) verifyFile(ctx context.Context, c *cobra.Command, file string) error {
	needBundle := []string{"with", "alone", "open", "url", "dir"}
	if i := slices.IndexFunc(needBundle, c.Flags().Changed); i >= 0 {
		return cli.Usage("--%s needs both BUNDLE and FILE, but only one argument was given: gavel verify BUNDLE FILE", needBundle[i])
	}
	if s.proof != "" {
		if c.Flags().Changed("key") {
			return cli.Usage("--proof works offline: leave --key out. --cluster ID says which farm you trust")
		}
		if err := s.refuseAddress(); err != nil {
			return err
		}
		fetchproof.TrustFarmHere(ctx, &s.request, s.invoice.farm)
	}
	t, r := cli.NewTerminal(c), check.Request{Request: s.request, Proof: s.proof, Source: s.source, Job: s.job}
	r.File, r.Key = file, ""
	var report *check.Report
	var err error
	if s.proof != "" {
		report, err = r.Check(ctx)
	} else {
		report, err = s.ask(ctx, t, r)
	}
	if err != nil {
		return fetchproof.Usage(err)
	}
	report.InRelease = report.InRelease || verifying.InFolder(file)
	return fetchproof.Show(t, file, report, s.verbose, s.asJSON)
}

// ask fetches a file's proof from the farm and checks it. If there is no proof and the file itself is a proof or is
// named like a bundle, it returns a usage error, because the user probably left out the file to check.
func (s *verifySettings) ask(ctx context.Context, t *cli.Terminal, r check.Request) (*check.Report, error) {
	q := fetchproof.Question{
		Request: r, Farm: s.invoice.farm, Account: s.request.Key, Provenances: r.Policy != "",
		Advice: "To verify without a farm, give --proof PROOF, or BUNDLE FILE. For a file of a release, download release.proof into its directory",
	}
	if verifying.InFolder(r.File) {
		q.Advice = "No farm is needed: " + check.AsRelease
	}
	farm, g, err := q.Ask(ctx, t)
	if err == nil {
		farm.Close()
	}
	switch unknown := err != nil || g.Proof == nil; {
	case unknown && strings.HasSuffix(r.File, dossier.BundleSuffix):
		return nil, cli.Usage("FILE is missing: gavel verify BUNDLE FILE")
	case unknown && IsProof(r.File):
		return nil, misplaced(r.File)
	case err != nil && cli.StatusOf(err) == client.ExitNoFarm && holdsNoFarm(q.Farm):
		return nil, cli.Refused(err) // the releases gave status 2 for one argument
	case err != nil:
		return nil, err
	}
	return g.Report, nil
}

// holdsNoFarm reports whether --farm or its default names a directory without a farm.
func holdsNoFarm(flag string) bool {
	dir, err := farmdir.Find(flag)
	if err == nil {
		_, err = os.Stat(dir.File())
	}
	return errors.Is(err, fs.ErrNotExist)
}

// IsProof reports whether a path is a regular file that begins as a proof does.
func IsProof(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	start, err := startOf(path)
	return err == nil && lineage.IsProof(start)
}

func misplaced(proof string) error {
	return cli.Usage("%s is a proof, so give it with --proof: gavel verify FILE --proof %[1]s", proof)
}
