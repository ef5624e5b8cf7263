package proxyserver

import (
	"bytes"
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"gavel/api"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/compression"
	"gavel/internal/reapi/frontend"
	"gavel/internal/testkit/fakefarm"
)

// bazel connects a client to the proxy.
func (r *rig) bazel() grpc.ClientConnInterface {
	l, g := bufconn.Listen(1<<16), grpc.NewServer(grpc.WaitForHandlers(true))
	frontend.NewProxy(r.client.BlobConn(), r.proxy).Register(g)
	go g.Serve(l)
	conn, err := grpc.NewClient("passthrough:memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
	check(r.T, err)
	r.Cleanup(func() { conn.Close(); g.Stop() })
	return conn
}

// asked returns the farm's calls since it was last called, sorted. It leaves out Info and Report, for which no action waits.
func (r *rig) asked() string {
	var methods []string
	for synctest.Wait(); len(r.calls) > 0; {
		if m := <-r.calls; m != "Info" && m != "Report" {
			methods = append(methods, m)
		}
	}
	slices.Sort(methods)
	return strings.Join(methods, " ")
}

func (r *rig) execute(j fakefarm.Job) *repb.ExecuteResponse {
	e := execution{ctx: r.Context(), response: make(chan *repb.ExecuteResponse, 1)}
	check(r.T, r.proxy.Execute(&repb.ExecuteRequest{ActionDigest: r.farm.Upload(j).Proto()}, e))
	return <-e.response
}

func TestAProxyFetchesNothingThatHasPassedThroughIt(t *testing.T) {
	// The process has one zstd encoder. Its channel must not be made in one test's time.
	_, err := io.Copy(io.Discard, compression.Pack(strings.NewReader("no hole")))
	check(t, err)
	onFarm(t, func(r *rig) {
		r.farm.Set(func(s *fakefarm.Settings) { s.Verify = time.Second / 2 }) // a longer build renews its claim
		ctx, conn := r.Context(), r.bazel()
		store, err := client.New([]grpc.ClientConnInterface{conn}, client.Options{})
		check(r.T, err)
		images, err := client.New([]grpc.ClientConnInterface{conn}, client.Options{Instance: api.ImagesInstance})
		check(r.T, err)
		write := func(raw []byte, zstd bool) {
			as := cas.Resource{Upload: "1", Digest: cas.Of(raw)}
			name := as.String()
			if zstd {
				name = as.ZstdName()
				raw, _ = io.ReadAll(compression.Pack(bytes.NewReader(raw))) // the source cannot fail
			}
			w, err := bspb.NewByteStreamClient(conn).Write(ctx)
			check(r.T, err)
			check(r.T, w.Send(&bspb.WriteRequest{ResourceName: name, Data: raw[:1]}))
			check(r.T, w.Send(&bspb.WriteRequest{WriteOffset: 1, Data: raw[1:], FinishWrite: true}))
			_, err = w.CloseAndRecv()
			check(r.T, err)
		}
		read := func(from cas.Store, d cas.Digest) error { _, err := cas.ReadAll(ctx, from, d); return err }
		r.execute(fakefarm.Job{Name: "first"})
		for name, c := range map[string]struct {
			then  func(output cas.Digest) error
			calls string
		}{
			"stream": {func(d cas.Digest) error { return read(store, d) }, ""},
			"batch": {func(d cas.Digest) error {
				return store.Fetch(ctx, []cas.Digest{d}, func(cas.Digest, io.Reader) error { return nil })
			}, ""},
			"twice":   {func(d cas.Digest) error { check(r.T, read(store, d)); return read(store, d) }, "BatchReadBlobs"},
			"late":    {func(d cas.Digest) error { time.Sleep(6 * time.Second); return read(store, d) }, "BatchReadBlobs"},
			"image":   {func(d cas.Digest) error { return read(images, d) }, "Read"},
			"missing": {func(d cas.Digest) error { _, err := store.Missing(ctx, []cas.Digest{d}); return err }, "FindMissingBlobs"},
		} {
			j := fakefarm.Job{Name: name}
			blobs := j.Blobs()
			write(blobs[0], false)
			write(blobs[1], true)
			for _, raw := range blobs[2:] {
				check(r.T, store.Put(ctx, cas.Of(raw), bytes.NewReader(raw)))
			}
			r.asked()
			got := r.execute(j)
			if calls := r.asked(); calls != "BatchUpdateBlobs GetActionResult Send UpdateActionResult" || r.farm.Output(got.Result) != fakefarm.Right(name) {
				r.Errorf("%s: the proxy calls %s, and answers %v", name, calls, got)
			}
			check(r.T, c.then(cas.Of([]byte(fakefarm.Right(name)))))
			if calls := r.asked(); calls != c.calls {
				r.Errorf("%s: the download calls %q, want %q", name, calls, c.calls)
			}
		}
	})
}
