package cilog

import (
	"fmt"
	"os"
	"time"
)

// service identifies the CI service that shows the log. It determines the markers for foldable blocks.
type service int

const (
	unknown service = iota
	gitHub
	gitLab
)

func serviceHere() service {
	switch {
	case os.Getenv("GITHUB_ACTIONS") == "true":
		return gitHub
	case os.Getenv("GITLAB_CI") != "":
		return gitLab
	}
	return unknown
}

// ShowsColours reports whether the CI service is known to show colours.
func ShowsColours() bool { return serviceHere() != unknown }

// begin returns the line that begins a foldable block in the CI service's log. The argument `name` must be unique
// within the log, because GitLab identifies a block by it.
func (s service) begin(name, title string) string {
	switch s {
	case gitHub:
		return "::group::" + title + "\n"
	case gitLab:
		return fmt.Sprintf("\x1b[0Ksection_start:%d:%s[collapsed=true]\r\x1b[0K%s\n", time.Now().Unix(), name, title)
	}
	return "== " + title + "\n"
}

// end returns the line that ends a block, or "" if it needs none.
func (s service) end(name string) string {
	switch s {
	case gitHub:
		return "::endgroup::\n"
	case gitLab:
		return fmt.Sprintf("\x1b[0Ksection_end:%d:%s\r\x1b[0K\n", time.Now().Unix(), name)
	}
	return ""
}
