package published

import (
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// Accepted is a reader's list of the members that she has read and trusts, each with its SHA-256. The nil list accepts nothing.
type Accepted map[summed]bool

// summed is a file's path with its digest in lower-case hex.
type summed struct{ path, sum string }

// sumLine matches a line of sha256sum and similar programs. A backslash at its start says that the name has escapes.
var sumLine = lazyregexp.New(`^(\\?)([0-9a-fA-F]{32,128}) [ *]?(.+)$`)

var (
	nameEscapes   = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`)
	nameUnescapes = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r")
)

func parseSumLine(line string) (_ summed, ok bool) {
	parts := sumLine.FindStringSubmatch(line)
	if parts == nil {
		return summed{}, false
	}
	name := parts[3]
	if parts[1] != "" {
		name = nameUnescapes.Replace(name)
	}
	return summed{path.Clean(name), strings.ToLower(parts[2])}, true
}

// line returns the entry as sha256sum prints it.
func (s summed) line() string {
	if escaped := nameEscapes.Replace(s.path); escaped != s.path {
		return `\` + s.sum + "  " + escaped
	}
	return s.sum + "  " + s.path
}

// ReadAccepted reads a file with lines of sha256sum. It may also have empty lines, and comments that begin with #.
func ReadAccepted(name string) (Accepted, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxTextBytes+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > maxTextBytes {
		return nil, fmt.Errorf("%s has more than %d MiB", name, maxTextBytes>>20)
	}
	list, err := parseAccepted(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return list, nil
}

func parseAccepted(raw []byte) (Accepted, error) {
	text, err := userinput.Text(raw)
	if err != nil {
		return nil, err
	}
	list := Accepted{}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimLeft(line, " \t")
		if line == "" || line[0] == '#' {
			continue
		}
		entry, ok := parseSumLine(line)
		if !ok || len(entry.sum) != hex.EncodedLen(32) {
			return nil, fmt.Errorf("line %d is not a SHA-256 and a path, as sha256sum prints them: %.100q", i+1, line)
		}
		list[entry] = true
	}
	return list, nil
}

// has reports whether the list has a member of an archive. The path may begin with the archive's top folder.
func (a Accepted) has(m *Member, top string) bool {
	return a[summed{m.Path, m.SHA256}] || a[summed{path.Join(top, m.Path), m.SHA256}]
}

func (a Accepted) paths() map[string]bool {
	paths := map[string]bool{}
	for entry := range a {
		paths[entry.path] = true
	}
	return paths
}
