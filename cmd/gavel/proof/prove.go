package proof

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/durable"
	"gavel/internal/base/recoveryids"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/proof/requirement"
)

// proveSettings are the flags of gavel prove.
type proveSettings struct {
	fetchproof.Question
	to, provenance             string
	statement, verbose, asJSON bool
}

// ProveCommand returns the command gavel prove.
func ProveCommand() *cobra.Command {
	var s proveSettings
	c := &cobra.Command{
		Use:   "prove FILE",
		Short: "write the proof of a file, with which anybody can verify it offline",
		Long: `Finds FILE by its digest, and writes all steps that led to it into one file,
with the farm's evidence for each. Ship that file with FILE.

  gavel prove bazel-bin/app -o app.proof --source .
  gavel verify app --proof app.proof --source CLONE --cluster ID  # offline

With --source the proof names the commit that this clone has checked out.

The proof includes the commands and the environment of the file's own steps,
and the names and digests of their inputs. Of a command that was submitted with
--withhold it has only the digest. Of other actions in the same shifts it has
only digests and the paths of outputs.

gavel checks the proof and prints what gavel verify would, with the same --strict
and --validators. If the check fails, it writes nothing.

--provenance also writes the file's SLSA provenance, for cosign. It names the CI
job that had the file. --statement writes only the signed statement of one
action, by default to standard output. Name the action by a file that it made,
or as BUILD or BUILD/ROW.

  gavel prove bazel-bin/app --provenance app.sigstore.json
  gavel prove bazel-bin/lib/a.o --statement -o a.sigstore.json

Exit status:
  0  the proof is written, and the file passes gavel verify
  1  something is wrong with the file, or the farm signs no statement
  2  wrong usage, or a file cannot be read or written
  3  the evidence is genuine, but too little
  4  the farm does not answer`,
		Args: cli.Wants("FILE"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			s.File = args[0]
			if s.statement {
				return s.writeStatement(ctx, cli.NewTerminal(c))
			}
			return s.prove(ctx, cli.NewTerminal(c))
		}),
	}
	cli.FarmFlag(c, &s.Farm)
	cli.KeyFlag(c, &s.Account)
	f := c.Flags()
	f.StringVarP(&s.to, "output", "o", "", "write the proof to this `FILE` (default: NAME.proof in the working directory)")
	f.StringVar(&s.Source, "source", "", "the `CLONE` from which FILE was built")
	f.StringVar(&s.Job, "job", "", check.JobUsage)
	f.StringVar(&s.provenance, "provenance", "", "also write the SLSA provenance to this `FILE`")
	f.BoolVar(&s.statement, "statement", false, "write the statement of one action, and no proof")
	f.BoolVar(&s.Provenances, "builders", false, "add the workers' own attestations, which a policy with builders needs")
	check.BarFlags(fetchproof.FlagSet{FlagSet: f}, &s.Request.Request)
	f.Var(recoveryids.Flag{IDs: &s.Recoveries}, "recovery", recoveryids.FlagUsage)
	f.BoolVarP(&s.verbose, "verbose", "v", false, "also list all steps with their commands, and all inputs")
	f.BoolVar(&s.asJSON, "json", false, "print what verify --json prints")
	return c
}

func (s *proveSettings) prove(ctx context.Context, t *cli.Terminal) error {
	if s.to == "" {
		s.to = filepath.Base(s.File) + ".proof"
	}
	if err := checkReplaceable(s.to, "proof", lineage.IsProof); err != nil {
		return cli.Refused(fmt.Errorf("%w: nothing was written. Name another file with -o", err))
	}
	if err := checkReplaceable(s.provenance, "statement", isBundle); err != nil {
		return cli.Refused(fmt.Errorf("%w: nothing was written. Name another file with --provenance", err))
	} else if filepath.Clean(s.provenance) == filepath.Clean(s.to) {
		return cli.Usage("the proof and the provenance must be written to different files")
	}
	farm, g, err := s.Ask(ctx, t)
	if err != nil {
		return err
	}
	defer farm.Close()
	if !g.Report.Verified() {
		t.Say("%s is not written, because the file is not verified", s.to)
	} else if err := s.write(t, g); err != nil {
		return err
	}
	return fetchproof.Show(t, s.File, g.Report, s.verbose, s.asJSON)
}

// write writes the proof of a verified file, and the provenance that --provenance asks for.
func (s *proveSettings) write(t *cli.Terminal, g *fetchproof.Gathered) error {
	if s.provenance != "" {
		if len(g.Proof.Provenance) == 0 {
			return &cli.Exit{Code: client.ExitFailed, Err: errors.New("the farm returned no provenance, so nothing was written")}
		}
		if err := farmdir.WriteFile(s.provenance, g.Proof.Provenance, durable.Ordinary); err != nil {
			return cli.Refused(err)
		}
		t.Say("wrote %s, the file's SLSA provenance", s.provenance)
	}
	size, err := fetchproof.Write(s.to, g.Proof, durable.Ordinary)
	if err != nil {
		return cli.Refused(err)
	}
	t.Say("wrote %s, %s", s.to, words.Size(size))
	t.Say("warning: the proof includes the commands and the environment of the file's own steps, unless they are withheld. Look for secrets in them before you publish it")
	return nil
}

// checkReplaceable returns an error unless the file at path may be overwritten. That is so if the file is absent or
// empty, or if the function `is` recognises its first bytes. kind is the name of the recognised format in the error
// message.
//
// The check keeps a mistyped flag from destroying another file, such as the one for which the user wants a proof.
func checkReplaceable(path, kind string, is func(start []byte) bool) error {
	info, err := os.Stat(path)
	switch {
	case err != nil: // writing reports all but a new name
		return nil
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", path)
	}
	start, err := startOf(path)
	if err == nil && len(start) > 0 && !is(start) {
		err = fmt.Errorf("%s exists and is not a %s", path, kind)
	}
	return err
}

// startOf returns the first 64 bytes of a file, which are enough to recognise its format.
func startOf(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, 64))
}

// isBundle reports whether start, the beginning of a file, looks like a Sigstore bundle that the farm wrote.
func isBundle(start []byte) bool { return bytes.HasPrefix(start, []byte(`{"dsseEnvelope":`)) }

// writeStatement is gavel prove --statement.
func (s *proveSettings) writeStatement(ctx context.Context, t *cli.Terminal) error {
	if s.Source != "" || s.Job != "" || s.provenance != "" || s.Provenances || s.verbose || s.Bar() != (requirement.Bar{}) {
		return cli.Usage("--statement writes no proof, so it cannot be used with --source, --provenance, --builders, --strict, --validators or -v")
	}
	if err := checkReplaceable(s.to, "statement", isBundle); err != nil {
		return cli.Refused(fmt.Errorf("%w: nothing was written. Name another file with -o", err))
	}
	got, err := s.Statement(ctx, t)
	if err != nil {
		return err
	}
	if s.to == "" {
		_, err = fmt.Fprintf(t.Out, "%s\n", got.Bundle)
		return err
	}
	if err := farmdir.WriteFile(s.to, got.Bundle, durable.Ordinary); err != nil {
		return cli.Refused(err)
	}
	t.Say("wrote %s, the statement of step %s. It includes the step's command and environment, unless they are withheld", s.to, provenance.Name(got.Step))
	return nil
}
