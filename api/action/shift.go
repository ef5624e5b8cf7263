package action

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// A shift is one action that stands for many short actions of the same account, called its rows.
// The farm handles all rows at once: one worker runs them, and validators run them again. Each row
// runs in its own sandbox, with its own inputs, as if it were alone.
//
// A shift's input root contains a file with the encoded rows, and one input directory per row. A shift's result
// contains a file that says how each row ended, and one output directory per row.

const (
	// MaxRowsAtOnce limits how many rows (actions of a shift) a worker runs at the same time. Each row needs a sandbox, and
	// creating a sandbox takes as long as running a short row.
	MaxRowsAtOnce = 8
	// shiftCommand is the first argument of the command of every shift, a build that holds many short actions (rows). The
	// second argument is the number of rows. No program has this name.
	shiftCommand = attest.ShiftCommand
	propertyRows = "rows" // the number of rows; workers without support for shifts refuse this property

	// MaxRows is the maximum number of actions (rows) in a shift, a build that holds many short actions.
	MaxRows = attest.MaxRows
	// RowMillis is the time limit, in milliseconds, of each action in a shift (a build that runs many short actions).
	RowMillis = 10_000

	rowsFile    = "rows"
	endsFile    = attest.EndsSubject
	rowsOutputs = "outputs"
	// maxRowsBytes limits the total size of the encoded actions in a shift (a build that runs many short actions).
	maxRowsBytes = 32 << 20
)

// Rows returns the number of actions (rows) that a shift holds. It returns 0 if a is not a shift.
func (a *Action) Rows() int {
	if len(a.Argv) != 2 || a.Argv[0] != shiftCommand {
		return 0
	}
	n, err := strconv.Atoi(a.Argv[1])
	if err != nil || n < 1 || n > MaxRows || strconv.Itoa(n) != a.Argv[1] {
		return 0
	}
	return n
}

// checkShift returns an error if an action poses as a shift (a build that runs many short actions). That is so if the
// action uses the command name that is reserved for shifts, but lacks the form of a shift.
func (a *Action) checkShift() error {
	if len(a.Argv) == 0 || a.Argv[0] != shiftCommand {
		return nil
	}
	if a.Rows() == 0 || len(a.Env) > 0 || a.WorkDir != "" || a.Test || a.OutputsAtRoot || !slices.Equal(a.Outputs, []string{endsFile, rowsOutputs}) {
		return fmt.Errorf("the command name %s is reserved for the farm's batches of actions; give your command another name", shiftCommand)
	}
	return nil
}

// row is one action of a shift (a build that runs many short actions). It holds the encoded action and its encoded
// command, as the shift's list of actions stores them.
type row struct{ action, command []byte }

func (r *row) Code(c *wire.Coder) {
	c.Blob(&r.action, cas.MaxActionBytes)
	c.Blob(&r.command, cas.MaxWideCommandBytes)
}

type rows []row

func (r *rows) Code(c *wire.Coder) { wire.Records(c, (*[]row)(r), MaxRows) }

// rowDirName returns the name of the input and output directories of one row (action) of a shift.
func rowDirName(row int) string { return fmt.Sprintf("%04d", row) }

// NewShift combines the given actions into a shift: a single action that runs them all as its rows. It also returns the
// blobs that the shift needs besides the actions' input roots. The actions must have the same Root, and either all or
// none must be Annexed.
//
// timeoutMillis limits all the actions together. Choose a limit well above twice their usual total time, because a
// builder that may skip actions starts no new one after half of the limit.
func NewShift(of []*Action, timeoutMillis int64) (*Action, map[cas.Digest][]byte, error) {
	if len(of) == 0 || len(of) > MaxRows {
		return nil, nil, fmt.Errorf("%w: the shift has %d actions, want 1 to %d", ErrMalformed, len(of), MaxRows)
	}
	if timeoutMillis < 1 || timeoutMillis > build.MaxTimeoutMillis {
		return nil, nil, fmt.Errorf("%w: the shift's time limit is %d ms, want 1 to %d ms", ErrMalformed, timeoutMillis, build.MaxTimeoutMillis)
	}
	encoded := make(rows, len(of))
	root := &tree.Directory{}
	for i, a := range of {
		if a.Root != of[0].Root || a.Rows() > 0 || a.Annexed != of[0].Annexed {
			return nil, nil, fmt.Errorf("%w: the actions of one shift must have the same platform, and must not be shifts themselves. Either all of them have side outputs, or none", ErrMalformed)
		}
		var err error
		if encoded[i].action, encoded[i].command, err = a.Encode(); err != nil {
			return nil, nil, err
		}
		name, err := tree.NewComponent(rowDirName(i))
		if err != nil {
			return nil, nil, err
		}
		root.Directories = append(root.Directories, tree.DirectoryNode{Name: name, Digest: a.InputRoot})
	}
	list := wire.Encode(&encoded)
	if len(list) > maxRowsBytes {
		return nil, nil, fmt.Errorf("%w: the shift's actions total %d bytes, but at most %d are allowed", ErrMalformed, len(list), maxRowsBytes)
	}
	name, err := tree.NewComponent(rowsFile)
	if err != nil {
		return nil, nil, err
	}
	root.Files = []tree.FileNode{{Name: name, Digest: cas.Of(list)}}
	directory, err := root.Encode()
	if err != nil {
		return nil, nil, err
	}
	s := &Action{
		Argv: []string{shiftCommand, strconv.Itoa(len(of))}, Outputs: []string{endsFile, rowsOutputs},
		Root: of[0].Root, InputRoot: cas.Of(directory), TimeoutMillis: timeoutMillis, Annexed: of[0].Annexed,
	}
	action, command, err := s.Encode()
	if err != nil {
		return nil, nil, err
	}
	return s, map[cas.Digest][]byte{cas.Of(list): list, s.InputRoot: directory, s.Digest: action, s.Command: command}, nil
}

// ReadRows returns the actions in a shift (a build that runs many short actions). The callback `read` must return a
// blob after checking the blob's digest.
func (a *Action) ReadRows(read func(cas.Digest) ([]byte, error)) ([]*Action, error) {
	raw, err := read(a.InputRoot)
	if err != nil {
		return nil, err
	}
	root, err := tree.ParseDirectory(raw)
	if err != nil {
		return nil, fmt.Errorf("%w: reading the shift's inputs: %w", ErrMalformed, err)
	}
	n := a.Rows()
	if len(root.Files) != 1 || root.Files[0].Name.String() != rowsFile || root.Files[0].Digest.Size > maxRowsBytes || len(root.Directories) != n || n == 0 {
		return nil, fmt.Errorf("%w: the input tree does not match a shift of %d actions", ErrMalformed, n)
	}
	list, err := read(root.Files[0].Digest)
	if err != nil {
		return nil, err
	}
	var encoded rows
	if err := wire.Decode(list, &encoded); err != nil {
		return nil, fmt.Errorf("%w: reading the shift's action list: %w", ErrMalformed, err)
	}
	if len(encoded) != n {
		return nil, fmt.Errorf("%w: the list has %d actions, but the shift declares %d", ErrMalformed, len(encoded), n)
	}
	out := make([]*Action, n)
	for i, r := range encoded {
		one, err := Decode(r.action, r.command)
		if err != nil {
			return nil, fmt.Errorf("action %d of the shift: %w", i, err)
		}
		d := root.Directories[i]
		if one.Rows() > 0 || one.Root != a.Root || one.Annexed != a.Annexed || d.Name.String() != rowDirName(i) || d.Digest != one.InputRoot {
			return nil, fmt.Errorf("%w: action %d does not match its shift's platform, inputs or setting for side outputs", ErrMalformed, i)
		}
		out[i] = one
	}
	return out, nil
}

// RowInputs returns the directory below a shift's input root that holds the inputs of one action. A shift is a build
// that runs many short actions, and `row` is the action's index in it.
func RowInputs(row int) string { return rowDirName(row) }

// RowOutputs returns the directory in a shift's result that holds the outputs of one action. A shift is a build that
// runs many short actions, and `row` is the action's index in it.
func RowOutputs(row int) string { return rowsOutputs + "/" + rowDirName(row) }

// Joined combines the results of the actions of a shift (a build that runs many short actions) into the shift's result.
// It also returns the content of EndsFile, which says how each action ended. An action that hit a limit is listed in
// EndsFile but has no outputs.
func Joined(results []*build.Manifest) (m *build.Manifest, ends []byte, err error) {
	m = &build.Manifest{Status: build.StatusExited}
	var text strings.Builder
	for i, r := range results {
		fmt.Fprintf(&text, "%s %s %d\n", rowDirName(i), r.Status, r.ExitCode+r.Signal) // ExitCode or Signal is 0
		for _, o := range r.Outputs {
			o.Path = RowOutputs(i) + "/" + o.Path
			m.Outputs = append(m.Outputs, o)
		}
	}
	ends = []byte(text.String())
	d := cas.Of(ends)
	first := build.Output{Path: endsFile, Type: build.OutputFile, Digest: d.Sum(), Size: uint64(d.Size)}
	m.Outputs = slices.Insert(m.Outputs, 0, first)
	if len(m.Outputs) > build.MaxOutputs || len(m.Bytes()) > build.MaxManifestBytes {
		return nil, nil, errors.New("the actions have too many outputs for one shift")
	}
	return m, ends, m.Validate()
}

// EndsFile is the path of the file in a shift's result that records how each row (action) ended. Joined creates its
// content.
const EndsFile = endsFile

// Split divides the result of a shift (a build that runs many short actions) into the results of its actions. It is the
// inverse of Joined. An action that hit a limit gets a ResourceLimit status and no outputs. The argument `rows` is the
// number of actions. The callback `read` must return a blob after checking the blob's digest.
func Split(m *build.Manifest, rows int, read func(cas.Digest) ([]byte, error)) ([]*build.Manifest, error) {
	if m.Status != build.StatusExited || m.ExitCode != 0 || len(m.Outputs) == 0 || m.Outputs[0].Path != endsFile || m.Outputs[0].Size > attest.MaxEndsBytes {
		return nil, errors.New("the shift's result is invalid: the shift did not succeed, or its file of exit statuses is missing or too large")
	}
	ends, err := read(cas.OfSum(m.Outputs[0].Digest, int64(m.Outputs[0].Size)))
	if err != nil {
		return nil, err
	}
	lines := strings.Split(strings.TrimSuffix(string(ends), "\n"), "\n")
	if len(lines) != rows {
		return nil, fmt.Errorf("the shift has %d actions, but its result has %d exit statuses", rows, len(lines))
	}
	out := make([]*build.Manifest, rows)
	rest := m.Outputs[1:]
	for i, line := range lines {
		if out[i], err = readEnd(i, line); err != nil {
			return nil, err
		}
		for len(rest) > 0 {
			path, own := strings.CutPrefix(rest[0].Path, RowOutputs(i)+"/")
			if !own {
				break
			}
			o := rest[0]
			o.Path = path
			out[i].Outputs = append(out[i].Outputs, o)
			rest = rest[1:]
		}
		if err := out[i].Validate(); err != nil {
			return nil, fmt.Errorf("action %d of a shift: %w", i, err)
		}
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("the shift's result has the output %q, which belongs to no action", rest[0].Path)
	}
	return out, nil
}

// RowDigests returns one digest for each row (action) of a shift. results[i] must be the result of rows[i].
func RowDigests(rows []*Action, results []*build.Manifest) []build.ID {
	out := make([]build.ID, len(rows))
	for i, r := range rows {
		out[i] = build.RowDigest(r.Digest.Sum(), sha256.Sum256(results[i].Bytes()))
	}
	return out
}

func readEnd(row int, line string) (*build.Manifest, error) {
	for _, s := range []build.Status{build.StatusExited, build.StatusSignaled, build.StatusMissingOutput, build.StatusTimeout, build.StatusOOM} {
		code, ok := strings.CutPrefix(line, rowDirName(row)+" "+s.String()+" ")
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(code, 10, 8)
		if err != nil || strconv.FormatUint(n, 10) != code || s.ResourceLimit() && n != 0 {
			break
		}
		if s == build.StatusSignaled {
			return &build.Manifest{Status: s, Signal: uint32(n)}, nil
		}
		return &build.Manifest{Status: s, ExitCode: uint32(n)}, nil
	}
	return nil, fmt.Errorf("the shift's result has the invalid exit status %q for action %d", line, row)
}
