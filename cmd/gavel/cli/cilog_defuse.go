package cli

import (
	"io"
	"os"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

var (
	// lineCommand matches the start of a GitHub workflow command: "::" after optional white space. It does not require the
	// second "::", because GitHub's runner accepts that even with invisible characters between the colons.
	lineCommand = lazyregexp.New(`^[\s\v\x{85}\pZ]*::`)
	// innerCommand matches the start of a CI command that takes effect anywhere in a line: ##[ at GitHub, ##vso[ at Azure,
	// and ##teamcity[.
	innerCommand = lazyregexp.New(`##([A-Za-z]*\[)`)
	// colour matches a colour code, which is the only control sequence that callers may pass. GitLab's commands need other
	// sequences, so they cannot occur.
	colour = lazyregexp.New("\x1b\\[[0-9;:]*m")
)

// Defuse escapes the lines of text that a CI service would run as commands. It puts "> " before a line such as
// "::error::text", and a space into "##[". An escaped line loses its colours. text must contain no control characters
// other than colour codes, tabs and line ends.
//
// GitHub's ::stop-commands:: would leave the text unchanged, but is not safe. The runner reads standard output and
// standard error separately, so the marker that resumes commands in one stream can overtake text in the other. Also, a
// job's container may lack the variable that identifies the CI service.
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

// InCIJob reports whether the environment says that gavel runs in a CI job.
func InCIJob() bool {
	return slices.ContainsFunc([]string{"CI", "GITHUB_ACTIONS", "GITLAB_CI", "TF_BUILD", "TEAMCITY_VERSION"}, func(name string) bool {
		return os.Getenv(name) != ""
	})
}

// DefusedJSON returns a writer for a json.Encoder that encodes untrusted text. In a CI job it escapes CI commands inside JSON
// strings, without changing the decoded value. Elsewhere it returns w.
func DefusedJSON(w io.Writer) io.Writer {
	if !InCIJob() {
		return w
	}
	return jsonWriter{w}
}

type jsonWriter struct{ to io.Writer }

// Write escapes CI commands in value and writes it. value must be one complete JSON value.
func (w jsonWriter) Write(value []byte) (int, error) {
	if _, err := w.to.Write(innerCommand.ReplaceAll(value, []byte(`#\u0023$1`))); err != nil {
		return 0, err
	}
	return len(value), nil
}

// RenderDefused calls render to write text to w. In a CI job it buffers the text, and escapes CI commands with Defuse before
// writing it.
func RenderDefused(w io.Writer, render func(io.Writer) error) error {
	if !InCIJob() {
		return render(w)
	}
	var text strings.Builder
	if err := render(&text); err != nil {
		return err
	}
	_, err := io.WriteString(w, Defuse(text.String()))
	return err
}
