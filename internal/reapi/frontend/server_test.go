package frontend

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
)

// long is an action that outlasts all limits of an operation but its keeping.
var long = job{Name: "long", Tool: "ld", Takes: 4 * abandonedAfter}

func (r *rig) cancellations() int {
	synctest.Wait()
	return len(fakefarm.Told[*build.Cancel](r.farm))
}

func TestAnExecutionFromBeginningToEnd(t *testing.T) {
	onFarm(t, func(r *rig) {
		r.session.Pages = "https://farm.example"
		name, stream := r.begin(within(r.Context(), "//a"), long)
		ops, err := all(stream, nil)
		check(r.T, err)
		running, id := 0, r.farm.Builds()[0].ID
		for i, op := range ops {
			m := r.stateOf(op, nil)
			if op.Name != name || op.Done != (i == len(ops)-1) || op.Done != (m.Stage == repb.ExecutionStage_COMPLETED) {
				r.Errorf("message %d is %v", i, op)
			}
			if m.Stage == repb.ExecutionStage_EXECUTING && m.StdoutStreamName == stdoutOf(id) {
				running++
			}
		}
		if running < int(long.Takes/aliveEvery) {
			r.Errorf("the client hears %d times in %v that its action runs", running, long.Takes)
		}
		response := r.end(r.rejoin(r.Context(), name))
		r.right(response, long.Name)
		if want := fmt.Sprintf("run gavel status %x --farm f to see the state of this build\nthis action: https://farm.example/build/%[1]x?of=run\nall actions: https://farm.example/bazel/run", id); response.Message != want || response.CachedResult {
			r.Errorf("the message is %q", response.Message)
		}
		if again := r.run(r.Context(), long); !again.CachedResult || len(r.farm.Builds()) != 1 {
			r.Errorf("the second time: %v", again)
		}
	})
}

func TestHowExecutionsFail(t *testing.T) {
	onFarm(t, func(r *rig) {
		late := r.run(r.Context(), job{Name: "late", Takes: 2 * action.ForeignTimeout * time.Millisecond})
		wantCode(r.T, "a time limit", status.ErrorProto(late.Status), codes.DeadlineExceeded)
		if late.Result == nil {
			r.Error("a time limit gives no result")
		}
		if !strings.Contains(late.Message, "property default-timeout") {
			r.Errorf("a time limit has the message %q", late.Message)
		}
		if got := r.run(r.Context(), job{Name: "No space left on device", Exit: 1}); !strings.Contains(got.Message, "property disk") {
			r.Errorf("a full disk has the message %q", got.Message)
		}
		if got := late.Status.GetMessage(); got != "execution timeout exceeded" {
			r.Errorf("a time limit has the text %q, after which Siso executes the action again and again", got)
		}
		const offline = "Could not resolve host" // a job prints its name
		if got := r.run(r.Context(), job{Name: offline, Exit: 6}); got.Status != nil || got.Result.ExitCode != 6 || !strings.Contains(got.Message, "no network") {
			r.Errorf("a command that wants the network: %v", got)
		}
		r.farm.Set(func(s *fakefarm.Settings) { s.Away = true })
		wantCode(r.T, "an outage", status.ErrorProto(r.run(r.Context(), job{Name: "a"}).Status), codes.Unavailable)

		client, d := repb.NewExecutionClient(r.conn), cas.Of([]byte("unknown")).Proto()
		stream, err := client.Execute(r.Context(), &repb.ExecuteRequest{ActionDigest: d})
		check(r.T, err)
		wantCode(r.T, "a missing action", status.ErrorProto(r.end(stream).Status), codes.FailedPrecondition)
		wantCode(r.T, "no digest", errorOf(all(client.Execute(r.Context(), &repb.ExecuteRequest{}))), codes.InvalidArgument)
		wantCode(r.T, "MD5", errorOf(all(client.Execute(r.Context(), &repb.ExecuteRequest{ActionDigest: d, DigestFunction: repb.DigestFunction_MD5}))), codes.InvalidArgument)
		wantCode(r.T, "a bad name", errorOf(all(r.rejoin(r.Context(), "operations/x"), nil)), codes.NotFound)
	})
}

func TestNoCallIsServedWithoutASession(t *testing.T) {
	onFarm(t, func(r *rig) {
		name, _ := r.begin(r.Context(), long)
		ctx := as(r.Context(), "stranger")
		_, stream := r.begin(ctx, long)
		for call, err := range map[string]error{
			"Execute":         errorOf(all(stream, nil)),
			"WaitExecution":   errorOf(all(r.rejoin(ctx, name), nil)),
			"GetOperation":    errorOf(r.ops.GetOperation(ctx, &longrunningpb.GetOperationRequest{Name: name})),
			"ListOperations":  errorOf(r.ops.ListOperations(ctx, &longrunningpb.ListOperationsRequest{})),
			"GetActionResult": errorOf(repb.NewActionCacheClient(r.conn).GetActionResult(ctx, &repb.GetActionResultRequest{})),
			"Read":            errorOf(r.stdout(ctx, stdoutOf(r.farm.Builds()[0].ID), 0)),
		} {
			wantCode(r.T, call, err, codes.Unauthenticated)
		}
	})
}

func TestSessionsHaveTheirOwnOperations(t *testing.T) {
	onFarm(t, func(r *rig) {
		ann, bob := as(r.Context(), "ann"), as(r.Context(), "bob")
		name, first := r.begin(ann, long)
		_, second := r.begin(ann, long)
		for call, err := range map[string]error{
			"get":    errorOf(r.ops.GetOperation(bob, &longrunningpb.GetOperationRequest{Name: name})),
			"wait":   errorOf(r.ops.WaitOperation(bob, &longrunningpb.WaitOperationRequest{Name: name})),
			"cancel": errorOf(r.ops.CancelOperation(bob, &longrunningpb.CancelOperationRequest{Name: name})),
			"delete": errorOf(r.ops.DeleteOperation(bob, &longrunningpb.DeleteOperationRequest{Name: name})),
		} {
			wantCode(r.T, call+" of another session", err, codes.NotFound)
		}
		for ctx, want := range map[context.Context]int{ann: 1, bob: 0} {
			if list, err := r.ops.ListOperations(ctx, &longrunningpb.ListOperationsRequest{}); err != nil || len(list.Operations) != want {
				r.Errorf("%v, %v; want %d operations", list, err, want)
			}
		}
		check(r.T, errorOf(r.ops.CancelOperation(ann, &longrunningpb.CancelOperationRequest{Name: name}))) // another client wants it too
		r.right(r.end(first), long.Name)
		r.right(r.end(second), long.Name)
		if len(r.farm.Builds()) != 1 {
			r.Errorf("two clients of one session cause %d builds", len(r.farm.Builds()))
		}
	})
}

func TestCancellingAnOperation(t *testing.T) {
	onFarm(t, func(r *rig) {
		name, stream := r.begin(r.Context(), long)
		check(r.T, errorOf(r.ops.CancelOperation(r.Context(), &longrunningpb.CancelOperationRequest{Name: name})))
		wantCode(r.T, "its client", status.ErrorProto(r.end(stream).Status), codes.Canceled)
		if r.cancellations() != 1 {
			r.Error("its build goes on")
		}
		r.right(r.run(r.Context(), long), long.Name)
	})
}

func TestAnActionGoesOnWhileSomebodyComesBack(t *testing.T) {
	onFarm(t, func(r *rig) {
		ctx, leave := context.WithCancel(r.Context())
		name, _ := r.begin(ctx, long)
		leave()
		time.Sleep(abandonedAfter - time.Second)
		r.state(r.Context(), name)
		time.Sleep(abandonedAfter - time.Second)
		op, err := r.ops.WaitOperation(r.Context(), &longrunningpb.WaitOperationRequest{Name: name, Timeout: durationpb.New(time.Second)})
		time.Sleep(abandonedAfter - time.Second)
		if err != nil || op.Done || r.cancellations() > 0 {
			r.Fatalf("a client polls and waits: %v, %v", op, err)
		}
		time.Sleep(time.Second)
		if r.cancellations() != 1 {
			r.Fatal("nobody follows the action, and its build goes on")
		}
		wantCode(r.T, "waiting for it", errorOf(r.ops.WaitOperation(r.Context(), &longrunningpb.WaitOperationRequest{Name: name})), codes.NotFound)
		r.right(r.end(r.rejoin(r.Context(), name)), long.Name)
	})
}

func TestAnOperationOutlastsItsServer(t *testing.T) {
	onFarm(t, func(r *rig) {
		name, stream := r.begin(r.Context(), long)
		r.server.Close()
		wantCode(r.T, "a server that stops", status.ErrorProto(r.end(stream).Status), codes.Unavailable)
		r.start()
		r.right(r.end(r.rejoin(r.Context(), name)), long.Name)
		if len(r.farm.Builds()) != 1 {
			r.Errorf("the action has %d builds", len(r.farm.Builds()))
		}
	})
}

// shift begins short actions that then wait for a slot in one shift, and returns their operations.
func (r *rig) shift(ctx context.Context) (operations []string, streams []execution) {
	r.farm.Set(func(s *fakefarm.Settings) { s.Verify = 0 })
	r.begin(ctx, job{Name: "first of its kind", Takes: time.Millisecond})
	r.farm.Set(func(s *fakefarm.Settings) { s.Slots = 0 })
	for i := range 8 {
		name, stream := r.begin(ctx, job{Name: fmt.Sprint(i)})
		operations, streams = append(operations, name), append(streams, stream)
	}
	time.Sleep(time.Second)
	if all := r.farm.Builds(); len(all[len(all)-1].Jobs) != len(streams) {
		r.Fatalf("the last build has %q", all[len(all)-1].Jobs)
	}
	return operations, streams
}

// When its shift started, an operation that had been cancelled said that it was executing.
func TestAnOperationThatHasEndedStaysSo(t *testing.T) {
	onFarm(t, func(r *rig) {
		operations, streams := r.shift(r.Context())
		check(r.T, errorOf(r.ops.CancelOperation(r.Context(), &longrunningpb.CancelOperationRequest{Name: operations[0]})))
		r.end(streams[0])
		r.farm.Set(func(s *fakefarm.Settings) { s.Slots = 1 })
		r.end(streams[1])
		if m := r.state(r.Context(), operations[0]); m.Stage != repb.ExecutionStage_COMPLETED {
			r.Errorf("its stage is %v", m.Stage)
		}
	})
}

func (r *rig) stdout(ctx context.Context, name string, offset int64) (text string, err error) {
	parts, err := all(bspb.NewByteStreamClient(r.conn).Read(ctx, &bspb.ReadRequest{ResourceName: name, ReadOffset: offset}))
	for _, p := range parts {
		text += string(p.Data)
	}
	return text, err
}

func TestWhoReadsWhatACommandPrints(t *testing.T) {
	onFarm(t, func(r *rig) {
		ann, bob, printed := as(r.Context(), "ann"), as(r.Context(), "bob"), string(fakefarm.Printed(long.Name))
		name, _ := r.begin(ann, long)
		own := r.state(ann, name).StdoutStreamName
		for offset, want := range map[int64]string{0: printed, 4: printed[4:], 1000: ""} {
			if got, err := r.stdout(ann, own, offset); got != want || err != nil {
				r.Errorf("from %d: %q, %v", offset, got, err)
			}
		}
		operations, _ := r.shift(ann)
		builds := r.farm.Builds()
		shift := stdoutOf(builds[len(builds)-1].ID)
		if m := r.state(ann, operations[0]); m.StdoutStreamName != "" {
			r.Error("a row names the log of its shift")
		}
		r.farm.Set(func(s *fakefarm.Settings) { s.Slots = 2 })
		wantCode(r.T, "a negative offset", errorOf(r.stdout(ann, own, -1)), codes.OutOfRange)
		wantCode(r.T, "a short name", errorOf(r.stdout(ann, own[:20], 0)), codes.NotFound)
		wantCode(r.T, "another's build", errorOf(r.stdout(bob, own, 0)), codes.NotFound)
		wantCode(r.T, "a shift", errorOf(r.stdout(ann, shift, 0)), codes.NotFound)
		wantCode(r.T, "a shift, for the owner", errorOf(r.stdout(r.Context(), shift, 0)), codes.OK)
	})
}

func TestActionsThatAreNamedByBLAKE3(t *testing.T) {
	onFarm(t, func(r *rig) {
		j := job{Name: "a", NoCache: true}
		own, theirs, input := r.farm.Upload(j), blake3names.Of(j.Blobs()[0]), j.Blobs()[3]
		asked := 0
		r.session.Rename = func(ctx context.Context, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
			if q.Action == "" {
				raw, err := proto.Marshal(&repb.ActionResult{StderrRaw: []byte("renamed")})
				return &gavelv1.RenameResponse{Result: append(q.Result, raw...)}, err
			}
			if asked++; asked == 2 { // it goes between the translation and the build
				r.farm.Lose(input)
			} else if asked > 2 || q.Action != theirs.String() {
				return nil, Untranslated(ctx, nil, &blake3names.MissingError{Digests: []cas.Digest{blake3names.Of(input)}})
			}
			return &gavelv1.RenameResponse{Action: own.String()}, nil
		}
		execute := func() *repb.ExecuteResponse {
			stream, err := repb.NewExecutionClient(r.conn).Execute(r.Context(), &repb.ExecuteRequest{ActionDigest: theirs.Proto(), DigestFunction: repb.DigestFunction_BLAKE3})
			check(r.T, err)
			return r.end(stream)
		}
		first := execute()
		r.right(first, "a")
		if string(first.Result.StderrRaw) != "renamed" || r.state(r.Context(), operationsSegment+blake3Segment+theirs.String()).DigestFunction != repb.DigestFunction_BLAKE3 {
			r.Error("the result or the operation has the farm's own names")
		}
		for range 2 { // and the second time it is gone before
			why := status.FromProto(execute().Status)
			if len(why.Details()) != 1 || why.Details()[0].(*errdetails.PreconditionFailure).Violations[0].Subject != "blobs/blake3/"+blake3names.Of(input).String() {
				r.Errorf("a missing input: %v", why.Proto())
			}
		}
	})
}

// All actions of a client were renamed at once, however many they were.
func TestOnlySomeActionsAreRenamedAtOnce(t *testing.T) {
	onFarm(t, func(r *rig) {
		var asked atomic.Int64
		goOn := make(chan struct{})
		r.session.Rename = func(context.Context, *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
			asked.Add(1)
			<-goOn
			return nil, status.Error(codes.NotFound, "there is no such action")
		}
		for i := range 2 * renamesAtOnce {
			_, err := repb.NewExecutionClient(r.conn).Execute(r.Context(), &repb.ExecuteRequest{ActionDigest: blake3names.Of([]byte{byte(i)}).Proto(), DigestFunction: repb.DigestFunction_BLAKE3})
			check(r.T, err)
		}
		synctest.Wait()
		if asked.Load() != renamesAtOnce {
			r.Errorf("%d actions are renamed at once", asked.Load())
		}
		close(goOn)
		synctest.Wait()
		if asked.Load() != 2*renamesAtOnce {
			r.Errorf("only %d actions had their turn", asked.Load())
		}
	})
}
