package reapi

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"

	"gavel/api/client"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/testkit/farmtest"
)

// printConsole sends one line of an invocation's console, as Bazel does. It saves the start of a Bazel.
func printConsole(t *testing.T, address, invocation string, headers ...string) {
	t.Helper()
	conn := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	defer conn.Close()
	stream := must(bespb.NewPublishBuildEventClient(conn).PublishBuildToolEventStream(metadata.AppendToOutgoingContext(t.Context(), headers...)))(t)
	progress := protowire.AppendBytes([]byte{0x1a}, protowire.AppendString([]byte{0x12}, "the console's line\n"))
	err := errors.Join(stream.Send(&bespb.PublishBuildToolEventStreamRequest{OrderedBuildEvent: &bespb.OrderedBuildEvent{
		StreamId: &bespb.StreamId{InvocationId: invocation}, SequenceNumber: 1,
		Event: &bespb.BuildEvent{Event: &bespb.BuildEvent_BazelEvent{BazelEvent: &anypb.Any{TypeUrl: buildevents.BazelType, Value: progress}}},
	}}), stream.CloseSend())
	for err == nil {
		_, err = stream.Recv()
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
}

// A colleague opened the link of CI's failed build, and was told to log in with the job's key.
func TestColleaguesReadEachOthersPages(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	keys, stranger := f.Colleagues("team", "ci", "ben"), f.Colleagues("other", "eve")[0]
	proxy, token := f.Proxy("--key", keys[0]), strings.TrimSpace(f.Cli(client.ExitDone, "keys", "token", "--key", keys[0]))
	printConsole(t, proxy, "proxy")
	printConsole(t, f.File().Endpoints[0], "token", "authorization", "Bearer "+token)
	source := t.TempDir()
	if err := os.WriteFile(filepath.Join(source, "in"), []byte("the input"), 0o644); err != nil {
		t.Fatal(err)
	}
	code, id, said := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--key", keys[0], "--detach", "--output", "out", source, "--", "sh", "-c", "echo log $((6*7)); echo output $((6*7)) >out")
	id = strings.TrimSpace(id)
	if code != client.ExitDone {
		t.Fatal(said)
	}
	f.Cli(client.ExitDone, "wait", id, "--key", keys[0])
	ci, ben, eve := logInWith(t, f, "--key", keys[0]), logInWith(t, f, "--key", keys[1]), logInWith(t, f, "--key", stranger)

	const line, command = "the console.*s line", "gavel team logs team shared"
	build := "/build/" + id
	shared := map[string]string{
		"/bazel/proxy": line, "/bazel/token/console": line, build: "log 42 Command .*echo log", build + "/log": "log 42",
		build + "/outputs?path=out": "output 42", build + "/outputs?path=out&download": "output 42",
	}
	hidden := func(from *pages) {
		for path := range shared {
			if text := from.at(path, "."); strings.Contains(text, "s line") || strings.Contains(text, "echo log") || strings.Contains(text, "log 42") || strings.Contains(text, "output 42") {
				t.Errorf("%s shows: %s", path, text)
			}
		}
	}
	for path, want := range shared {
		ben.at(path, want)
	}
	if log := f.Cli(client.ExitDone, "logs", id, "--key", keys[1]); log != "log 42\n" {
		t.Errorf("a colleague's gavel logs prints %q", log)
	}
	ben.at(build+"/inputs?path=in", "requester may read its files")
	hidden(eve)

	f.Cli(client.ExitDone, "team", "logs", "team", "own")
	hidden(ben)
	ben.at(build, command)
	ben.at("/bazel/proxy", command)
	if code, _, said := farmtest.Call(t.Context(), "logs", id, "--farm", f.Dir, "--key", keys[1]); code == client.ExitDone || !strings.Contains(said, command) {
		t.Errorf("a colleague's gavel logs ends with %d: %s", code, said)
	}
	for path, want := range shared {
		ci.at(path, want)
	}
	printConsole(t, proxy, "meanwhile")
	f.Cli(client.ExitDone, strings.Fields(command)[1:]...)
	ben.at("/bazel/proxy", line)
	ben.at("/bazel/meanwhile", "Only ci sees this console")
	ci.at("/bazel/meanwhile", line)
}
