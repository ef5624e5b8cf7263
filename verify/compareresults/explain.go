package compareresults

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"gavel/internal/base/plural"
	"gavel/internal/base/printable"
	"gavel/raftfsm/build"
)

// Explain describes in one paragraph how the results of a and b differ. first is the first differing byte of the file
// that FirstContent names, or nil if that file was not compared.
func Explain(a, b string, differences []Difference, first *ByteDifference) string {
	if len(differences) == 0 {
		return fmt.Sprintf("The results of %s and %s are equal.", a, b)
	}
	var sentences []string
	fetched, _ := FirstContent(differences)
	shownPaths, hidden, last := 0, 0, ""
	for _, d := range differences {
		if d.Path != "" && d.Path != last {
			last = d.Path
			shownPaths++
			if shownPaths > maxExplained {
				hidden++
			}
		}
		if shownPaths > maxExplained {
			continue
		}
		if d.Why == Content && d.Path == fetched && first != nil {
			sentences = append(sentences, first.sentence(printable.Name(d.Path)))
			continue
		}
		sentences = append(sentences, d.sentence())
	}
	text := fmt.Sprintf("The results of %s and %s differ (%s / %s): %s.", a, b, a, b, strings.Join(sentences, "; "))
	if hidden > 0 {
		text += fmt.Sprintf(" %s.", plural.Of(uint64(hidden), "more path differs", "more paths differ"))
	}
	return text
}

// sentence describes one difference, with both sides in brackets.
func (d Difference) sentence() string {
	path, sides := printable.Name(d.Path), fmt.Sprintf("(%s / %s)", printable.Name(d.A), printable.Name(d.B))
	switch d.Why {
	case Status:
		return "the commands ended differently " + sides
	case ExitCode, Signal:
		return fmt.Sprintf("the %ss differ %s", d.Why, sides)
	case Missing:
		return path + " is missing on one side " + sides
	}
	return fmt.Sprintf("%s differs in %s %s", path, d.Why, sides)
}

func (f *ByteDifference) sentence(path string) string {
	return fmt.Sprintf("%s differs at byte %d (%s / %s)", path, f.Offset, byteName(f.A), byteName(f.B))
}

func byteName(b int) string {
	if b == End {
		return "end of file"
	}
	return fmt.Sprintf("0x%02x", b)
}

func decimal(n uint32) string { return strconv.FormatUint(uint64(n), 10) }

func typeName(t build.OutputType) string {
	switch t {
	case build.OutputFile:
		return "file"
	case build.OutputDir:
		return "directory"
	case build.OutputSymlink:
		return "symlink"
	}
	return fmt.Sprintf("type %d", uint8(t))
}

func modeName(executable bool) string {
	if executable {
		return "executable"
	}
	return "not executable"
}

// contentName describes a file's content by its size and the first digits of its digest.
func contentName(o *build.Output) string {
	return fmt.Sprintf("%s, sha256 %s…", plural.Of(o.Size, "byte", "bytes"), hex.EncodeToString(o.Digest[:6]))
}
