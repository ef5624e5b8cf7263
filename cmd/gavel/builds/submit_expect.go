package builds

import (
	"encoding/hex"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"gavel/cmd/gavel/cli"
	"gavel/internal/base/plural"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
	"gavel/raftfsm/build"
	"gavel/verify/diff"
)

// maxExpectBytes limits the size of a file of published digests. It allows about a hundred thousand digests.
const maxExpectBytes = 16 << 20

// ParseExpect parses the values of --expect. Each is PATH=sha256:HEX, or the name of a file that lists digests, such as
// SHA256SUMS. Each path must be one of outputs, or lie inside one.
func ParseExpect(list, outputs []string) ([]build.Expected, error) {
	var out []build.Expected
	for _, text := range list {
		at := strings.LastIndex(text, "=") // a path may have one of its own
		d, err := digest.Parse(strings.ToLower(strings.TrimSpace(text[at+1:])))
		if info, noFile := os.Stat(text); err != nil && noFile == nil && info.Mode().IsRegular() {
			listed, err := expectListed(text, outputs)
			if err != nil {
				return nil, err
			}
			out = append(out, listed...)
			continue
		}
		p := path.Clean(filepath.ToSlash(text[:max(at, 0)]))
		if err != nil || d.Algorithm() != digest.SHA256 || at <= 0 || !build.CleanPath(p) {
			return nil, cli.Usage("--expect %q: give PATH=sha256:HEX, the published digest of an output, or the name of a file such as SHA256SUMS", text)
		}
		if !slices.ContainsFunc(outputs, func(o string) bool { return p == o || strings.HasPrefix(p, o+"/") }) {
			return nil, cli.Usage("--expect %q: %s is not an --output and is not inside one", text, p)
		}
		e := build.Expected{Path: p}
		if _, err := hex.Decode(e.Digest[:], []byte(d.Encoded())); err != nil {
			return nil, cli.Usage("--expect %q: %v", text, err)
		}
		out = append(out, e)
	}
	slices.SortFunc(out, func(a, b build.Expected) int { return strings.Compare(a.Path, b.Path) })
	for i := range out[:max(len(out)-1, 0)] {
		if out[i].Path == out[i+1].Path {
			return nil, cli.Usage("--expect names %s twice", out[i].Path)
		}
	}
	if len(out) > build.MaxExpected {
		return nil, cli.Usage("--expect gives digests for %d files, but the limit is %d", len(out), build.MaxExpected)
	}
	return out, nil
}

// expectListed reads a file of published digests. It ignores files in the list that are not
// outputs.
func expectListed(name string, outputs []string) ([]build.Expected, error) {
	raw, err := farmdir.ReadFile(name, maxExpectBytes)
	if err != nil {
		return nil, cli.Usage("--expect: %v", err)
	}
	sums, err := userinput.Sums(raw)
	if err != nil {
		return nil, cli.Usage("--expect %s: %v", name, err)
	}
	if len(sums) == 0 {
		return nil, cli.Usage("--expect %s: the list is empty", name)
	}
	var out []build.Expected
	var others []string
	for _, s := range sums {
		switch places := outputsCalled(s.Path, outputs); len(places) {
		case 0:
			others = append(others, diff.QuoteWhole(s.Path))
		case 1:
			if places[0] != s.Path && slices.ContainsFunc(sums, func(o userinput.Sum) bool { return o.Path == places[0] }) {
				continue // another line names the output itself
			}
			if at := slices.IndexFunc(out, func(e build.Expected) bool { return e.Path == places[0] }); at >= 0 && out[at].Digest != s.Digest {
				return nil, cli.Usage("--expect %s: line %d (%q) and an earlier line both match the output %s: give --expect %s=sha256:HEX", name, s.Line, s.Path, places[0], places[0])
			} else if at >= 0 {
				continue
			}
			out = append(out, build.Expected{Path: places[0], Digest: s.Digest})
		default:
			return nil, cli.Usage("--expect %s: line %d (%q) matches several outputs, %s: give --expect PATH=sha256:HEX for each", name, s.Line, s.Path, strings.Join(places, ", "))
		}
	}
	if len(out) == 0 {
		const shown = 5
		return nil, cli.Usage("--expect %s: the file lists none of the build's outputs (%s). It lists %s: %s", name, strings.Join(outputs, ", "), plural.Of(len(others), "other file", "other files"), strings.Join(others[:min(shown, len(others))], ", "))
	}
	return out, nil
}

// outputsCalled returns the outputs to which a file name from a list of digests may refer. The list may have been made
// in another directory, so a name also matches if one path is a suffix of the other.
func outputsCalled(name string, outputs []string) (places []string) {
	for _, o := range outputs {
		if name == o || strings.HasPrefix(name, o+"/") {
			return []string{name}
		}
		if strings.HasSuffix(o, "/"+name) || strings.HasSuffix(name, "/"+o) {
			places = append(places, o)
		}
	}
	return places
}
