package webui

import (
	"errors"
	"io/fs"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/verify/tlog"
)

var errPrivateLog = status.Error(codes.Unauthenticated, "this farm is private, so its log's entries need a login.")

// serveLog serves the transparency log's files. A browser that asks for a path that is not in the log gets an error
// page with links.
func (w *Window) serveLog(out http.ResponseWriter, r *http.Request) {
	path := strings.TrimPrefix(r.URL.Path, "/")
	if !tlog.IsOpen(path) && !w.Farm.LogIsPublic() {
		out.Header().Set("Cache-Control", "no-store")
		if w.identify(r).Name == "" { // before the lookup, so that a stranger does not learn which files exist
			w.fail(out, &visit{Request: r}, errPrivateLog)
			return
		}
	}
	if r.Method == http.MethodGet && wantsHTML(r) && r.URL.RawQuery == "" && w.logLacks(r, path) {
		out.Header().Set("Cache-Control", "no-store")
		w.fail(out, &visit{Request: r, Reader: w.identify(r)}, status.Error(codes.NotFound, "there is no page or log file at this address"))
		return
	}
	w.Files.ServeHTTP(out, r)
}

func (w *Window) logLacks(r *http.Request, path string) bool {
	_, err := tlog.ReadPublished(func(path string, limit int64) ([]byte, error) {
		return w.Files.Read(r.Context(), path, limit)
	}, path)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, tlog.ErrMalformed)
}
