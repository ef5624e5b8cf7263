package service

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/cas/visibility"
	"gavel/raftfsm/build"
)

// deepProject has 12 levels of 3 files each, and the given files at the bottom. It also returns its directories.
func deepProject(t *testing.T, bottom ...string) (p *project, dirs [][]byte) {
	t.Helper()
	named := func(s string) tree.Component {
		name, err := tree.NewComponent(s)
		check(t, err)
		return name
	}
	var files [][]byte
	for level := range 12 {
		var dir tree.Directory
		contents := []string{fmt.Sprint("a", level), fmt.Sprint("b", level), fmt.Sprint("c", level)}
		if level == 0 {
			contents = append(contents, bottom...)
		} else {
			dir.Directories = []tree.DirectoryNode{{Name: named("sub"), Digest: cas.Of(dirs[level-1])}}
		}
		for i, c := range contents {
			files = append(files, []byte(c))
			dir.Files = append(dir.Files, tree.FileNode{Name: named(fmt.Sprint("f", i)), Digest: cas.Of([]byte(c))})
		}
		raw, err := dir.Encode()
		check(t, err)
		dirs = append(dirs, raw)
	}
	p = newProject(t, "")
	p.action.InputRoot = cas.Of(dirs[11])
	p.encode(t, slices.Concat(files, dirs)...)
	return p, dirs
}

func wantBlobs(t *testing.T, what string, got [][]byte, want ...[][]byte) {
	t.Helper()
	names := func(blobs [][]byte) (out []string) {
		for _, raw := range blobs {
			out = append(out, cas.Of(raw).String())
		}
		slices.Sort(out)
		return out
	}
	if all := slices.Concat(want...); !slices.Equal(names(got), names(all)) {
		t.Errorf("%s: %d blobs were sent, want %d, or others", what, len(got), len(all))
	}
}

// The list that first has an assignment carries its inputs, to a worker that takes them. No later list does.
func TestInputsComeWithTheAssignment(t *testing.T) {
	f := newFarm(t)
	p := newProject(t, "int main(){}")
	id := f.submit(p, "house")
	f.draw()
	holders, assignments := f.assignments(id)
	follow := func(w *party, takes bool) func() *gavelv1.Assignments {
		stream, err := w.Farm().Work(t.Context(), &gavelv1.WorkRequest{TakesInputs: takes})
		check(t, err)
		return func() *gavelv1.Assignments {
			a, err := stream.Recv()
			check(t, err)
			return a
		}
	}
	wantBlobs(t, "a released worker", follow(holders[0], false)().Inputs)
	next := follow(holders[0], true)
	wantBlobs(t, "the builder", next().Inputs, p.blobs)
	for _, w := range f.workers {
		if w != holders[0] {
			wantBlobs(t, "an idle worker", follow(w, true)().Inputs)
		}
	}
	_, err := holders[0].Do(t.Context(), build.TypeStart, &build.LeaseRef{Build: id, Lease: assignments[0]})
	check(t, err)
	wantBlobs(t, "the next list", next().Inputs)
}

func TestAWorkerGetsOnlyTheChange(t *testing.T) {
	f := newFarm(t)
	blobs := f.server.Blobs
	store := func(p *project) {
		var all []cas.Content
		for _, raw := range p.blobs {
			all = append(all, cas.Content{Digest: cas.Of(raw), Data: raw})
		}
		for _, err := range visibility.NewView(blobs.store, blobs.accounts, f.requester.ID()).PutAll(t.Context(), all) {
			check(t, err)
		}
	}
	visit := func(worker int, p *project) [][]byte {
		store(p)
		x, err := blobs.Errand(t.Context(), f.workers[worker].ID(), f.requester.ID(), p.action.Digest)
		check(t, err)
		defer x.End()
		return x.Inputs(t.Context())
	}
	messages := func(p *project) [][]byte { return p.blobs[len(p.blobs)-2:] }
	first, _ := deepProject(t, "old")
	wantBlobs(t, "the first visit", visit(0, first), first.blobs)
	visit(0, newProject(t, "another tree in between"))
	second, dirs := deepProject(t, "new")
	wantBlobs(t, "one changed file", visit(0, second), messages(second), dirs, [][]byte{[]byte("new")})
	wantBlobs(t, "the same action", visit(0, second), messages(second))
	wantBlobs(t, "another worker", visit(1, second), second.blobs)
	large, dirs := deepProject(t, "small", strings.Repeat("x", pushBytes))
	wantBlobs(t, "a file above the room", visit(0, large), messages(large), dirs, [][]byte{[]byte("small")})
	many, dirs := deepProject(t, strings.Repeat("y", pushBytes/2), strings.Repeat("z", pushBytes/2))
	wantBlobs(t, "files that do not fit together", visit(0, many), messages(many), dirs)
}

// A worker is sent nothing that it could not fetch.
func TestSentInputsKeepTheRights(t *testing.T) {
	f := newFarm(t)
	blobs, worker := f.server.Blobs, f.workers[0].ID()
	p := newProject(t, "a stranger's secret")
	upload(t, f.stranger, p.blobs[0])
	upload(t, f.requester, p.blobs[1:]...)
	a := assignedAction{f.requester.ID(), p.action.Digest}
	wantBlobs(t, "without an assignment", blobs.inputsToPush(t.Context(), worker, []assignedAction{a}, pushBytes))
	worker = f.workers[1].ID()
	blobs.errands.of = map[build.ID][]*Errand{worker: {{assignedAction: a}}}
	sent := blobs.inputsToPush(t.Context(), worker, []assignedAction{a}, pushBytes)
	if slices.ContainsFunc(sent, func(raw []byte) bool { return cas.Of(raw) == cas.Of(p.blobs[0]) }) {
		t.Error("a file of another account was sent")
	}
}
