package bazelcall

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/reapi/frontend"
)

const (
	firstID  = "11111111-1111-4111-8111-111111111111"
	secondID = "22222222-2222-4222-8222-222222222222"

	succeeded = `{"id":{"buildFinished":{}},"finished":{"exitCode":{"name":"SUCCESS"}}}` + "\n"
)

func started(id string) string {
	return fmt.Sprintf(`{"id":{"started":{}},"started":{"uuid":%q,"command":"build"}}`+"\n", id)
}

func printed(text string) string {
	return fmt.Sprintf(`{"id":{"progress":{}},"progress":{"stderr":%q}}`+"\n", text)
}

// rig has a Publisher, and the Build Event Service of a real proxy.
type rig struct {
	*PagePublisher
	t       *testing.T
	server  *grpc.Server
	started chan string

	mu    sync.Mutex
	notes map[string][]*gavelv1.InvocationNote // by invocation
}

// newRig starts a rig whose farm takes notes only once the channel open is closed. nil means at once.
func newRig(t *testing.T, open chan struct{}) *rig {
	r := &rig{t: t, server: grpc.NewServer(), started: make(chan string, 3), notes: map[string][]*gavelv1.InvocationNote{}}
	notes := frontend.NewNotes(func(_ context.Context, batch *gavelv1.InvocationNotes) error {
		if open != nil {
			<-open
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, n := range batch.Notes {
			r.notes[n.Invocation] = append(r.notes[n.Invocation], n)
		}
		return nil
	})
	notes.Console = &buildevents.Key{Public: buildlog.TeamKey().Public()}
	frontend.RegisterEvents(r.server, func(context.Context) (*frontend.Session, error) { return &frontend.Session{Notes: notes}, nil })
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go r.server.Serve(listener)
	t.Cleanup(r.server.Stop)
	r.PagePublisher = StartPage(filepath.Join(t.TempDir(), "events.json"), listener.Addr().String(), func(id string) { r.started <- id })
	return r
}

func (r *rig) write(mode int, text string) {
	f, err := os.OpenFile(r.file, os.O_WRONLY|os.O_CREATE|mode, 0o600)
	if err != nil {
		r.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(text); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) replace(text string) {
	if err := os.Remove(r.file); err != nil {
		r.t.Fatal(err)
	}
	r.write(os.O_EXCL, text)
}

// wants compares the page of an invocation: the details of its notes, and its console.
func (r *rig) wants(id, details, console string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	var said []string
	var parts []*gavelv1.InvocationNote
	for _, n := range r.notes[id] {
		if n.Kind == gavelv1.InvocationNote_KIND_CONSOLE {
			parts = append(parts, n)
		} else {
			said = append(said, n.Detail)
		}
	}
	text, err := buildevents.OpenConsole(nil, id, parts)
	if !slices.Equal(said, strings.Fields(details)) || string(text) != console || err != nil {
		r.t.Errorf("the page of %s has %q and %q (%v), want %q and %q", id, said, text, err, details, console)
	}
}

func TestTheLinkComesWhileBazelRuns(t *testing.T) {
	r := newRig(t, nil)
	line := printed("INFO: Straße --remote_header=key\n")
	r.write(os.O_APPEND, started(firstID)+line[:20])
	if id := <-r.started; id != firstID {
		t.Errorf("the invocation is %s", id)
	}
	r.write(os.O_APPEND, line[20:]+succeeded)
	r.End()
	r.Close()
	r.wants(firstID, "running build succeeded", "INFO: Straße --remote_header [withheld to the end of the line]\n")
}

func TestARepairIsNotPublished(t *testing.T) {
	r := newRig(t, nil)
	r.write(os.O_APPEND, started(firstID)+succeeded)
	r.End()
	r.replace(started(secondID) + succeeded)
	r.Close()
	r.wants(firstID, "running build succeeded", "")
	r.wants(secondID, "", "")
}

// Gavel deletes the file before it tries Bazel again. If Bazel tries again by itself, it truncates the file.
func TestEachAttemptHasItsPage(t *testing.T) {
	for _, truncates := range []bool{false, true} {
		r := newRig(t, nil)
		r.write(os.O_APPEND, started(firstID))
		<-r.started
		again := started(secondID) + printed("again\n") + succeeded
		if truncates {
			r.write(os.O_TRUNC, again)
		} else {
			r.replace(again)
		}
		r.End()
		r.Close()
		r.wants(firstID, "running build ended", "")
		r.wants(secondID, "running build succeeded", "again\n")
	}
}

func TestADamagedLineLeavesThePageIncomplete(t *testing.T) {
	r := newRig(t, nil)
	r.write(os.O_APPEND, started(firstID)+"{\"id\":\n"+printed("the rest of a secret\n")+succeeded)
	r.End()
	r.Close()
	r.wants(firstID, "running build succeeded incomplete", "[gavel has left out a part of this console]\n")
}

func TestCloseReturnsWhateverFails(t *testing.T) {
	never := make(chan struct{})
	defer close(never)
	for _, fail := range []func(*rig){
		func(*rig) {}, // Bazel writes no file
		func(r *rig) { r.write(os.O_APPEND, started(firstID)) }, // the farm hangs
		func(r *rig) { r.server.Stop(); r.write(os.O_APPEND, started(firstID)) },
	} {
		r := newRig(t, never)
		fail(r)
		r.End()
		r.Close()
		r.wants(firstID, "", "")
	}
}
