package cli

import (
	"fmt"
	"os"
	"time"
)

// ciService identifies the CI service that shows the log. It determines the markers for foldable blocks.
type ciService int

const (
	unknownService ciService = iota
	gitHub
	gitLab
)

func ciServiceHere() ciService {
	switch {
	case os.Getenv("GITHUB_ACTIONS") == "true":
		return gitHub
	case os.Getenv("GITLAB_CI") != "":
		return gitLab
	}
	return unknownService
}

// CIShowsColours reports whether the CI service is known to show colours.
func CIShowsColours() bool { return ciServiceHere() != unknownService }

// begin returns the line that begins a foldable block in the CI service's log. The argument `name` must be unique
// within the log, because GitLab identifies a block by it.
func (s ciService) begin(name, title string) string {
	switch s {
	case gitHub:
		return "::group::" + title + "\n"
	case gitLab:
		return fmt.Sprintf("\x1b[0Ksection_start:%d:%s[collapsed=true]\r\x1b[0K%s\n", time.Now().Unix(), name, title)
	}
	return "== " + title + "\n"
}

// end returns the line that ends a block, or "" if it needs none.
func (s ciService) end(name string) string {
	switch s {
	case gitHub:
		return "::endgroup::\n"
	case gitLab:
		return fmt.Sprintf("\x1b[0Ksection_end:%d:%s\r\x1b[0K\n", time.Now().Unix(), name)
	}
	return ""
}
