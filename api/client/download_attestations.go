package client

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/base/durable"
	"gavel/internal/base/machinefault"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/internal/protocol/resultdiff"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
)

// attestationsFirst is the first pause before the client asks for a build's attestations again. An idle farm needs
// about this time to add a settled build to its transparency log.
const attestationsFirst = 15 * time.Millisecond

// fetchAttestations fetches a build's attestations. It retries until three things are true: the transparency log has
// the build, the status list records the withdrawal if there was one, and workers have uploaded any results that
// differ. When the context `timeout` is done, it returns the incomplete answer.
func fetchAttestations(ctx, timeout context.Context, f *Farm, b *gavelv1.Build) (*gavelv1.AttestationsResponse, error) {
	pauses := retry.Backoff{First: attestationsFirst, Most: resultdiff.RetryEvery}
	for {
		answer, err := f.Farm().Attestations(ctx, &gavelv1.GetBuildRequest{Build: b.Id})
		if err != nil {
			return nil, fmt.Errorf("fetching the attestations: %w", refusal.Plain(err))
		}
		complete := len(answer.Attestations) >= expectedAttestations(b) && answer.Logged && !lacksWithdrawal([]byte(answer.Status), b)
		if complete || !pauses.Pause(timeout) {
			return answer, nil
		}
	}
}

// lacksWithdrawal reports whether the build's result was withdrawn, but the status list does not record the withdrawal yet.
// This can happen because coordinators sign a new list a moment after the withdrawal.
func lacksWithdrawal(list []byte, b *gavelv1.Build) bool {
	if len(b.WithdrawnBy) == 0 || len(b.Id) != len(build.ID{}) {
		return false
	}
	s, err := logleaves.ReadUnverifiedStatus(list)
	if err != nil {
		return true
	}
	_, _, listed := s.Withdrawn(build.ID(b.Id))
	return !listed
}

// expectedAttestations returns how many attestations a build should have: one for each attempt whose result was
// revealed, except attempts in the recheck round.
func expectedAttestations(b *gavelv1.Build) (n int) {
	for _, a := range b.Attempts {
		if len(a.Result) > 0 && a.Round != build.RoundRecheck.String() {
			n++
		}
	}
	return n
}

type savedEvidence struct {
	bundles []string // paths of the workers' attestation files, in the order of their attempts
	summary string   // the verification summary's path; empty if the log has none
	// graphErr says why the steps that made the build's inputs were not saved.
	graphErr error
}

// saveAttestations saves a build's attestations in the farm's directory. It does not wait for the verdicts of earlier
// steps, because those can take minutes.
func saveAttestations(ctx, timeout context.Context, f *Farm, b *gavelv1.Build) (*savedEvidence, error) {
	// Only the owner may read the directory, because attestations show environment variables. An error here shows up again when they are saved.
	_ = os.MkdirAll(f.Dir.Attestations(""), 0o700)
	return saveAttestationsTo(ctx, timeout, f, &lineageclient.Farm{Client: f.Client}, b, f.Dir.Attestations(hex.EncodeToString(b.Id)))
}

// saveAttestationsTo fetches a build's attestations and writes them into dir, so that they can be verified without the
// farm. It writes NAME.sigstore.json and NAME.pub for each worker, the transparency log's files about the build, and
// the graph of the earlier steps, which it gets from `steps`. No other function writes a build's attestations.
// It overwrites existing files, but keeps a status list that the farm signed and that is newer than the fetched one.
func saveAttestationsTo(ctx, timeout context.Context, f *Farm, steps lineage.Farm, b *gavelv1.Build, dir string) (*savedEvidence, error) {
	out := &savedEvidence{bundles: []string{}}
	got, err := fetchAttestations(ctx, timeout, f, b)
	if b.Verdict == build.Cancelled.String() && status.Code(err) == codes.PermissionDenied {
		return out, nil // the admin may cancel another account's build, which then has no attestations
	}
	if err != nil || len(got.Attestations) == 0 && !got.Logged {
		return out, err
	}
	abs, err := filepath.Abs(dir)
	if err == nil {
		err = os.MkdirAll(abs, 0o777)
	}
	if err != nil {
		return nil, fmt.Errorf("saving the attestations: %w", err)
	}
	switch err := saveGraph(ctx, steps, b, got, abs); {
	case err == nil:
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case notWritable(err):
		return nil, fmt.Errorf("saving the attestations: %w", err)
	default:
		out.graphErr = fmt.Errorf("the steps that made the inputs of build %s were not saved, so gavel verify BUNDLE FILE will not check them: %w. gavel download tries again", ShortID(hex.EncodeToString(b.Id)), err)
	}
	save := func(name, content string) {
		if content != "" && err == nil {
			err = farmdir.WriteFile(filepath.Join(abs, name), []byte(content), durable.Ordinary)
		}
	}
	for _, a := range got.Attestations {
		if !raftfsm.ValidName(a.Name) { // check the name, because it is used as a file name
			return nil, fmt.Errorf("saving the attestations: %q is not a valid worker name", a.Name)
		}
		name := a.Name
		if name+dossier.BundleSuffix == dossier.FileSummary || name+".pub" == dossier.FileClusterKey {
			name += "-worker" // avoid a clash with the file name of the summary or of the cluster key
		}
		save(name+dossier.BundleSuffix, a.Bundle)
		save(name+".pub", a.PublicKey)
		out.bundles = append(out.bundles, filepath.Join(abs, name+dossier.BundleSuffix))
	}
	saved, unread := farmdir.ReadFile(filepath.Join(abs, dossier.FileStatus), logleaves.MaxStatusBytes)
	if machinefault.Is(unread) {
		return nil, fmt.Errorf("saving the attestations: %w", unread)
	}
	if unread == nil && isBehind(got, saved, f.Rosters().RecoveryID(f.Cluster())) {
		got.Status = "" // the saved list is newer; replacing it could hide a withdrawal
	}
	for name, content := range map[string]string{ // map order is harmless, because each entry is a separate file
		dossier.FileSummary: got.SummaryBundle, dossier.FileEnvelope: got.SummaryEnvelope, dossier.FileTranscript: string(got.Transcript),
		dossier.FileTrustedRoot: got.TrustedRoot, dossier.FileGenesis: string(got.Genesis), dossier.FileClusterKey: got.ClusterKey,
		dossier.FileManifest: string(got.Manifest), dossier.FileStatus: got.Status, dossier.FileEnds: fetchEnds(ctx, f, got.Manifest),
	} {
		save(name, content)
	}
	if err != nil {
		return nil, fmt.Errorf("saving the attestations: %w", err)
	}
	if got.SummaryBundle != "" {
		out.summary = filepath.Join(abs, dossier.FileSummary)
	}
	return out, nil
}

// isBehind reports whether the status list that was just fetched is older than the saved one. A status list is the
// farm's signed list of withdrawn results and revoked keys. The fetched list is older if the saved list has all its
// events followed by more, and is signed by the farm. The argument `recovery` is the id of the farm's last disaster
// recovery.
func isBehind(got *gavelv1.AttestationsResponse, saved []byte, recovery build.ID) bool {
	fetched, err := logleaves.ReadUnverifiedStatus([]byte(got.Status))
	if err != nil {
		return false
	}
	kept, err := logleaves.ReadUnverifiedStatus(saved)
	same := func(a, b logleaves.Event) bool { return a.Leaf == b.Leaf && bytes.Equal(a.Entry, b.Entry) }
	if n := len(fetched.Events); err != nil || n >= len(kept.Events) || !slices.EqualFunc(fetched.Events, kept.Events[:n], same) {
		return false
	}
	genesis, err := dossier.ReadGenesis(got.Genesis)
	if err == nil {
		_, err = dossier.OpenFarm(&dossier.Trust{Genesis: genesis, Recoveries: []build.ID{recovery}}, saved)
	}
	return err == nil
}

// fetchEnds returns the content of action.EndsFile for a shift (a build that runs many short actions). That file says
// which actions failed, which verification summaries from before version 9 of the farm's rules do not. The result is ""
// if no action failed. It is also "" if the file cannot be fetched; gavel verify then asks the user for the file.
func fetchEnds(ctx context.Context, f *Farm, manifest []byte) string {
	var m build.Manifest
	if wire.Decode(manifest, &m) != nil {
		return ""
	}
	o := attest.EndsToRead(&m)
	if o == nil {
		return ""
	}
	store, err := f.blobs()
	if err != nil {
		return ""
	}
	raw, err := cas.ReadAll(ctx, store, cas.OfSum(o.Digest, int64(o.Size)))
	if err != nil {
		return ""
	}
	return string(attest.FindEnds(o.Digest, raw))
}
