package bazel

import (
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/runpage"
)

// startPage sends the events of Bazel's next build to the farm, and prints the link to their page. Call ended as soon as
// Bazel has ended, and wait before the proxy stops.
func (r *gatedRun) startPage() (ended, wait func()) {
	var link string
	page := runpage.Start(r.bazel.EventsFile(), r.proxy.address, func(invocation string) {
		if r.proxy.pages != "" {
			link = r.proxy.pages + "/bazel/" + invocation
			r.term.Say("the page of this run: %s", link)
		}
	})
	return page.End, func() {
		page.Close()
		if link != "" && cli.IsTerminal(r.term.Err) { // Bazel's progress bar may have erased the first line
			r.term.Say("the page of this run: %s", link)
		}
	}
}
