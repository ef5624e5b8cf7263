package deb

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrSource is wrapped if the archive has a package but no longer its source.
var ErrSource = errors.New("the archive no longer has the package's source")

// failureReason extracts from apt's output one line that says why it failed. That is apt's first error, because later
// errors follow from it, or else the last line.
func failureReason(text string) string {
	last := "it printed no reason"
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if why, ok := strings.CutPrefix(line, "E: "); ok {
			return strings.ToValidUTF8(why[:min(len(why), maxComplaintBytes)], "")
		}
		if line != "" {
			last = line
		}
	}
	return strings.ToValidUTF8(last[:min(len(last), maxComplaintBytes)], "")
}

// versions returns the versions of a name that apt-cache madison lists. kind is Packages or
// Sources. Lines about other names are ignored, because madison lists a package's source
// too.
func versions(madison, name, kind string) []string {
	var out []string
	for line := range strings.Lines(madison) {
		if columns := strings.Split(line, "|"); len(columns) == 3 && strings.TrimSpace(columns[0]) == name && strings.HasSuffix(strings.TrimSpace(columns[2]), " "+kind) {
			out = append(out, strings.TrimSpace(columns[1]))
		}
	}
	return slices.Compact(out)
}

// sourceGoneError returns the error for a package whose source is no longer in the archive. has lists the versions that the
// archive has.
func sourceGoneError(p *Package, has []string) error {
	others := "nor any other version of it"
	if len(has) > 0 {
		others = "only " + strings.Join(has, ", ")
	}
	return fmt.Errorf("%w: apt finds no source %s %s, %s; rebuild a package whose source is still available, or configure apt with an archive that keeps old source packages",
		ErrSource, p.Source, p.SourceVersion, others)
}
