package reapi

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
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
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/cas"
	"gavel/cas/compression"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
	"gavel/internal/testkit/farmtest"
)

// endpoint is one address of a farm, reached with gRPC's default limits.
type endpoint struct {
	farm    *farmtest.Farm
	conn    *grpc.ClientConn
	blobs   repb.ContentAddressableStorageClient
	results repb.ActionCacheClient
	offers  *repb.ServerCapabilities
	shared  sync.Map // func() *run by the script, of the jobs that several cases look at
}

func dialEndpoint(t *testing.T, f *farmtest.Farm, address string) *endpoint {
	conn := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	t.Cleanup(func() { conn.Close() })
	offers := must(repb.NewCapabilitiesClient(conn).GetCapabilities(t.Context(), &repb.GetCapabilitiesRequest{}))(t)
	return &endpoint{farm: f, conn: conn, blobs: repb.NewContentAddressableStorageClient(conn), results: repb.NewActionCacheClient(conn), offers: offers}
}

// must returns a value, or ends the test: then the case could not be tried.
func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func errorOf[T any](_ T, err error) error { return err }

// caller is the client of one case.
type caller struct {
	*testing.T
	*endpoint
	salt string // of its actions

	mu     sync.Mutex
	faults []string // how the farm has deviated; guarded by mu
}

// want notes a fault unless something holds.
func (c *caller) want(holds bool, seen ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !holds {
		c.faults = append(c.faults, fmt.Sprintf("%.1000s", fmt.Sprintln(seen...)))
	}
}

func (c *caller) wantCode(code codes.Code, err error) {
	c.want(status.Code(err) == code, "want", code, "and got", err)
}

func digest(content []byte) *repb.Digest { return cas.Of(content).Proto() }

func nameOf(d *repb.Digest) string { return fmt.Sprintf("%s/%d", d.GetHash(), d.GetSizeBytes()) }

// fresh returns content that no store has, and that zstd makes smaller.
func fresh() []byte { return bytes.Repeat([]byte(rand.Text()), 20) }

func packed(content []byte) []byte {
	b, _ := io.ReadAll(compression.Pack(bytes.NewReader(content)))
	return b
}

func (c *caller) unpacked(b []byte) []byte {
	r := must(compression.Unpack(bytes.NewReader(b)))(c)
	defer r.Close()
	return must(io.ReadAll(r))(c)
}

// put uploads blobs in one batch, and returns the digest of the first.
func (c *caller) put(blobs ...[]byte) *repb.Digest {
	c.Helper()
	q := new(repb.BatchUpdateBlobsRequest)
	for _, b := range blobs {
		q.Requests = append(q.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: digest(b), Data: b})
	}
	for _, r := range must(c.blobs.BatchUpdateBlobs(c.Context(), q))(c).Responses {
		must(0, status.ErrorProto(r.Status))(c)
	}
	return q.Requests[0].Digest
}

func encoded(m proto.Message) []byte {
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	return b
}

func (c *caller) has(d *repb.Digest) bool {
	return len(must(c.blobs.FindMissingBlobs(c.Context(), &repb.FindMissingBlobsRequest{BlobDigests: []*repb.Digest{d}}))(c).MissingBlobDigests) == 0
}

// write sends data by ByteStream in two messages, and returns the committed size.
func (c *caller) write(resource string, data []byte) (int64, error) {
	w, err := bspb.NewByteStreamClient(c.conn).Write(c.Context())
	if err != nil {
		return 0, err
	}
	half := len(data) / 2
	_ = w.Send(&bspb.WriteRequest{ResourceName: resource, Data: data[:half]}) // the answer has the errors of both
	_ = w.Send(&bspb.WriteRequest{WriteOffset: int64(half), Data: data[half:], FinishWrite: true})
	a, err := w.CloseAndRecv()
	return a.GetCommittedSize(), err
}

// drain reads a stream to its end.
func drain[M any](from grpc.ServerStreamingClient[M], err error) (all []*M, _ error) {
	for err == nil {
		var m *M
		if m, err = from.Recv(); err == nil {
			all = append(all, m)
		}
	}
	if err == io.EOF {
		err = nil
	}
	return all, err
}

func (c *caller) read(q *bspb.ReadRequest) (data []byte, _ error) {
	parts, err := drain(bspb.NewByteStreamClient(c.conn).Read(c.Context(), q))
	for _, p := range parts {
		data = append(data, p.Data...)
	}
	return data, err
}

func (c *caller) get(d *repb.Digest) []byte {
	c.Helper()
	return must(c.read(&bspb.ReadRequest{ResourceName: "blobs/" + nameOf(d)}))(c)
}

// prolongs checks that use renews the time by which the farm sweeps a blob. The blob must be large enough to have a file.
func (c *caller) prolongs(hash string, use func()) {
	paths := c.farm.BlobFiles("blobs", hash)
	old := time.Now().Add(-100 * time.Hour)
	for _, path := range paths {
		must(0, os.Chtimes(path, old, old))(c)
	}
	use()
	c.want(slices.ContainsFunc(paths, func(path string) bool { return must(os.Stat(path))(c).ModTime().After(old.Add(time.Hour)) }), "no use is recorded in", paths)
}

// keepsUsedResults checks that a hit renews the time by which the farm sweeps a result. Only a stopped farm shows that
// time, so the case has its own.
func keepsUsedResults(c *caller) {
	f := farmtest.New(c.T, farmFlags...)
	c.endpoint = dialEndpoint(c.T, f, f.File().Endpoints[0])
	action, output := c.ownOutput()
	must(c.cached(action))(c)
	each := func(visit func(*rows.Table, rows.Row) error) {
		f.Stop()
		f.InEngines(func(_ string, db *kv.DB) error {
			results := rows.New(db, kv.Actions)
			return results.Scan(c.Context(), nil, func(r rows.Row) error {
				if !bytes.Contains(r.Content, []byte(output.Hash)) {
					return nil
				}
				return visit(results, r)
			})
		})
	}
	old, renewed := time.Now().Add(-100*time.Hour), false
	each(func(results *rows.Table, r rows.Row) error {
		r.Time = old
		return errors.Join(results.Put(r), results.Sync())
	})
	f.Start()
	c.endpoint = dialEndpoint(c.T, f, f.File().Endpoints[0])
	must(c.cached(action))(c)
	each(func(_ *rows.Table, r rows.Row) error {
		renewed = renewed || r.Time.After(old.Add(time.Hour))
		return nil
	})
	c.want(renewed, "no use is recorded")
}

// caseAction is an action with a shell script.
type caseAction struct {
	sh      string
	out     []string
	root    *repb.Directory // its files must be in the store
	timeout time.Duration
	with    func(*repb.Action, *repb.Command, *repb.ExecuteRequest) // changes them last; may be nil
}

// run is what came of a job.
type run struct {
	*repb.ExecuteResponse
	action *repb.Digest
	ops    []*longrunningpb.Operation
	err    error // of the call or of the answer
}

// upload stores a job, and returns the request for it.
func (c *caller) upload(j caseAction) *repb.ExecuteRequest {
	command, q := &repb.Command{Arguments: []string{"/bin/sh", "-c", j.sh}, OutputPaths: j.out}, new(repb.ExecuteRequest)
	a := &repb.Action{InputRootDigest: digest(encoded(j.root)), Salt: []byte(c.salt)}
	if j.timeout > 0 {
		a.Timeout = durationpb.New(j.timeout)
	}
	if j.with != nil {
		j.with(a, command, q)
	}
	a.CommandDigest = digest(encoded(command))
	q.ActionDigest = c.put(encoded(a), encoded(command), encoded(j.root))
	return q
}

func (c *caller) execute(q *repb.ExecuteRequest) *run {
	r := &run{ExecuteResponse: new(repb.ExecuteResponse), action: q.ActionDigest}
	if r.ops, r.err = drain(repb.NewExecutionClient(c.conn).Execute(c.Context(), q)); r.err == nil {
		if r.err = r.ops[len(r.ops)-1].GetResponse().UnmarshalTo(r.ExecuteResponse); r.err == nil {
			r.err = status.ErrorProto(r.Status)
		}
	}
	return r
}

func (c *caller) run(j caseAction) *run { return c.execute(c.upload(j)) }

// once runs a job for all cases that ask for it.
func (c *caller) once(j caseAction) *run {
	q := c.upload(j)
	first, _ := c.shared.LoadOrStore(j.sh, sync.OnceValue(func() *run { return c.execute(q) }))
	return first.(func() *run)()
}

// made returns the result of a run that must have succeeded.
func (c *caller) made(r *run) *repb.ActionResult {
	c.Helper()
	if r.err != nil || r.Result.ExitCode != 0 {
		c.Fatalf("the action failed: %v; %.1000s", r.err, r.ExecuteResponse)
	}
	return r.Result
}

func (c *caller) cached(action *repb.Digest) (*repb.ActionResult, error) {
	return c.results.GetActionResult(c.Context(), &repb.GetActionResultRequest{ActionDigest: action})
}

// file returns the content of an output file, or "" if there is none.
func (c *caller) file(r *repb.ActionResult, path string) string {
	for _, f := range r.GetOutputFiles() {
		if f.Path == path {
			return strings.TrimSpace(string(c.get(f.Digest)))
		}
	}
	return ""
}

// tree returns the first output directory.
func (c *caller) tree(r *repb.ActionResult) (t *repb.Tree, raw []byte) {
	if len(r.OutputDirectories) == 0 {
		c.Fatalf("no directory in %v", r)
	}
	t, raw = new(repb.Tree), c.get(r.OutputDirectories[0].TreeDigest)
	must(0, proto.Unmarshal(raw, t))(c)
	return t, raw
}

func platformWith(name, value string) *repb.Platform {
	return &repb.Platform{Properties: []*repb.Platform_Property{{Name: name, Value: value}}}
}

// atOnce calls do n times at the same time.
func atOnce(n int, do func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { do(i) })
	}
	all.Wait()
}
