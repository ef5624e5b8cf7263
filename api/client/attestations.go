package client

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/client/farmdir"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// fetchAttestations fetches a build's attestations. While patience lasts, it waits until
// workers with a different result have uploaded theirs, and until the log has the build.
func fetchAttestations(ctx, patience context.Context, f *Farm, b *gavelv1.Build) (*gavelv1.AttestationsResponse, error) {
	for {
		answer, err := f.Farm().Attestations(ctx, &gavelv1.GetBuildRequest{Build: b.Id})
		if err != nil {
			return nil, fmt.Errorf("fetching the attestations: %w", refusal.Plain(err))
		}
		complete := len(answer.Attestations) >= expectedAttestations(b) && answer.Logged
		if complete || !retry.Pause(patience, evidenceEvery) {
			return answer, nil
		}
	}
}

// expectedAttestations counts the opened results, without those of the recheck round.
func expectedAttestations(b *gavelv1.Build) (n int) {
	for _, a := range b.Attempts {
		if len(a.Result) > 0 && a.Round != build.RoundRecheck.String() {
			n++
		}
	}
	return n
}

// savedEvidence says where a build's attestations were saved.
type savedEvidence struct {
	bundles []string // of the workers that built, in the order of their attempts
	summary string   // of the verification summary; empty if the log has none
}

// saveAttestations keeps a build's attestations in the farm's directory.
func saveAttestations(ctx, patience context.Context, f *Farm, b *gavelv1.Build) (*savedEvidence, error) {
	return saveAttestationsTo(ctx, patience, f, b, f.Dir.Attestations(hex.EncodeToString(b.Id)))
}

// saveAttestationsTo fetches a build's attestations and writes them into dir, each as
// NAME.sigstore.json with NAME.pub, and the log's files about the build. So they can be
// verified without the farm. If it is called again, only the log's proofs change, because they
// belong to a newer checkpoint.
func saveAttestationsTo(ctx, patience context.Context, f *Farm, b *gavelv1.Build, dir string) (*savedEvidence, error) {
	out := &savedEvidence{bundles: []string{}}
	got, err := fetchAttestations(ctx, patience, f, b)
	if b.Verdict == build.Cancelled.String() && status.Code(err) == codes.PermissionDenied {
		return out, nil // the admin may cancel another's build, and no worker has stated anything about it
	}
	if err != nil || len(got.Attestations) == 0 && !got.Logged {
		return out, err
	}
	abs, err := filepath.Abs(dir)
	if err == nil {
		err = os.MkdirAll(abs, 0o755)
	}
	if err != nil {
		return nil, fmt.Errorf("saving the attestations: %w", err)
	}
	save := func(name, content string) {
		if content != "" && err == nil {
			err = farmdir.WriteFile(filepath.Join(abs, name), []byte(content), 0o644)
		}
	}
	for _, a := range got.Attestations {
		if !raftfsm.ValidName(a.Name) { // it becomes a file's name
			return nil, fmt.Errorf("saving the attestations: %q is not a valid name of a worker", a.Name)
		}
		name := a.Name
		if name+dossier.BundleSuffix == dossier.FileSummary || name+".pub" == dossier.FileClusterKey {
			name += "-worker" // these two names belong to the cluster's files
		}
		save(name+dossier.BundleSuffix, a.Bundle)
		save(name+".pub", a.PublicKey)
		out.bundles = append(out.bundles, filepath.Join(abs, name+dossier.BundleSuffix))
	}
	for name, content := range map[string]string{ // order does not matter: each is a file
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

// fetchEnds returns the output of a shift that says which of its rows failed. Summaries under rules before 9
// lack that. It returns "" if no row failed or the farm does not give the file; gavel verify then asks for it.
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
