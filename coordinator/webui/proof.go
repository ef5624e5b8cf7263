package webui

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// proofCommand is a shell command that a user can paste to check a build's result, with its purpose.
type proofCommand struct{ Purpose, Text string }

func (w *Window) fillProof(v *visit, p *buildPage) error {
	if p.State != build.Settled.String() {
		return nil
	}
	logged, err := w.Farm.Covered(build.ID(p.Id))
	if p.Logged = logged != nil; err != nil || !p.Logged || p.Action == nil || p.Row >= 0 {
		return err
	}
	p.Attestations, err = w.Farm.Statements(v.Context(), p.Id)
	if status.Code(err) == codes.PermissionDenied {
		return nil
	}
	if err != nil {
		return err
	}
	if logged.Summary && p.manifest != nil {
		p.Commands = proofCommands(p.Id, p.Info.Cluster, p.manifest)
	}
	return nil
}

// cosignPolicy is the policy of docs/spec/ATTESTATIONS.md as a jq expression. jq is needed because cosign checks only a
// blob's signature and subject, and accepts no policy for blobs.
const cosignPolicy = `.dsseEnvelope.payload | @base64d | fromjson | .subject[0].name as $first | .predicate
    | .verificationResult == "PASSED" and (.verifiedLevels[0] | startswith("GAVEL_REPRODUCED_"))
    and .gavel_result.status == "exited" and .gavel_result.exitCode == 0
    and (has("gavel_ends") or $first != "ends")`

// proofCommands returns the shell commands that check the first file of a result. It skips files with control
// characters in their names, because a terminal acts on those characters even between quotes.
func proofCommands(id, cluster []byte, m *build.Manifest) []proofCommand {
	i := slices.IndexFunc(m.Outputs, func(o build.Output) bool {
		return o.Type == build.OutputFile && visible(o.Path) == o.Path && !strings.ContainsAny(o.Path, "\t\n")
	})
	if i < 0 {
		return nil
	}
	out, inputs := fmt.Sprintf("out-%.4x", id), fmt.Sprintf("in-%.4x", id)
	file, dir := shellquote.Join(out+"/"+m.Outputs[i].Path), inputs+"/attestations/"
	return []proofCommand{
		{"Fetch the outputs and the attestations", fmt.Sprintf("gavel download %x -o %s\ngavel download %x --inputs %s", id, out, id, inputs)},
		{"Check them with gavel", fmt.Sprintf("gavel verify %s %s \\\n  --cluster %x", dir+dossier.FileSummary, file, cluster)},
		{"Check them with cosign", fmt.Sprintf("(jq -e '%s' \\\n  %s &&\ncosign verify-blob-attestation --type https://slsa.dev/verification_summary/v1 \\\n  --key %s --bundle %s \\\n  --trusted-root %s %s)",
			cosignPolicy, dir+dossier.FileSummary, dir+dossier.FileClusterKey, dir+dossier.FileSummary, dir+dossier.FileTrustedRoot, file)},
	}
}

// attestation sends one worker's Sigstore bundle.
func (w *Window) attestation(out http.ResponseWriter, v *visit) error {
	id, err := w.buildID(v)
	if err != nil {
		return err
	}
	signed, err := w.Farm.Attestations(v.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return err
	}
	for _, a := range signed.Attestations {
		if a.Name == v.PathValue("worker") {
			return attach(v.Context(), out, a.Name+dossier.BundleSuffix, func(to io.Writer) error {
				_, err := io.WriteString(to, a.Bundle)
				return err
			})
		}
	}
	return status.Error(codes.NotFound, "this build has no attestation from that worker")
}
