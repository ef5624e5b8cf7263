package proof

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"gavel/api/client"
	"gavel/api/client/farmdir"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/proving"
	"gavel/internal/base/durable"
	"gavel/internal/proof/provenance"
)

// isBundle reports whether a file begins as the farm's statements do.
func isBundle(start []byte) bool { return bytes.HasPrefix(start, []byte(`{"dsseEnvelope":`)) }

// writeStatement is gavel prove --statement.
func (s *proveSettings) writeStatement(ctx context.Context, t *cli.Terminal) error {
	if s.Source != "" || s.provenance != "" || s.Provenances || s.verbose {
		return cli.Usage("--statement writes no proof, so it cannot be used with --source, --provenance, --builders or -v")
	}
	if err := replaceable(s.to, "statement", isBundle); err != nil {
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

// writeProvenance is gavel prove --provenance. Other tools would accept the bundle, so a file that fails gets none.
func (s *proveSettings) writeProvenance(t *cli.Terminal, g *proving.Gathered) error {
	switch {
	case s.provenance == "":
		return nil
	case !g.Report.Verified():
		t.Say("%s is not written, because the file is not verified", s.provenance)
		return nil
	case len(g.Proof.Provenance) == 0:
		return &cli.Exit{Code: client.ExitFailed, Err: errors.New("the farm returned no provenance, so only the proof was written")}
	}
	if err := farmdir.WriteFile(s.provenance, g.Proof.Provenance, durable.Ordinary); err != nil {
		return cli.Refused(err)
	}
	t.Say("wrote %s, the file's SLSA provenance", s.provenance)
	return nil
}
