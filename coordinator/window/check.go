package window

import (
	"encoding/json"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/verify/dossier"
	checking "gavel/verify/page"
)

// checkRoutes serves the page that checks in the reader's browser, and what it fetches.
func (w *Window) checkRoutes() {
	w.mux.Handle("GET /check", checking.Handler())
	w.handleAnybody("GET /build/{id}/dossier", w.serveDossier)
}

// serveDossier sends the files that gavel verify reads, as JSON: name, and content in base64. The
// workers' statements are among them only if the reader may see them.
func (w *Window) serveDossier(out http.ResponseWriter, v *visit) error {
	// A saved page may read the public part. With "*", a browser gives no other site an answer for
	// which it sent the reader's cookie.
	out.Header().Set("Access-Control-Allow-Origin", "*")
	id, err := v.buildID()
	if err != nil {
		return err
	}
	got, err := w.attestationsFor(v, id)
	if err != nil {
		return err
	}
	if got.SummaryBundle == "" {
		return status.Error(codes.NotFound, "the log has no result of this build")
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
