package proof

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/proof/check"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/verify/dossier"
)

// ProofsFlag is the value of the flag --proof, which may be repeated.
type ProofsFlag struct{ Paths *[]string }

func (ProofsFlag) Repeatable()      {}
func (f ProofsFlag) Type() string   { return "string" }
func (f ProofsFlag) String() string { return strings.Join(*f.Paths, ", ") }

func (f ProofsFlag) Set(path string) error {
	if len(*f.Paths) > 0 && (path == "" || (*f.Paths)[0] == "") { // cli.Action refuses a single empty one
		return errors.New("a path is empty")
	}
	*f.Paths = append(*f.Paths, path)
	return nil
}

// isDownload reports whether a file should be verified as part of a downloaded release. That is the case if a release's
// proof lies beside it, and no flag or configured farm selects another check.
func (s *verifySettings) isDownload(c *cobra.Command, file string) bool {
	if slices.ContainsFunc(append(notForReleases, "proof", "farm"), c.Flags().Changed) || fetchproof.NamesBuild(file) || IsProof(file) {
		return false
	}
	_, unnamed := logins.Locate("")
	return unnamed != nil && farmdir.Named("") == "" && verifying.InFolder(file)
}

// notForReleases lists the flags of gavel verify that do not apply to a release.
var notForReleases = []string{"with", "alone", "open", "url", "dir", "key"}

// verifyRelease checks that the recipe of a tag's commit made a file, or all files of a folder.
func (s *verifySettings) verifyRelease(ctx context.Context, c *cobra.Command, args []string) error {
	if i := slices.IndexFunc(notForReleases, c.Flags().Changed); i >= 0 {
		return cli.Usage("the check of a release needs only its files and a clone: leave --%s out", notForReleases[i])
	}
	if len(args) > 1 {
		return cli.Usage("the check of a release takes one argument: gavel verify FOLDER, or gavel verify FILE --release TAG")
	}
	if err := s.refuseAddress(); err != nil {
		return err
	}
	fetchproof.TrustFarmHere(ctx, &s.request, s.invoice.farm)
	r := verifying.Request{Request: s.request, Tag: s.release, ByName: s.release == "", Source: s.source, Proofs: s.proofs, Online: s.online}
	r.File = args[0]
	r.Offline = c.Flags().Changed("online") && !s.online
	if err := r.SortAddresses(); err != nil {
		return cli.Usage("%w", err)
	}
	if byWorkflow, err := r.ByWorkflow(); err != nil {
		return fetchproof.Usage(err)
	} else if byWorkflow && !verifying.IsFolder(r.File) {
		return s.verifyWorkflow(ctx, cli.NewTerminal(c), r.File)
	}
	checked, err := r.Check(ctx)
	if none, ok := errors.AsType[*verifying.NoCloneError](err); ok {
		return cli.Refused(fetchproof.AdviseClone(none, r.File))
	}
	switch {
	case errors.Is(err, recipe.ErrNoRelease):
		return fetchproof.Show(cli.NewTerminal(c), r.File, &check.Report{Failures: []string{err.Error()}}, s.verbose, s.asJSON)
	case errors.Is(err, verifying.ErrOffline):
		return &cli.Exit{Code: client.ExitNoFarm, Err: err}
	case errors.As(err, new(*dossier.BadRequest)):
		return fetchproof.Usage(err)
	case err != nil:
		return cli.Refused(err)
	}
	checked.Close()
	return fetchproof.Show(cli.NewTerminal(c), checked.Report.OfTag(r.File), checked.Report, s.verbose, s.asJSON)
}

// verifyWorkflow verifies that a file was received by a CI job of the workflow that the policy names, in a run for the
// release's tag.
func (s *verifySettings) verifyWorkflow(ctx context.Context, t *cli.Terminal, file string) error {
	if len(s.proofs) != 1 || s.proofs[0] == "" {
		return cli.Usage("a policy with release_workflow needs one --proof: the one that the job wrote with gavel prove")
	}
	if s.online {
		return cli.Usage("--online needs a release with a recipe, whose commit names the farm's log: give a recent list with --status FILE")
	}
	r := check.Request{Request: s.request, Proof: s.proofs[0], Source: cmp.Or(s.source, "."), Tag: s.release}
	r.File = file
	report, err := r.Check(ctx)
	if err != nil {
		return fetchproof.Usage(err)
	}
	return fetchproof.Show(t, report.OfTag(file), report, s.verbose, s.asJSON)
}
