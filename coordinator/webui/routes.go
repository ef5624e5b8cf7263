package webui

import "net/http"

// tabs are the links at the top of every page. A farm without prices hides the tabs that have Market set.
var tabs = []struct {
	Name, Path string
	Market     bool
}{
	{"Now", "/", false}, {"Builds", "/builds", false}, {"Runs", "/runs", false}, {"Bazel", "/bazel", false}, {"Workers", "/workers", false},
	{"Trends", "/trends", false}, {"Market", "/market", true}, {"Check", "/check", false},
}

// router is an http.ServeMux that remembers its patterns.
type router struct {
	mux      http.ServeMux
	patterns []string
}

func (r *router) Handle(pattern string, h http.Handler) {
	r.mux.Handle(pattern, h)
	r.patterns = append(r.patterns, pattern)
}

func (r *router) ServeHTTP(out http.ResponseWriter, q *http.Request) { r.mux.ServeHTTP(out, q) }

// Routes returns the URL patterns that a Window serves, in the syntax of http.ServeMux. docs/spec/ACCESS.md lists who
// may access each.
func Routes() []string {
	var w Window
	w.routes()
	return w.mux.patterns
}

// routes registers all paths. A path needs no login if it is registered with handleAnybody, or directly on w.mux.
func (w *Window) routes() {
	w.mux.Handle("/", http.HandlerFunc(w.serveLog))
	w.mux.Handle("GET /static/{file}", http.HandlerFunc(serveStatic))
	w.handleAnybody("GET /login", w.askLogin)
	w.handleAnybody("POST /login", w.logIn)
	w.handleAnybody("POST /logout", w.logOut)

	// The front page, and the pages of one build.
	w.page("/{$}", w.now)
	w.page("/build/{id}", w.oneBuild)
	w.page("/build/{id}/action/{row}", w.oneBuild)
	w.page("/build/{id}/difference", w.difference)
	w.handle("/build/{id}/log", w.wholeLog)
	w.handle("/build/{id}/inputs", w.buildFiles("inputs", w.findInput))
	w.handle("/build/{id}/outputs", w.buildFiles("outputs", w.findOutput))
	w.handle("/build/{id}/attestation/{worker}", w.attestation)

	// Lists, the market and Bazel.
	w.page("/builds", w.buildsList)
	w.page("/runs", w.runsList)
	w.page("/workers", w.workersPage)
	w.page("/worker/{worker}", w.oneWorker)
	w.page("/trends", w.trends)
	w.page("/market", w.marketPage)
	w.page("/pool/{name}", w.poolPage)
	w.page("/ledger", w.ledgerPage)
	w.page("/account", w.accountPage)
	w.page("/bazel", w.bazelList)
	w.page("/bazel/{invocation}", w.bazelPage)
	w.page("/bazel/{invocation}/console", w.consolePage)
	w.page("/bazel/{invocation}/action/{key}", w.unbuiltAction)

	// The pages that check a file.
	w.checkRoutes()
}
