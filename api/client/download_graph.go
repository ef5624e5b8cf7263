package client

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/shortid"
	"gavel/internal/farmdir"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// RefreshAttestations fetches a build's saved attestations again, with the steps that made its inputs. Unlike Wait and
// Report, it waits for the verdicts of those steps, and returns an error if it cannot save the steps. It does nothing if
// f.Dir has no attestations of the build, or if this user may not read them.
func (f *Farm) RefreshAttestations(ctx context.Context, id [32]byte) error {
	dir := f.Dir.Attestations(hex.EncodeToString(id[:]))
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) || notWritable(err) {
		return nil
	}
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return fmt.Errorf("asking for build %s: %w", shortid.Of(id), refusal.Plain(err))
	}
	timeout, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	saved, err := saveAttestationsTo(ctx, timeout, f, f.waitingSteps(), b, dir)
	if err != nil {
		return err
	}
	return saved.graphErr
}

// waitingSteps returns the source of steps for a caller who can wait for their verdicts.
func (f *Farm) waitingSteps() lineage.Farm {
	return lineageclient.Waiting(f.Client, func(sentence string) { f.Tell("%s", sentence) })
}

// saveGraph writes the steps that led to a build into dir, or removes the graph of a build that needs none. It must run
// before the build's other files are written, so that an interrupted save leaves no new summary without its graph.
func saveGraph(ctx context.Context, steps lineage.Farm, b *gavelv1.Build, got *gavelv1.AttestationsResponse, dir string) error {
	if len(b.Id) != len(build.ID{}) || got.SummaryBundle == "" || len(got.Manifest) == 0 {
		return nil
	}
	name := filepath.Join(dir, lineage.GraphFile)
	graph, err := lineageclient.Graph(ctx, steps, build.ID(b.Id), got.Manifest)
	if graph != nil {
		return farmdir.WriteFile(name, graph, 0o600) // it has the steps' commands and environments
	}
	saved, _ := farmdir.ReadFile(filepath.Join(dir, dossier.FileTranscript), build.MaxTranscriptBytes)
	if bytes.Equal(saved, got.Transcript) {
		return refusal.Plain(err) // a graph of this build stays, because the farm may have forgotten its steps since
	}
	if removed := os.Remove(name); !errors.Is(removed, fs.ErrNotExist) { // it is of another build
		err = errors.Join(err, removed)
	}
	return refusal.Plain(err)
}

// warn tells the user if the attestations were saved without the build's earlier steps.
func (s *savedEvidence) warn(f *Farm) {
	if s.graphErr != nil {
		f.Tell("%v", s.graphErr)
	}
}
