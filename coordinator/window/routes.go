package window

// tabs are the links at the top of every page.
var tabs = []struct{ Name, Path string }{
	{"Now", "/"}, {"Builds", "/builds"}, {"Bazel", "/bazel"}, {"Market", "/market"}, {"Ledger", "/ledger"}, {"Check", "/check"},
}

// routes lists all paths. Those that are registered at w.mux need no login.
func (w *Window) routes() {
	// Now, and one build.
	w.page("/{$}", w.now)

	// Lists, the market and Bazel.

	// Checking.
	w.checkRoutes()
}
