package api

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/compression"
	"gavel/cas/server"
	"gavel/cas/visibility"
)

// sharer is a coordinator that serves a store which it shares with others, and counts the bytes.
type sharer struct {
	*fakeFarm
	addresses     []string
	blobs         *sync.Map // content by digest
	read, written atomic.Int64
	behind        atomic.Bool // it does not know yet what the caller may do
}

func (s *sharer) Info(ctx context.Context, in *gavelv1.InfoRequest) (*gavelv1.InfoResponse, error) {
	info, err := s.fakeFarm.Info(ctx, in)
	for i, m := range info.Coordinators {
		m.Address = s.addresses[i]
	}
	return info, err
}

func (s *sharer) Missing(_ context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	return slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool { _, ok := s.blobs.Load(d); return ok }), nil
}

func (s *sharer) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	content, ok := s.blobs.Load(d)
	if !ok {
		return nil, cas.NotFound(d)
	}
	s.read.Add(d.Size)
	return io.NopCloser(bytes.NewReader(content.([]byte))), nil
}

func (s *sharer) Put(_ context.Context, d cas.Digest, r io.Reader) error {
	content, err := io.ReadAll(cas.Verify(d, r))
	if err == nil {
		s.written.Add(d.Size)
		s.blobs.Store(d, content)
	}
	return err
}

func (s *sharer) MayRead(context.Context, [32]byte, cas.Digest) (bool, error) {
	return !s.behind.Load(), nil
}

func (s *sharer) MayWrite(context.Context, [32]byte, cas.Digest) error {
	if s.behind.Load() {
		return visibility.ErrDenied
	}
	return nil
}

func (s *sharer) Grant(context.Context, [32]byte, []cas.Digest) error { return nil }

// sharers are three coordinators, and a client that knows the first under another name than the farm gives it.
type sharers struct {
	t     *testing.T
	net   network
	all   [3]*sharer
	store *client.Client
	rng   *rand.ChaCha8
}

// withSharers runs a test in its own time.
func withSharers(t *testing.T, test func(*testing.T, *sharers)) {
	// The process has one zstd encoder. Its channel must not be made in one test's time.
	if _, err := io.Copy(io.Discard, compression.Pack(strings.NewReader("no hole"))); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { test(t, newSharers(t)) })
}

func newSharers(t *testing.T) *sharers {
	f, blobs := &sharers{t: t, net: network{}, rng: rand.NewChaCha8([32]byte{})}, new(sync.Map)
	var keys [][]byte
	var addresses []string
	for i := range f.all {
		keys, addresses = append(keys, newSigner(byte(i)).PublicPKIX()), append(addresses, fmt.Sprintf("passthrough:///c%d:7300", i))
	}
	for i := range f.all {
		s := &sharer{fakeFarm: &fakeFarm{signer: newSigner(byte(i)), keys: keys}, addresses: addresses, blobs: blobs}
		g, l := grpc.NewServer(grpc.Creds(encrypted(t, s.signer))), bufconn.Listen(1<<16)
		store := server.New(server.Config{Instance: server.Instance{Store: s, Access: s}, AccountFrom: func(ctx context.Context) ([32]byte, error) {
			return Authenticate(ctx, cluster, AudienceFarm, time.Now())
		}})
		gavelv1.RegisterFarmServer(g, s)
		store.Register(g)
		go g.Serve(l)
		t.Cleanup(func() { g.Stop(); store.Close() })
		s.stop, f.all[i], f.net[fmt.Sprint("c", i)] = g.Stop, s, l
	}
	f.net["farm"] = f.net["c0"]
	var err error
	if f.store, err = client.New([]grpc.ClientConnInterface{f.net.client(t, "farm").BlobConn()}, client.Options{}); err != nil {
		t.Fatal(err)
	}
	return f
}

// Blobs of the first size travel in batches, those of the second in streams.
const batched, streamed = spreadBytes, 1<<20 + 1

// move uploads n new blobs and downloads them, and checks how many each coordinator has moved in each direction.
func (f *sharers) move(n int, size int64, want [3]int64) {
	f.t.Helper()
	var all []cas.Digest
	for range n {
		content := make([]byte, size)
		_, _ = f.rng.Read(content[:32])
		all = append(all, cas.Of(content))
		if err := f.store.Put(f.t.Context(), cas.Of(content), bytes.NewReader(content)); err != nil {
			f.t.Fatal(err)
		}
	}
	for _, d := range all {
		err := f.store.Fetch(f.t.Context(), []cas.Digest{d}, func(_ cas.Digest, r io.Reader) error { _, err := io.Copy(io.Discard, r); return err })
		if err != nil {
			f.t.Fatal(err)
		}
	}
	for i, s := range f.all {
		if read, written := s.read.Swap(0), s.written.Swap(0); read != want[i]*size || written != want[i]*size {
			f.t.Errorf("%d blobs of %d bytes: coordinator %d took %d bytes and sent %d, want %d", n, size, i, written, read, want[i]*size)
		}
	}
}

func TestLargeTransfersGoToAllCoordinators(t *testing.T) {
	withSharers(t, func(t *testing.T, f *sharers) {
		f.move(3, spreadBytes-1, [3]int64{3, 0, 0})
		f.move(6, batched, [3]int64{2, 2, 2})
		f.move(3, streamed, [3]int64{1, 1, 1})
	})
}

// A client that was some 80 ms away could not connect to a second coordinator in time, so it never spread.
func TestAFarClientSpreadsToo(t *testing.T) {
	withSharers(t, func(t *testing.T, f *sharers) {
		far := func(ctx context.Context, address string) (net.Conn, error) {
			time.Sleep(2 * raceHeadStart)
			return f.net.dial(ctx, address)
		}
		c, err := Dial(t.Context(), Options{Signer: newSigner(50), Dial: far, Endpoints: []string{"passthrough:///farm:7300"}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if f.store, err = client.New([]grpc.ClientConnInterface{c.BlobConn()}, client.Options{}); err != nil {
			t.Fatal(err)
		}
		f.move(3, batched, [3]int64{1, 1, 1})
	})
}

func TestOwnCoordinatorMovesWhatOthersRefuse(t *testing.T) {
	withSharers(t, func(t *testing.T, f *sharers) {
		f.all[1].behind.Store(true)
		f.all[2].behind.Store(true)
		f.move(3, batched, [3]int64{3, 0, 0})
		f.move(3, streamed, [3]int64{3, 0, 0})
		f.all[1].behind.Store(false)
		f.all[2].behind.Store(false)
		time.Sleep(restTime)
		f.move(3, streamed, [3]int64{1, 1, 1})
	})
}

func TestTransfersPassOverCoordinatorsThatAreGone(t *testing.T) {
	withSharers(t, func(t *testing.T, f *sharers) {
		l, began := f.net["c2"], time.Now()
		delete(f.net, "c2")
		for range 3 { // the turn of the one that is gone comes once
			if _, err := f.store.Open(t.Context(), cas.Digest{Hash: cas.Empty.Hash[1:] + "0", Size: streamed}); err == nil {
				t.Error("a blob that nobody has was read")
			}
		}
		f.move(4, batched, [3]int64{2, 2, 0})
		if took := time.Since(began); took != raceHeadStart {
			t.Errorf("a machine that is gone cost %v", took)
		}

		f.net["c2"] = l
		time.Sleep(restTime)
		f.move(3, batched, [3]int64{1, 1, 1})

		f.all[0].stop()
		f.all[1].stop()
		f.move(3, streamed, [3]int64{0, 0, 3})
	})
}
