package fleet

import (
	"context"
	"fmt"
	"io"

	"google.golang.org/grpc"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	casclient "gavel/cas/client"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// Output returns the content that the workers make up for an output of a command.
func Output(argv []string, path string) []byte {
	return []byte(cas.Of(fmt.Append(nil, argv, path)).String())
}

// result is what the workers make up for an action, which may be a shift.
type result struct {
	action   *action.Action
	manifest *build.Manifest
	files    [][]byte
	rows     []build.ID         // the digests of a shift's rows
	annex    *sideoutputs.Annex // nil unless the action asks for side outputs
	annexed  build.Annexed
}

// resultOf returns the result of an assignment. It fetches the action, unless the fleet has submitted it.
func (w *worker) resultOf(ctx context.Context, l *gavelv1.Lease) (*result, error) {
	if known, ok := w.actions.Load(build.ID(l.ActionDigest)); ok {
		return makeUp(known.(*action.Action), nil)
	}
	store, err := casclient.New([]grpc.ClientConnInterface{w.BlobConn()}, casclient.Options{})
	if err != nil {
		return nil, err
	}
	read := func(d cas.Digest) ([]byte, error) {
		blob, err := store.Open(ctx, d)
		if err != nil {
			return nil, err
		}
		defer blob.Close()
		return io.ReadAll(blob)
	}
	a, err := readAction(read, cas.OfSum(build.ID(l.ActionDigest), int64(l.ActionBytes)))
	if err != nil {
		return nil, err
	}
	if a.Rows() == 0 {
		return makeUp(a, nil)
	}
	rows, err := a.ReadRows(read)
	if err != nil {
		return nil, err
	}
	return makeUp(a, rows)
}

func readAction(read func(cas.Digest) ([]byte, error), d cas.Digest) (*action.Action, error) {
	encoded, err := read(d)
	if err != nil {
		return nil, err
	}
	if d, err = action.CommandDigest(encoded); err != nil {
		return nil, err
	}
	command, err := read(d)
	if err != nil {
		return nil, err
	}
	return action.Decode(encoded, command)
}

// makeUp returns a result in which each output is a file. rows is nil unless the action is a shift.
func makeUp(a *action.Action, rows []*action.Action) (*result, error) {
	r := &result{action: a}
	commands := rows
	if rows == nil {
		commands = []*action.Action{a}
	}
	var manifests []*build.Manifest
	for _, c := range commands {
		m := &build.Manifest{Status: build.StatusExited}
		for _, path := range c.Outputs {
			content := Output(c.Argv, path)
			r.files = append(r.files, content)
			m.Outputs = append(m.Outputs, build.Output{Path: path, Type: build.OutputFile, Digest: cas.Of(content).Sum(), Size: uint64(len(content))})
		}
		manifests = append(manifests, m)
	}
	if a.Annexed {
		r.annex = &sideoutputs.Annex{Runs: make([]sideoutputs.Run, len(commands))}
		for i := range r.annex.Runs {
			r.annex.Runs[i].TookMillis = 1
		}
		r.annexed = r.annex.Claim(commands, manifests, func(int) bool { return false })
	}
	if rows == nil {
		r.manifest = manifests[0]
		return r, nil
	}
	joined, ends, err := action.Joined(manifests)
	r.manifest = joined
	r.files = append(r.files, ends)
	r.rows = action.RowDigests(rows, manifests)
	return r, err
}
