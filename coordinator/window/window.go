// Package window serves the pages on which people watch a farm, beside the transparency log. It never
// changes the farm. A page calls the same methods of package service as a gRPC client does, as the
// reader's account, and nothing that a build or a worker wrote reaches a browser as HTML.
//
// A page is a function from a visit to a view, a line in routes.go, and a template in pages/ that
// defines "main". Templates in parts/ serve all pages. All static/*.css are served as one file.
package window

import (
	"context"
	"log/slog"
	"net/http"

	"gavel/coordinator/internal/buildindex"
	"gavel/coordinator/internal/explainer"
	"gavel/coordinator/service"
	"gavel/raftfsm/build"
	"gavel/verify/tlog"
)

// Config configures a Window.
type Config struct {
	Farm   *service.Server
	LogDir string // of the transparency log
	Log    *slog.Logger

	// Files is the transparency log, in place of LogDir. It may be nil.
	Files *tlog.Dir
	// Certificate is what the server shows in TLS, in DER. If it is nil, the server shows that of Farm.Certificate.
	Certificate []byte
	// Behind returns an error while the node's farm state is too old to be shown. It may be nil.
	Behind func() error
	// Made returns at most limit settled builds that made the file with this SHA-256. It may be nil.
	Made func(ctx context.Context, file [32]byte, limit int) ([]build.ID, error)
	// Builds searches and counts the builds of the log. If it is nil, a search reads the log and nothing is counted.
	Builds *buildindex.Index
}

// Window is the HTTP handler of a coordinator. It is safe for concurrent use.
type Window struct {
	Config
	mux router

	logins                      logins
	loginStreams, publicStreams streams
	comparing                   chan struct{} // full while results are compared
	explainer                   *explainer.Server
}

// New makes a window. Paths that belong to no page go to the transparency log.
func New(c Config) *Window {
	if c.Files == nil {
		c.Files = tlog.NewDir(c.LogDir, nil)
	}
	if c.Builds == nil {
		c.Builds = buildindex.New(buildindex.Config{Farm: c.Farm, Files: c.Files})
	}
	w := &Window{Config: c, comparing: make(chan struct{}, 1), explainer: explainer.New(c.Farm)}
	w.routes()
	return w
}

// contentPolicy allows no inline script and no style attribute, and nothing from another site.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// ServeHTTP implements http.Handler. A handler may replace the headers that are set here.
func (w *Window) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	h := out.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	w.mux.ServeHTTP(out, r)
}
