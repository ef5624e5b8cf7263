package window

import (
	"encoding/hex"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/coordinator/service"
	"gavel/raftfsm/build"
)

// reader is who looks at a page. All is zero for a reader who has not logged in.
type reader struct {
	Account build.ID
	Name    string
	Role    string
}

// visit is a request that was admitted. Calls of Window.Farm with its Context are made as the reader.
type visit struct {
	*http.Request
	Reader reader
}

// handle registers a GET path that answers with something else than a page. An error is shown as a
// page, so serve returns one only before it has written. Its gRPC code decides the HTTP status.
func (w *Window) handle(pattern string, serve func(http.ResponseWriter, *visit) error) {
	w.mux.HandleFunc("GET "+pattern, func(out http.ResponseWriter, r *http.Request) {
		out.Header().Set("Cache-Control", "no-store")
		v := &visit{Request: r.WithContext(service.As(r.Context(), build.ID{}))}
		if err := serve(out, v); err != nil {
			w.fail(out, v, err)
		}
	})
}

// buildID reads the {id} of a path.
func (v *visit) buildID() (build.ID, error) {
	raw, err := hex.DecodeString(v.PathValue("id"))
	if err != nil || len(raw) != len(build.ID{}) {
		return build.ID{}, status.Error(codes.InvalidArgument, "a build's id has 64 hexadecimal digits")
	}
	return build.ID(raw), nil
}
