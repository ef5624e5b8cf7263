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

// A shift is many actions, its rows, in one build (api/action). It succeeds even if rows fail. Its result has
// the files of row 7 below outputs/0007, and a file that says how each row ended.
const (
	// ShiftCommand is the first argument of every shift.
	ShiftCommand = "gavel-shift"
	// EndsSubject is the file of a shift's result that says how each row ended.
	EndsSubject = "ends"
	// MaxRows is how many rows a shift can have.
	MaxRows = build.MaxRows
	// MaxEndsBytes limits the file EndsSubject.
	MaxEndsBytes = 64 * MaxRows
)

// Ends is the content of a shift's file EndsSubject. It has a line for each row, such as "0007 exited 1".
type Ends string

// succeededLine is the line of a row whose command succeeded.
func succeededLine(row int) string { return fmt.Sprintf("%04d exited 0\n", row) }

// Succeeded reports whether the command of a row succeeded.
func (e Ends) Succeeded(row int) bool {
	line := "\n" + succeededLine(row)
	return strings.HasPrefix(string(e), line[1:]) || strings.Contains(string(e), line)
}

// FindEnds returns the ends with this SHA-256: those of a shift in which all rows succeeded, or one of
// the candidates. It returns "" if they are neither.
func FindEnds(digest [32]byte, candidates ...[]byte) Ends {
	var all []byte
	h := sha256.New()
	for row := range MaxRows {
		line := []byte(succeededLine(row))
		all = append(all, line...)
		if h.Write(line); [32]byte(h.Sum(nil)) == digest {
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

// RowOf returns the row that made a file of a shift's result.
func RowOf(name string) (row int, ok bool) {
	rest, ok := strings.CutPrefix(name, "outputs/")
	if !ok || strings.IndexByte(rest, '/') != 4 {
		return 0, false
	}
	n, err := strconv.ParseUint(rest[:4], 10, 16)
	return int(n), err == nil
}

// Kept returns the files of a shift's result without those of rows that failed.
func (e Ends) Kept(files []Subject) []Subject {
	succeeded := map[string]bool{} // by the row's four digits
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

// EndsToRead returns the output EndsSubject if the result is laid out as a shift's, and the output's
// digest does not already show that all rows succeeded. Otherwise it returns nil.
func EndsToRead(m *build.Manifest) *build.Output {
	if len(m.Outputs) == 0 || m.Outputs[0].Path != EndsSubject || m.Outputs[0].Size > MaxEndsBytes {
		return nil
	}
	if digest, ok := ShiftEnds(SubjectsOf(m)); !ok || FindEnds(digest) != "" {
		return nil
	}
	return &m.Outputs[0]
}

// ShiftEnds returns the SHA-256 of the file EndsSubject. ok is false unless the files are laid out as a
// shift's result. Another command can lay them out in the same way.
func ShiftEnds(files []Subject) (digest [32]byte, ok bool) {
	outside := func(f Subject) bool { _, ok := RowOf(f.Name); return !ok }
	if len(files) == 0 || files[0].Name != EndsSubject || slices.ContainsFunc(files[1:], outside) {
		return digest, false
	}
	return files[0].SHA256, true
}
