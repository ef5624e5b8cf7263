package attest

import (
	"fmt"
	"slices"
	"strings"

	"gavel/raftfsm/build"
)

// Guessable returns the indexes of the actions in result m that produced no output bytes. A validator can guess such a
// result without building. The farm cannot detect the guess by asking for a salted digest of the outputs, because there
// are no bytes to hash. Every test is guessable, because test reports are not part of the result.
//
// For a build with many actions, `ends` must be its list of exit statuses. For any other build, `ends` is empty and the
// only index is 0.
func Guessable(m *build.Manifest, ends Ends) (runs []uint32) {
	left := make([]bool, max(1, strings.Count(string(ends), "\n")))
	for i := range m.Outputs {
		run, counts := 0, m.Outputs[i].Size > 0
		if ends != "" && counts {
			run, counts = RowOf(m.Outputs[i].Path)
		}
		if counts && run < len(left) {
			left[run] = true
		}
	}
	for run, bytes := range left {
		if !bytes {
			runs = append(runs, uint32(run))
		}
	}
	return runs
}

// Guessed returns a warning if a validator could have guessed the named output files without building them (see
// Guessable). Otherwise it returns "".
func (s *Summary) Guessed(names []string) string {
	const because = "left no output, or only empty files, so rebuilds prove little. A validator could guess the result without building"
	switch {
	case len(s.Guessable) == 0:
		return ""
	case s.Ends == "":
		return "the command " + because
	}
	first := -1
	for _, name := range names {
		row, inRow := RowOf(name)
		switch {
		case !inRow:
			return fmt.Sprintf("%d of the shift's %d rows %s", len(s.Guessable), strings.Count(string(s.Ends), "\n"), because)
		case !slices.Contains(s.Guessable, uint32(row)):
			return ""
		case first < 0:
			first = row
		}
	}
	return fmt.Sprintf("row %d of the shift %s", first, because)
}
