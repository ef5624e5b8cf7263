package window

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
	"gavel/coordinator/internal/signer"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/verify/dossier"
	checking "gavel/verify/page"
)

// checkRoutes serves the page that checks in the reader's browser, and what it fetches.
func (w *Window) checkRoutes() {
	w.mux.Handle("GET /check", checking.Handler())
	w.handleAnybody("GET /build/{id}/dossier", w.serveDossier)
	w.handle("/check/file/{sha256}", w.serveProof)
	w.handleAnybody("GET /check/header", w.serveHeader)
}

// serveHeader sends the tabs and the reader's name. The checking page has the same bytes at every farm, so it asks for them.
func (w *Window) serveHeader(out http.ResponseWriter, v *visit) error {
	var shown [][2]string
	for _, tab := range tabs {
		if !tab.Market || w.trades() {
			shown = append(shown, [2]string{tab.Name, tab.Path})
		}
	}
	out.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(out).Encode(map[string]any{"tabs": shown, "reader": v.Reader.Name}) // the reader has gone
	return nil
}

// serveProof sends the proof of the file with a SHA-256. A reader who may not read the file's steps is sent to the
// dossier of a build that made it, which has only what the log shows.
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
		return attach(out, "file.proof", func(to io.Writer) error {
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

// proofFor returns the proof that one account of a login gets for a file, or nil if none may read its steps.
func (w *Window) proofFor(v *visit, file lineage.Sum) (_ []byte, pending error) {
	prover := signer.Of(v.Context())
	if prover == nil || v.Reader.Name == "" {
		return nil, nil
	}
	for _, each := range w.visits(v) {
		proof, err := prover.Proof(each.Context(), file)
		switch {
		case errors.Is(err, walk.ErrPending):
			pending = status.Errorf(codes.FailedPrecondition, "the verdict is pending: %v. Try again later, or run gavel confirm FILE", err)
		case !errors.Is(err, walk.ErrUnknown) && !errors.Is(err, walk.ErrForeign):
			return proof, err
		}
	}
	return nil, pending
}

// serveDossier sends the files that gavel verify reads, as JSON: name, and content in base64. The
// workers' statements are among them only if the reader may see them.
func (w *Window) serveDossier(out http.ResponseWriter, v *visit) error {
	// A saved page may read the public part. With "*", a browser gives no other site an answer for
	// which it sent the reader's cookie.
	out.Header().Set("Access-Control-Allow-Origin", "*")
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
	out.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(out).Encode(files) // the reader has gone
	return nil
}

// attestationsFor returns all that the reader may see of a build's attestations. A failure is an error
// for a reader with a login, who would otherwise take the public part for the whole.
func (w *Window) attestationsFor(v *visit, id [32]byte) (*gavelv1.AttestationsResponse, error) {
	if v.Reader.Name != "" {
		got, err := w.Farm.Attestations(v.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
		if status.Code(err) != codes.PermissionDenied {
			return got, err
		}
	}
	return w.Farm.PublicAttestations(id)
}
