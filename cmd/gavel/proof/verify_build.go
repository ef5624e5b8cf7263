package proof

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/display/words"
	"gavel/internal/proof/check"
	"gavel/verify/dossier"
)

// verifyBuild checks a file against the summary of a build that is named by its id. Without a file it downloads
// the build's outputs and checks each of them.
func (s *verifySettings) verifyBuild(ctx context.Context, c *cobra.Command, id string, files []string) error {
	others := []string{"with", "alone", "url", "dir", "proof"}
	if i := slices.IndexFunc(others, c.Flags().Changed); i >= 0 {
		return cli.Usage("--%s cannot be used with a build id", others[i])
	}
	t, account := cli.NewTerminal(c), s.request.Key
	s.request.Key = ""
	n, err := fetchproof.Summary(ctx, t, &s.request, s.invoice.farm, account, id, len(files) > 0)
	if err != nil {
		return err
	}
	s.build = filepath.Base(filepath.Dir(s.request.Bundle)) // attestations are saved under their build's id
	if n != nil {
		defer n.Farm.Close()
		s.today, s.refuted = n.Today(), n.Report.WithdrawnBy
		s.failedTests = n.Report.FailedTests()
		if s.open != "" || s.source != "" { // --open and --source read a worker's attestation
			if s.request.Bundle, err = n.Attestation(filepath.Dir(s.request.Bundle)); err != nil {
				return err
			}
		}
	}
	if len(files) > 0 {
		return s.verifyBundle(ctx, t, files[0])
	}
	dir, err := os.MkdirTemp("", "gavel-verify-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	stop := t.During(ctx, "checking the outputs")
	weakest, err := s.checkOutputs(ctx, n, dir)
	stop()
	if err != nil {
		return err
	}
	return weakest.Show(t, s.verbose, s.asJSON)
}

// checkOutputs downloads and verifies all outputs of a build, and returns the check with the worst result. For a build
// without outputs it verifies the manifest, which the summary then covers.
func (s *verifySettings) checkOutputs(ctx context.Context, n *fetchproof.Named, dir string) (weakest *fetchproof.Bundle, err error) {
	name, outputs := "build "+client.ShortID(n.Report.Build), n.Report.Outputs
	if len(outputs) == 0 {
		s.request.File = filepath.Join(filepath.Dir(s.request.Bundle), dossier.FileManifest)
		return s.check(ctx, name+", which has made no file")
	}
	if err := n.Farm.DownloadUnchecked(ctx, n.ID, dir); err != nil {
		return nil, err
	}
	var paths []string
	for _, o := range outputs {
		paths = append(paths, o.Path)
	}
	if s.outputs, err = check.HashOutputs(dir, paths); err != nil {
		return nil, fetchproof.Usage(err)
	}
	files, err := (&check.Request{Request: s.request, AllOutputs: s.outputs}).Representatives(dir)
	if err != nil {
		return nil, fetchproof.Usage(err)
	}
	today, source, job := s.today, s.source, s.job
	var ofNoStep bool // of weakest
	for _, file := range files {
		s.today, s.source, s.job = nil, "", ""
		if file.AskSteps {
			s.today, s.source, s.job = today, source, job
		}
		s.request.File, s.ofNoStep = filepath.Join(dir, filepath.FromSlash(file.Path)), file.OfNoStep
		b, err := s.check(ctx, fmt.Sprintf("%s of %s", file.Path, name))
		if err != nil || !b.Genuine() {
			return b, err
		}
		// On a tie a row's report is shown, because it has the steps and the caveats.
		if weakest == nil || weaker(b, weakest) || ofNoStep && !weaker(weakest, b) {
			weakest, ofNoStep = b, file.OfNoStep
		}
	}
	if len(outputs) > 1 && weakest.Confirmed() {
		weakest.Name = fmt.Sprintf("all %s of %s", words.Count(len(outputs), "file"), name)
	}
	return weakest, nil
}

// weaker reports whether file a is less well verified than file b. An unconfirmed file is weaker than a confirmed one.
// Otherwise the file for which fewer machines vouch is weaker.
func weaker(a, b *fetchproof.Bundle) bool {
	if a.Verified() != b.Verified() {
		return b.Verified()
	}
	if a.Confirmed() != b.Confirmed() {
		return b.Confirmed()
	}
	return a.Count.Machines < b.Count.Machines
}
