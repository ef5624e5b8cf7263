// Package cilog writes to the log of a CI job. It keeps the output of parallel builds in blocks, which GitHub and
// GitLab fold. It never lets a stranger's text give a command to the CI service.
package cilog

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	// lineCommand begins a workflow command of GitHub, which may follow white space. The pattern leaves out the second
	// "::", because the runner finds that also with invisible characters between the colons.
	lineCommand = regexp.MustCompile(`^[\s\v\x{85}\pZ]*::`)
	// innerCommand begins a command that counts anywhere in a line: ##[ at GitHub, ##vso[ at Azure, and ##teamcity[.
	innerCommand = regexp.MustCompile(`##([A-Za-z]*\[)`)
	// colour is the only control sequence that the callers pass. The commands of GitLab need others.
	colour = regexp.MustCompile("\x1b\\[[0-9;:]*m")
)

// Defuse changes the lines that a CI service would obey. It puts "> " before a line such as "::error::text", and a space
// into "##[". Such a line loses its colours. Of control characters, text may have only colours, tabs and line ends.
//
// GitHub's ::stop-commands:: would leave the text as it is, but is not safe. The runner reads standard output and
// standard error apart, so the end of a pause in one stream can overtake text in the other. And a job's container
// need not have the variable that names the service.
func Defuse(text string) string {
	if !strings.ContainsAny(text, ":#") {
		return text
	}
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString(defuseLine(line))
	}
	return b.String()
}

func defuseLine(line string) string {
	plain := line
	if strings.Contains(line, "\x1b") {
		plain = colour.ReplaceAllString(line, "")
	}
	if !strings.Contains(plain, "::") && !strings.Contains(plain, "##") {
		return line
	}
	defused := innerCommand.ReplaceAllString(plain, "## $1")
	if lineCommand.MatchString(defused) {
		defused = "> " + defused
	}
	if defused == plain {
		return line
	}
	return defused
}

// InJob reports whether the environment says that gavel runs in a CI job.
func InJob() bool {
	return slices.ContainsFunc([]string{"CI", "GITHUB_ACTIONS", "GITLAB_CI", "TF_BUILD", "TEAMCITY_VERSION"}, func(name string) bool {
		return os.Getenv(name) != ""
	})
}

// JSON returns the writer for a json.Encoder whose value has strangers' texts. In a CI job it escapes the commands in
// strings, which leaves the value as it is.
func JSON(w io.Writer) io.Writer {
	if !InJob() {
		return w
	}
	return jsonWriter{w}
}

type jsonWriter struct{ to io.Writer }

// Write takes one whole value.
func (w jsonWriter) Write(value []byte) (int, error) {
	if _, err := w.to.Write(innerCommand.ReplaceAll(value, []byte(`#\u0023$1`))); err != nil {
		return 0, err
	}
	return len(value), nil
}

// Render gives render a buffer, and writes the lines of that buffer to w. In a CI job it defuses them.
func Render(w io.Writer, render func(io.Writer) error) error {
	if !InJob() {
		return render(w)
	}
	var text strings.Builder
	if err := render(&text); err != nil {
		return err
	}
	_, err := io.WriteString(w, Defuse(text.String()))
	return err
}
