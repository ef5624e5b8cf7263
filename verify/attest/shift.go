package attest

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/raftfsm/build"
)

// These constants describe a shift: one build that runs many actions, called rows (see api/action). A shift succeeds even if
// some rows fail. In the result, each row has its own directory, such as outputs/0007 for row 7. The result also has an
// "ends file", which says how each row ended.
const (
	// ShiftCommand is the first argument in the command of a shift, which is one build that runs many actions.
	ShiftCommand = "gavel-shift"
	// EndsSubject is the name of the output file that says how each action ended, in a build with many actions.
	EndsSubject = "ends"
	// MaxRows is the maximum number of actions that one build may run.
	MaxRows = build.MaxRows
	// MaxEndsBytes limits the size of the file that lists the exit statuses in a build with many actions.
	MaxEndsBytes = 64 * MaxRows
)

// Ends is the list of exit statuses of a build with many actions. It is the content of the output file named
// EndsSubject. It has a line for each action, such as "0007 exited 1".
type Ends string

func succeededLine(row int) string { return fmt.Sprintf("%04d exited 0\n", row) }

// Succeeded reports whether the action with this index exited with status 0.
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

var endsLines = lazyregexp.New(`^([0-9]{4} [a-z-]+ [0-9]+\n)+$`)

// RowOf returns the index (row) of the action that produced the named file, in a build with many actions. For example,
// "outputs/0007/app" comes from action 7.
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

// EndsToRead returns the output that lists the exit statuses in a build with many actions. The caller must read that
// file to learn which actions failed. EndsToRead returns nil if there is no need: m is not the result of such a build,
// or the file's digest already shows that all actions succeeded.
func EndsToRead(m *build.Manifest) *build.Output {
	if len(m.Outputs) == 0 || m.Outputs[0].Path != EndsSubject || m.Outputs[0].Size > MaxEndsBytes {
		return nil
	}
	if digest, ok := ShiftEnds(SubjectsOf(m)); !ok || FindEnds(digest) != "" {
		return nil
	}
	return &m.Outputs[0]
}

// ShiftEnds returns the SHA-256 of the file "ends" among a result's files. A shift, which is a build with many actions,
// lists their exit statuses in that file. ok is true only if the files are laid out like a shift's result. That does
// not prove that the build was a shift, because any command can produce that layout.
func ShiftEnds(files []Subject) (digest [32]byte, ok bool) {
	outside := func(f Subject) bool { _, ok := RowOf(f.Name); return !ok }
	if len(files) == 0 || files[0].Name != EndsSubject || slices.ContainsFunc(files[1:], outside) {
		return digest, false
	}
	return files[0].SHA256, true
}
