package reapiserver

import (
	"bytes"
	"context"
	"encoding/base32"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/coordinator/consensus"
	"gavel/coordinator/receivedresults"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/tokens"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// owner can read the account's key, and ann and bob are other users of the machine.
var owner, ann, bob = 0, os.Geteuid() + 1, os.Geteuid() + 2

func (r *rig) wantCode(what string, err error, code codes.Code) {
	r.Helper()
	if status.Code(err) != code {
		r.Errorf("%s: %v, want %v", what, err, code)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// bazel is a client of the Remote Execution API.
type bazel struct {
	*rig
	ctx  context.Context
	conn grpc.ClientConnInterface
}

func (r *rig) bazel(ip string, uid int) bazel { return bazel{r, r.Context(), r.keyless(ip, uid)} }

// upload stores the blobs of a job, and returns its action.
func (b bazel) upload(name string) (*repb.Digest, error) {
	q := new(repb.BatchUpdateBlobsRequest)
	for _, raw := range (fakefarm.Job{Name: name}).Blobs() {
		q.Requests = append(q.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: cas.Of(raw).Proto(), Data: raw})
	}
	return q.Requests[0].Digest, errorOf(repb.NewContentAddressableStorageClient(b.conn).BatchUpdateBlobs(b.ctx, q))
}

// execution is an operation whose action is at the farm, or has ended.
type execution struct {
	grpc.ServerStreamingClient[longrunningpb.Operation]
	name, stdout string
	end          *status.Status // nil until it has ended
}

func (b bazel) execute(q *repb.ExecuteRequest) *execution {
	b.Helper()
	e := &execution{ServerStreamingClient: must(repb.NewExecutionClient(b.conn).Execute(b.ctx, q))}
	for e.stdout == "" && e.end == nil {
		e.next()
	}
	return e
}

func (e *execution) next() {
	op, err := e.Recv()
	var m repb.ExecuteOperationMetadata
	var response repb.ExecuteResponse
	if err != nil {
		e.end = status.Convert(err)
	} else if op.Metadata.UnmarshalTo(&m) == nil && op.GetResponse().UnmarshalTo(&response) == nil {
		e.end = status.FromProto(response.Status)
	}
	e.name, e.stdout = op.GetName(), m.StdoutStreamName
}

// begin has a job submitted, and returns its build.
func (b bazel) begin(name string) (*execution, *build.Build) {
	b.Helper()
	e := b.execute(&repb.ExecuteRequest{ActionDigest: must(b.upload(name))})
	if e.end != nil {
		b.Fatalf("%s: %v", name, e.end)
	}
	return e, b.builds()[0]
}

// builds returns the farm's builds, the newest first.
func (r *rig) builds() (out []*build.Build) {
	r.driver.FSM.Read(func(st *raftfsm.State) {
		for _, b := range st.Builds() {
			out = append(out, b.Clone())
		}
	})
	return out
}

// await returns when something is true of the farm's builds.
func (r *rig) await(is func([]*build.Build) bool) {
	for changed := r.driver.FSM.Changed(); !is(r.builds()); changed = r.driver.FSM.Changed() {
		<-changed
	}
}

func TestAProgramOfThisMachineBuildsWithoutAKey(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.down = consensus.ErrNoLeader // for a moment
	b := r.bazel(here, owner)
	e, built := b.begin("a")
	if terms := built.Terms; built.Requester != requester.ID() || terms.Pool != "house" || terms.Validators != localValidators || !terms.Provisional {
		t.Errorf("the build is %+v", built)
	}
	check(t, errorOf(longrunningpb.NewOperationsClient(b.conn).CancelOperation(b.ctx, &longrunningpb.CancelOperationRequest{Name: e.name})))
	r.await(func(all []*build.Build) bool { return all[0].Verdict == build.Cancelled })
	log := must(bspb.NewByteStreamClient(b.conn).Read(b.ctx, &bspb.ReadRequest{ResourceName: e.stdout}))
	if err := errorOf(log.Recv()); err != io.EOF {
		t.Errorf("the log of a build that never ran: %v", err)
	}
}

func TestWhoNeedsAKey(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	refused := func(what string, b bazel) {
		d, err := b.upload("a")
		r.wantCode(what+" uploads", err, codes.Unauthenticated)
		r.wantCode(what+" executes", b.execute(&repb.ExecuteRequest{ActionDigest: d}).end.Err(), codes.Unauthenticated)
	}
	refused("another machine", r.bazel(elsewhere, owner))
	keyed := bazel{r, t.Context(), r.with(other)} // it has its own blobs, and runs its own pipeline
	d := must(keyed.upload("a"))
	r.wantCode("a key executes", keyed.execute(&repb.ExecuteRequest{ActionDigest: d}).end.Err(), codes.Unauthenticated)
	r.wantCode("a key asks the cache", errorOf(repb.NewActionCacheClient(keyed.conn).GetActionResult(keyed.ctx, &repb.GetActionResultRequest{ActionDigest: d})), codes.NotFound)
	r.wantCode("another account's action", r.bazel(here, owner).execute(&repb.ExecuteRequest{ActionDigest: d}).end.Err(), codes.FailedPrecondition)
	r.Local = nil
	refused("a machine without an account", r.bazel(here, owner))
}

func TestOnlyThisMachineIsToldOfTheKeylessAccount(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	from := func(ip string) context.Context {
		return peer.NewContext(t.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.ParseIP(ip)}})
	}
	if account, ok := r.Keyless(from(here)); !ok || account != requester.ID() {
		t.Errorf("this machine is told of %x, %t", account, ok)
	}
	if account, ok := r.Keyless(from(elsewhere)); ok {
		t.Errorf("another machine is told of %x", account)
	}
}

func TestUsersOfThisMachineAreApart(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	first, second := r.bazel(here, ann), r.bazel(here, bob)
	e, _ := first.begin("a")
	d := must(first.upload("a"))
	r.wantCode("another's action", second.execute(&repb.ExecuteRequest{ActionDigest: d}).end.Err(), codes.FailedPrecondition)
	r.wantCode("another's log", errorOf(must(bspb.NewByteStreamClient(second.conn).Read(second.ctx, &bspb.ReadRequest{ResourceName: e.stdout})).Recv()), codes.NotFound)
	cache := repb.NewActionCacheClient(first.conn)
	r.wantCode("a lookup", errorOf(cache.GetActionResult(first.ctx, &repb.GetActionResultRequest{ActionDigest: d})), codes.NotFound)
	claim := &repb.ActionResult{ExecutionMetadata: &repb.ExecutedActionMetadata{Worker: pipeline.WorkerOf(r.builds()[0].ID)}}
	r.wantCode("a user's result", errorOf(cache.UpdateActionResult(first.ctx, &repb.UpdateActionResultRequest{ActionDigest: d, ActionResult: claim})), codes.PermissionDenied)
}

func TestAUserIsGivenOnlyBlobsOfTheAccount(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	ours := must(cas.FromProto(must(r.bazel(here, owner).upload("a"))))
	theirs := must(cas.FromProto(must(bazel{r, t.Context(), r.with(other)}.upload("b"))))
	user := r.Farm.Blobs.User(requester.ID(), "here", uint32(ann))
	view, both := r.Farm.Blobs.View(user), []cas.Digest{ours, theirs}
	check(t, userBlobs{cas.InProcess{Store: view}, r.Farm.Blobs, requester.ID(), user}.Share(t.Context(), both))
	if gone := must(view.Missing(t.Context(), both)); !slices.Equal(gone, both[1:]) {
		t.Errorf("the user lacks %v, want %v", gone, theirs)
	}
}

func TestMissingBlobsAreNamedByBLAKE3(t *testing.T) {
	t.Parallel()
	d := blake3names.Of([]byte("an action"))
	e := newRig(t).bazel(here, owner).execute(&repb.ExecuteRequest{ActionDigest: d.Proto(), DigestFunction: repb.DigestFunction_BLAKE3})
	if want := status.Convert(pipeline.Missing(true, d)); !proto.Equal(e.end.Proto(), want.Proto()) {
		t.Errorf("%v, want %v", e.end.Proto(), want.Proto())
	}
}

// token opens a standing order of the account "other", and returns a client that has its token.
func (r *rig) token() (bazel, tokens.Token) {
	secret := bytes.Repeat([]byte{7}, 48)
	parse := func(order build.ID) tokens.Token {
		return must(tokens.Parse(tokens.Prefix + strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(append(order[:], secret...)))))
	}
	var id build.ID
	request := r.driver.NextRequest()
	r.driver.FSM.Read(func(st *raftfsm.State) { id = build.OrderID(st.Cluster(), other.ID(), request) })
	t := parse(id)
	r.driver.Do(other, build.TypeOpenOrder, &build.OpenOrder{LifeMillis: time.Hour.Milliseconds(), Order: build.StandingOrder{
		Pool: "house", Validators: 1, SamplePPM: draw.PPM, LogKey: t.LogKey().Public(), SecretHash: wire.NewHasher("token-secret").Fixed(id).Var(secret).Sum(),
	}})
	b := r.bazel(here, ann)
	b.ctx = metadata.AppendToOutgoingContext(b.ctx, "authorization", "Bearer "+t.String())
	return b, t
}

func TestATokenBuildsUnderItsOrderUntilItIsRevoked(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	b, token := r.token()
	e, built := b.begin("a")
	if built.Requester != other.ID() || built.Terms.Validators != 1 || built.Terms.Provisional || built.Terms.LogKey != token.LogKey().Public() {
		t.Errorf("the build is %+v", built)
	}
	lookup := &repb.GetActionResultRequest{ActionDigest: must(b.upload("a"))}
	r.wantCode("a lookup", errorOf(repb.NewActionCacheClient(b.conn).GetActionResult(b.ctx, lookup)), codes.NotFound)
	check(t, errorOf(longrunningpb.NewOperationsClient(b.conn).CancelOperation(b.ctx, &longrunningpb.CancelOperationRequest{Name: e.name})))
	r.await(func(all []*build.Build) bool { return all[0].Verdict == build.Cancelled })
	r.driver.Do(other, build.TypeRevokeOrder, &build.RevokeOrder{Order: token.Order()})
	r.wantCode("a revoked token", errorOf(b.upload("b")), codes.Unauthenticated)
}

func TestAnswersFromBeforeTheStartAreConfirmedWithoutAClient(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	b, token := r.token()
	give := func(o receivedresults.Order, action *repb.Digest) {
		g := &pipeline.Given{Client: must(cas.FromProto(action)), Action: cas.Empty, Manifest: &build.Manifest{Status: build.StatusExited}, Build: build.ID{1}}
		check(t, r.Book.Of(o, r.driver.FSM).Open(t.Context(), g))
	}
	give(receivedresults.Order{Account: requester.ID()}, must(r.bazel(here, ann).upload("a")))
	give(receivedresults.Order{Account: other.ID(), ID: token.Order(), LogKey: string(token.LogKey().Bytes())}, must(b.upload("b")))
	give(receivedresults.Order{Account: admin.ID(), ID: build.ID{'x'}}, cas.Empty.Proto()) // its token has ended
	check(t, r.Book.Close())
	r.Book = must(receivedresults.Open(r.book, true))
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer running.Wait()
	defer stop()
	running.Go(func() { r.Service.Run(ctx) })
	r.await(func(all []*build.Build) bool { return len(all) == 2 })
	if all := r.builds(); all[0].Requester == all[1].Requester {
		t.Error("one account has both builds")
	}
	for errorOf(r.Book.Fallen(ctx, admin.ID(), 0)) != nil { // gavel confirm does not wait for the third for ever
		time.Sleep(time.Millisecond)
	}
}

func TestOneStreamWatchesManyBuilds(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	_, first := r.bazel(here, owner).begin("a")
	builds := gavelv1.NewBuildsClient(r.with(requester))
	stream := must(builds.Watch(t.Context()))
	for tag := range uint64(2) {
		check(t, stream.Send(&gavelv1.WatchRequest{Tag: tag, Build: first.ID[:]}))
		if m := must(stream.Recv()); m.Tag != tag || m.Build.State != build.Queued.String() {
			t.Fatalf("watch %d begins with %v", tag, m)
		}
	}
	check(t, stream.Send(&gavelv1.WatchRequest{Tag: 0}))
	check(t, stream.Send(&gavelv1.WatchRequest{Tag: 2, Build: first.ID[:]}))
	must(stream.Recv()) // so the first watch has been stopped
	r.driver.Do(requester, build.TypeCancel, &build.Cancel{Build: first.ID})
	for range 2 {
		if m := must(stream.Recv()); m.Tag == 0 || m.Build.Verdict != build.Cancelled.String() {
			t.Errorf("after the cancellation: %v", m)
		}
	}
	check(t, stream.Send(&gavelv1.WatchRequest{Tag: 3, Build: []byte("short")}))
	r.wantCode("a bad id", errorOf(stream.Recv()), codes.InvalidArgument)
	r.wantCode("no account", errorOf(must(gavelv1.NewBuildsClient(r.with("stranger")).Watch(t.Context())).Recv()), codes.PermissionDenied)
}

func TestRecentListsOnlyTheCallersBuilds(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	_, own := r.bazel(here, owner).begin("a")
	b, _ := r.token()
	b.begin("b")
	list := must(gavelv1.NewBuildsClient(r.with(requester)).Recent(t.Context(), &gavelv1.RecentRequest{})).Builds
	if len(list) != 1 || build.ID(list[0].Id) != own.ID || build.ID(list[0].ActionDigest) != own.Terms.ActionDigest {
		t.Errorf("the list is %v", list)
	}
	r.wantCode("no account", errorOf(gavelv1.NewBuildsClient(r.with("stranger")).Recent(t.Context(), &gavelv1.RecentRequest{})), codes.PermissionDenied)
}
