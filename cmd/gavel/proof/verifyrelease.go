package proof

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/proving"
	"gavel/cmd/gavel/internal/releasing"
)

// proofsFlag is --proof. It can be repeated, and has the type under which it was released.
type proofsFlag struct{ paths *[]string }

func (f proofsFlag) Type() string   { return "string" }
func (f proofsFlag) String() string { return strings.Join(*f.paths, ", ") }

func (f proofsFlag) Set(path string) error {
	if len(*f.paths) > 0 && (path == "" || (*f.paths)[0] == "") { // cli.Action refuses a single empty one
		return errors.New("a path is empty")
	}
	*f.paths = append(*f.paths, path)
	return nil
}

// verifyRelease checks that the recipe of a tag's commit made a file.
func (s *verifySettings) verifyRelease(ctx context.Context, c *cobra.Command, args []string) error {
	others := []string{"with", "alone", "open", "url", "dir", "farm", "key"}
	if i := slices.IndexFunc(others, c.Flags().Changed); i >= 0 {
		return cli.Usage("--release works offline, with a proof and a clone: leave --%s out", others[i])
	}
	if len(args) > 1 {
		return cli.Usage("--release takes one FILE: gavel verify FILE --release TAG")
	}
	r := releasing.Request{Request: s.request, Tag: s.release, Source: s.further.source, Proofs: s.proofs}
	r.File = args[0]
	checked, err := r.Check(ctx)
	if err != nil {
		return err
	}
	checked.Commit.Close()
	return proving.Show(cli.NewTerminal(c), checked.Report.OfTag(r.File), checked.Report, s.verbose, s.asJSON)
}
