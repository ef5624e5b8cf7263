package lineage

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// Results splits the manifest of a build with many actions (a shift) into one result for each action. An action that
// was left out gets a status for which ResourceLimit is true. The argument `ends` is the build's list of exit statuses,
// and may be empty if all actions succeeded.
func Results(shift *build.Manifest, ends []byte) ([]*build.Manifest, error) {
	if len(shift.Outputs) == 0 || shift.Outputs[0].Path != attest.EndsSubject {
		return nil, errors.New("the result does not belong to a shift: it lacks the list of exit statuses")
	}
	text := attest.FindEnds(shift.Outputs[0].Digest, ends)
	if text == "" {
		return nil, errors.New("a row of the shift failed, and the list of exit statuses is missing")
	}
	var rows []*build.Manifest
	for line := range strings.Lines(string(text)) {
		m, err := readEnd(len(rows), line)
		if err != nil {
			return nil, err
		}
		rows = append(rows, m)
	}
	const prefixBytes = len("outputs/0000/")
	for _, o := range shift.Outputs[1:] {
		row, ok := attest.RowOf(o.Path[:min(len(o.Path), prefixBytes)])
		if !ok || row >= len(rows) {
			return nil, fmt.Errorf("the shift's output %.200q does not belong to any row", o.Path)
		}
		o.Path = o.Path[prefixBytes:]
		rows[row].Outputs = append(rows[row].Outputs, o)
	}
	return rows, nil
}

// readEnd parses the line that says how one action of a build ended, such as "0007 exited 1". The line must begin with
// the given index of the action.
func readEnd(row int, line string) (*build.Manifest, error) {
	for s := build.StatusExited; s <= build.StatusMissingOutput; s++ {
		text, ok := strings.CutPrefix(line, fmt.Sprintf("%04d %s ", row, s))
		code, err := strconv.ParseUint(strings.TrimSuffix(text, "\n"), 10, 8)
		switch {
		case !ok || err != nil:
		case s == build.StatusSignaled:
			return &build.Manifest{Status: s, Signal: uint32(code)}, nil
		default:
			return &build.Manifest{Status: s, ExitCode: uint32(code)}, nil
		}
	}
	return nil, fmt.Errorf("invalid exit status %.80q of row %d", line, row)
}

// WholeShift lists all actions of a shift, which is one build that runs many actions. It is needed for builds from
// before version 9 of the farm's rules, whose workers revealed no separate digest for each action. There, only the
// complete list proves which action made which outputs.
type WholeShift struct {
	Actions []Sum // of the rows
	Blobs   []Sum // that show this: the shift's action, its command, its input root and its list of rows
}

// IsShift reports whether the recipe describes a shift, which is one build that runs many short actions.
func (r *Recipe) IsShift() bool { return len(r.Argv) > 0 && r.Argv[0] == attest.ShiftCommand }

// WholeShift lists the actions that a shift contains. A shift is one build that runs many actions, and the argument is
// the digest of that build's own action. WholeShift also checks that the build's command is that of a shift. Any other
// command could imitate a shift's inputs and outputs without running the actions.
func (b Blobs) WholeShift(action Sum) (*WholeShift, error) {
	r, err := b.Recipe(action)
	if err != nil {
		return nil, err
	}
	if !r.IsShift() || r.Rows == 0 {
		return nil, errors.New("its build is not a shift and has no rows")
	}
	root, err := b.Directory(r.InputRoot)
	if err != nil {
		return nil, err
	}
	if len(root.Files) != 1 || root.Files[0].Path != "rows" {
		return nil, errors.New("the inputs do not have the layout of a shift")
	}
	raw, err := b.get(root.Files[0].Digest)
	if err != nil {
		return nil, err
	}
	var rows rowList
	if err := wire.Decode(raw, &rows); err != nil {
		return nil, fmt.Errorf("reading the rows of a shift: %w", err)
	}
	s := &WholeShift{Blobs: []Sum{action, r.Command.SHA256, r.InputRoot.SHA256, root.Files[0].SHA256}}
	for _, row := range rows {
		s.Actions = append(s.Actions, sha256.Sum256(row.action))
	}
	return s, nil
}

type listedRow struct{ action, command []byte }

// rowList lists the actions of a build with many actions. It is the content of that build's input file "rows".
type rowList []listedRow

func (l *rowList) Code(c *wire.Coder) {
	wire.List(c, (*[]listedRow)(l), build.MaxRows, func(c *wire.Coder, r *listedRow) {
		codePart(c, &r.action)
		codePart(c, &r.command)
	})
}
