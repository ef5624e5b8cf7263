// Package webui serves a coordinator's web pages, on which people watch a farm, and the files of the transparency log.
// It never changes the farm. A page calls the same methods of package service as a gRPC client does, with the account
// of the user (the reader). Text from a build or a worker never reaches a browser as HTML.
//
// A page consists of a function from a request (a visit) to the page's data (a view), a line in routes.go, and a
// template in pages/ that defines "main". Templates in parts/ serve all pages. All static/*.css are served as one file.
package webui

import (
	"context"
	"log/slog"
	"net/http"

	"gavel/coordinator/buildindex"
	"gavel/coordinator/rerunreasons"
	"gavel/coordinator/service"
	"gavel/raftfsm/build"
	"gavel/verify/tlog"
)

// Config configures a Window.
type Config struct {
	Farm   *service.Server
	LogDir string // of the transparency log
	Log    *slog.Logger

	// Files, unless nil, is the transparency log to serve instead of the one in LogDir.
	Files *tlog.Dir
	// Certificate is the DER certificate that the web server presents in TLS. If it is nil, the server presents
	// Farm.Certificate.
	Certificate []byte
	// Behind returns an error while the node's farm state is too old to be shown. It may be nil.
	Behind func() error
	// Made returns at most limit settled builds that made the file with this SHA-256. It may be nil.
	Made func(ctx context.Context, file [32]byte, limit int) ([]build.ID, error)
	// Builds is the index that searches and counts the builds in the transparency log. If it is nil, a search reads the log
	// itself, and no statistics are counted.
	Builds *buildindex.Index
}

// Window is the HTTP handler for a coordinator's web pages. It is safe for concurrent use.
type Window struct {
	Config
	mux router

	logins                      logins
	loginStreams, publicStreams streams
	comparing                   chan struct{} // full while results are compared
	askingHolders               chan struct{} // has an element for each call of askHolder
	explainer                   *rerunreasons.Server
}

// New returns the handler for a coordinator's web pages. Paths that belong to no page are served from the transparency
// log.
func New(c Config) *Window {
	if c.Files == nil {
		c.Files = tlog.NewDir(c.LogDir, nil)
	}
	if c.Builds == nil {
		c.Builds = buildindex.New(buildindex.Config{Farm: c.Farm, Files: c.Files})
	}
	w := &Window{Config: c, comparing: make(chan struct{}, 1), explainer: rerunreasons.New(c.Farm)}
	w.askingHolders = make(chan struct{}, maxHolderCalls)
	if c.Farm.Members != nil {
		self, _ := c.Farm.Members.Now()
		w.logins.prefix = holderPrefix(self.ID)
	}
	w.routes()
	return w
}

// contentPolicy is the Content-Security-Policy of the pages. It allows no inline script, no style attribute, and
// nothing from another site.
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
