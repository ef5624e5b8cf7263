package receivedresults

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// The record of an upload outlives the process, a later use does not hide a withdrawal, and a dropped record is missed.
func TestUploadsAreRecorded(t *testing.T) {
	path, ann, id := filepath.Join(t.TempDir(), "answers"), build.ID{1}, build.ID{2}
	b, err := Open(path, false)
	if err != nil {
		t.Fatal(err)
	}
	used, withdrawn := &gavelv1.UploadedResult{Id: id[:]}, &gavelv1.UploadedResult{Id: id[:], Differs: "out differs"}
	if err := errors.Join(b.NoteUpload(ann, withdrawn, 10), b.NoteUpload(ann, used, 20), b.NoteUpload(build.ID{3}, used, 20), b.Close()); err != nil {
		t.Fatal(err)
	}
	if b, err = Open(path, true); err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	anns := func(account build.ID, _ *gavelv1.UploadedResult) bool { return account == ann }
	for since, want := range map[int64]int{10: 2, 11: 1, 21: 0} {
		if got, err := b.UploadsSince(since, anns); len(got) != want || err != nil {
			t.Errorf("since %d: %v, %v", since, got, err)
		}
	}
	if err := b.NoteUpload(ann, used, keptMillis+2*hourMillis); err != nil {
		t.Fatal(err)
	}
	if _, err := b.UploadsSince(0, anns); !errors.Is(err, errForgotten) {
		t.Errorf("after 30 days: %v", err)
	}
}

func TestManyWrongFilesFitIntoMessages(t *testing.T) {
	large := &gavelv1.UploadedResult{Wrong: slices.Repeat([]*gavelv1.UploadedFile{{Path: strings.Repeat("p", 280)}}, 1000)}
	sent := 0
	err := sendUploads(func(m *gavelv1.GivenBuilds) error {
		sent += len(m.Uploads)
		if proto.Size(m) > 4<<20 {
			t.Errorf("a message has %d bytes", proto.Size(m))
		}
		return nil
	}, slices.Repeat([]*gavelv1.UploadedResult{large}, 21))
	if sent != 21 || err != nil {
		t.Errorf("%d uploads are sent, %v", sent, err)
	}
}

// gavel confirm --strict --since passed a build in which Bazel had run a command itself, and uploaded the result.
func TestTheAccountsRecordHasAnInvocationsOwnUpload(t *testing.T) {
	world, err := audittest.New(audittest.Options{Builds: 1})
	if err != nil {
		t.Fatal(err)
	}
	world.Genesis.Rules = build.RuleAnswersRecorded.Since() - 1 // these rules need no other coordinator
	if err := world.Genesis.Sign(world.Admin.Sign); err != nil {
		t.Fatal(err)
	}
	fsm, err := raftfsm.New(world.Genesis)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Farm: &service.Server{Config: service.Config{FSM: fsm}}, Book: open(t, filepath.Join(t.TempDir(), "answers.db"))}
	ctx := assurancepb.WithMetadata(t.Context(), &repb.RequestMetadata{ToolInvocationId: "run"})
	if err := s.NoteOwnUpload(ctx, account, &gavelv1.UploadedResult{Id: make([]byte, 32)}); err != nil {
		t.Fatal(err)
	}
	if all, err := s.uploadsHere(account, time.Now().Add(-time.Hour), false); len(all) != 1 || !all[0].Made {
		t.Errorf("the account's uploads are %v (%v), want the one that it made", all, err)
	}
}
