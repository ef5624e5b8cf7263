package attest

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gavel/raftfsm/build"
)

// These constants describe a shift: one build that runs many actions, called rows (see api/action). A shift succeeds even if
// some rows fail. In the result, each row has its own directory, such as outputs/0007 for row 7. The result also has an
// "ends file", which says how each row ended.
const (
	// ShiftCommand is the first argument of every shift.
	ShiftCommand = "gavel-shift"
	// EndsSubject is the name of the ends file, the output of a shift that says how each row ended.
	EndsSubject = "ends"
	// MaxRows is the maximum number of rows in a shift.
	MaxRows = build.MaxRows
	// MaxEndsBytes limits the size of the ends file.
	MaxEndsBytes = 64 * MaxRows
)

// Ends is the content of a shift's ends file (EndsSubject). It has a line for each row, such as "0007 exited 1".
type Ends string

func succeededLine(row int) string { return fmt.Sprintf("%04d exited 0\n", row) }

// Succeeded reports whether the command of a row succeeded.
func (e Ends) Succeeded(row int) bool {
	line := "\n" + succeededLine(row)
	return strings.HasPrefix(string(e), line[1:]) || strings.Contains(string(e), line)
}

// FindEnds returns the "ends file" that has this SHA-256, or "" if it finds none. That file says how each action ended
// in a build with many actions. If all actions succeeded, the file depends only on their number. So FindEnds first
// generates the file for every possible number, and then tries the candidates.
func FindEnds(digest [32]byte, candidates ...[]byte) Ends {
	var all []byte
	h := sha256.New()
	for row := range MaxRows {
		line := []byte(succeededLine(row))
		all = append(all, line...)
		h.Write(line)
		if [32]byte(h.Sum(nil)) == digest {
			return Ends(all)
		}
	}
	for _, c := range candidates {
		if len(c) <= MaxEndsBytes && sha256.Sum256(c) == digest && endsLines.Match(c) {
			return Ends(c)
		}
	}
	return ""
}

var endsLines = regexp.MustCompile(`^([0-9]{4} [a-z-]+ [0-9]+\n)+$`)

// RowOf returns the row that produced the named file in a shift's result.
func RowOf(name string) (row int, ok bool) {
	rest, ok := strings.CutPrefix(name, "outputs/")
	if !ok || strings.IndexByte(rest, '/') != 4 {
		return 0, false
	}
	n, err := strconv.ParseUint(rest[:4], 10, 16)
	return int(n), err == nil
}

// Kept returns the given output files of a build with many actions, without the files of the actions that failed.
func (e Ends) Kept(files []Subject) []Subject {
	succeeded := map[string]bool{} // keyed by the four-digit row number
	for line := range strings.Lines(string(e)) {
		if row, ok := strings.CutSuffix(line, " exited 0\n"); ok {
			succeeded[row] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(files), func(f Subject) bool {
		_, ok := RowOf(f.Name)
		return ok && !succeeded[f.Name[len("outputs/"):][:4]]
	})
}

// EndsToRead returns a shift's ends file if the caller must read that file to learn which rows failed. It returns nil
// if m is not a shift's result, or if the file's digest already shows that all rows succeeded.
func EndsToRead(m *build.Manifest) *build.Output {
	if len(m.Outputs) == 0 || m.Outputs[0].Path != EndsSubject || m.Outputs[0].Size > MaxEndsBytes {
		return nil
	}
	if digest, ok := ShiftEnds(SubjectsOf(m)); !ok || FindEnds(digest) != "" {
		return nil
	}
	return &m.Outputs[0]
}

// ShiftEnds returns the SHA-256 of the ends file. ok is true only if the files have the layout of a
// shift's result. A command that is not a shift can produce that layout too.
func ShiftEnds(files []Subject) (digest [32]byte, ok bool) {
	outside := func(f Subject) bool { _, ok := RowOf(f.Name); return !ok }
	if len(files) == 0 || files[0].Name != EndsSubject || slices.ContainsFunc(files[1:], outside) {
		return digest, false
	}
	return files[0].SHA256, true
}
