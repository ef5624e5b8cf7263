package webui

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/provenancesigner"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/verify/dossier"
	checking "gavel/verify/page"
)

// checkRoutes registers the page that verifies a file in the user's browser, and the paths that this page fetches.
func (w *Window) checkRoutes() {
	w.mux.Handle("GET /check", checking.Handler())
	w.handleAnybody("GET /build/{id}/dossier", w.serveDossier)
	w.handle("/check/file/{sha256}", w.serveProof)
	w.handleAnybody("GET /check/header", w.serveHeader)
}

// serveHeader sends the navigation tabs and the user's name as JSON. The verification page fetches them separately,
// because that page has the same bytes on every farm.
func (w *Window) serveHeader(out http.ResponseWriter, v *visit) error {
	var shown [][2]string
	for _, tab := range tabs {
		if !tab.Market || w.hasPrices() {
			shown = append(shown, [2]string{tab.Name, tab.Path})
		}
	}
	out.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(out).Encode(map[string]any{"tabs": shown, "reader": v.Reader.Name}) // the reader has gone
	return nil
}

// serveProof sends the proof for the file with a given SHA-256. A user who may not read the file's build steps is
// redirected to the dossier of a build that made the file. The dossier has only public data from the transparency log.
func (w *Window) serveProof(out http.ResponseWriter, v *visit) error {
	out.Header().Set("Access-Control-Allow-Origin", "*") // as for a dossier
	file, err := hex.DecodeString(v.PathValue("sha256"))
	if err != nil || len(file) != sha256.Size {
		return status.Error(codes.InvalidArgument, "a file's SHA-256 must have 64 hexadecimal digits")
	}
	proof, err := w.proofFor(v, lineage.Sum(file))
	if err != nil {
		return err
	}
	if proof != nil {
		return attach(v.Context(), out, "file.proof", func(to io.Writer) error {
			_, err := to.Write(proof)
			return err
		})
	}
	if w.Made != nil {
		ids, err := w.Made(v.Context(), lineage.Sum(file), 1)
		if err != nil {
			return err
		}
		if len(ids) > 0 {
			return movedError(fmt.Sprintf("/build/%x/dossier", ids[0]))
		}
	}
	return status.Error(codes.NotFound, "no build of this farm made the file")
}

// proofFor returns the proof for a file, using the first account of the user's login that may read the file's build
// steps. It returns nil if no account may.
func (w *Window) proofFor(v *visit, file lineage.Sum) (_ []byte, pending error) {
	prover := provenancesigner.Of(v.Context())
	if prover == nil || v.Reader.Name == "" {
		return nil, nil
	}
	for _, each := range w.visits(v) {
		proof, err := prover.Proof(each.Context(), file)
		switch {
		case errors.Is(err, gather.ErrPending):
			pending = status.Errorf(codes.FailedPrecondition, "the verdict is pending: %v. Try again later, or run gavel confirm FILE", err)
		case !errors.Is(err, gather.ErrUnknown) && !errors.Is(err, gather.ErrForeign):
			return proof, err
		}
	}
	return nil, pending
}

// serveDossier sends the files that gavel verify reads, as a JSON object that maps each name to its content in base64.
// It includes the workers' statements and the earlier steps only if the user may see them.
func (w *Window) serveDossier(out http.ResponseWriter, v *visit) error {
	// A saved page may read the public part. With "*", a browser gives no other site an answer for
	// which it sent the reader's cookie.
	out.Header().Set("Access-Control-Allow-Origin", "*")
	if v.Reader.Name == "" && !w.Farm.LogIsPublic() {
		return errPrivateLog
	}
	id, err := w.buildID(v)
	if err != nil {
		return err
	}
	got, err := w.attestationsFor(v, id)
	if err != nil {
		return err
	}
	if got.SummaryBundle == "" {
		return status.Error(codes.NotFound, "the transparency log has no result for this build")
	}
	files := map[string][]byte{
		dossier.FileSummary: []byte(got.SummaryBundle), dossier.FileTranscript: got.Transcript, dossier.FileManifest: got.Manifest,
		dossier.FileGenesis: got.Genesis, dossier.FileStatus: []byte(got.Status),
	}
	for _, a := range got.Attestations {
		files["by-"+a.Name+dossier.BundleSuffix] = []byte(a.Bundle)
	}
	if prover := provenancesigner.Of(v.Context()); prover != nil && v.Reader.Name != "" && len(got.Attestations) > 0 && len(got.Manifest) > 0 {
		graph, err := prover.Graph(v.Context(), id, got.Manifest)
		if errors.Is(err, gather.ErrPending) {
			return status.Errorf(codes.FailedPrecondition, "the verdict is pending: %v. Try again later", err)
		} else if err != nil && status.Code(err) != codes.PermissionDenied {
			return err
		}
		if graph != nil {
			files[lineage.GraphFile] = graph
		}
	}
	out.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(out).Encode(files) // the reader has gone
	return nil
}

// attestationsFor returns those of a build's attestations that the user may see. For a logged-in user it returns a
// failure as an error instead of falling back to the public attestations, which the user would mistake for the full
// set.
func (w *Window) attestationsFor(v *visit, id [32]byte) (*gavelv1.AttestationsResponse, error) {
	if v.Reader.Name != "" {
		got, err := w.Farm.Attestations(v.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
		if status.Code(err) != codes.PermissionDenied {
			return got, err
		}
	}
	return w.Farm.PublicAttestations(id)
}
