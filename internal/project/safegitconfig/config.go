// Package safegitconfig parses git's configuration files, finds credentials in them, and writes the few settings that a
// repository needs in a build. It never opens a file and never runs git. Its output has only settings from an
// allowlist, so it cannot contain a credential of an unknown kind.
package safegitconfig

import (
	"fmt"
	"strings"

	"github.com/go-git/gcfg/v2"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// Setting is one variable of a git configuration. Section and Key are in lower case, because git ignores their case.
type Setting struct{ Section, Subsection, Key, Value string }

// name returns the variable's name, with * for a subsection.
func (s Setting) name() string {
	if s.Subsection != "" {
		return s.Section + ".*." + s.Key
	}
	return s.Section + "." + s.Key
}

// header matches the header of a section at the beginning of a line.
var header = lazyregexp.New(`^\s*\[[^\]"]*(?:"(?:\\.|[^"\\])*")?\]`)

// Parse returns the settings of a git configuration file, in order. It accepts the encodings and line ends that editors
// produce.
func Parse(content []byte) ([]Setting, error) {
	text, err := userinput.Text(content)
	if err != nil {
		return nil, err
	}
	// Git accepts a variable in the line of a header, and bytes that are not UTF-8. The parser does not.
	var lines strings.Builder
	continued := false
	for line := range strings.Lines(strings.ToValidUTF8(string(text), "\ufffd")) {
		if h := header.FindString(line); h != "" && !continued {
			line = h + "\n" + line[len(h):]
		}
		lines.WriteString(line)
		continued = strings.HasSuffix(line, "\\\n")
	}
	var all []Setting
	err = gcfg.ReadWithCallback(strings.NewReader(lines.String()), func(section, subsection, key, value string, blank bool) error {
		if blank {
			value = "true"
		}
		if key != "" {
			all = append(all, Setting{strings.ToLower(section), subsection, strings.ToLower(key), value})
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("it is not a git configuration file: %w", err)
	}
	return all, nil
}

// Included returns the file that s includes, or "". always is false if git includes the file only
// under a condition.
func (s Setting) Included() (file string, always bool) {
	if name := s.name(); name == "include.path" || name == "includeif.*.path" {
		return s.Value, name == "include.path"
	}
	return "", false
}

var pathLine = lazyregexp.New(`(?i)\bpath\s*=\s*"?([^"#;\r\n]*[^"#;\s])`)

// PossibleIncludes returns the include settings that a file may contain. It is a fallback for files that Parse rejects.
func PossibleIncludes(content []byte) (all []Setting) {
	for _, m := range pathLine.FindAllSubmatch(content, -1) {
		all = append(all, Setting{"includeif", "unknown", "path", string(m[1])})
	}
	return all
}

var storeFile = lazyregexp.New(`\bstore\b.*--file[= ]\s*(?:"([^"]+)"|'([^']+)'|(\S+))`)

// SecretFile returns the file from which s makes git read credentials, or "".
func (s Setting) SecretFile() string {
	switch s.Section + "." + s.Key {
	case "http.cookiefile", "http.sslkey", "http.proxysslkey":
		return s.Value
	case "credential.helper":
		if m := storeFile.FindStringSubmatch(s.Value); m != nil {
			return m[1] + m[2] + m[3]
		}
	}
	return ""
}
