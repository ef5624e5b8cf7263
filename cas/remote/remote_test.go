package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/disk"
	"gavel/cas/health"
	"gavel/cas/server"
	"gavel/cas/visibility"
	"gavel/internal/testkit/kvtest"
)

var quiet = slog.New(slog.DiscardHandler)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// faulty is a store that can be full, or leave calls without an answer.
type faulty struct {
	Service
	full, silent atomic.Bool
}

func (f *faulty) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if f.full.Load() {
		return syscall.ENOSPC
	}
	return f.Service.Put(ctx, d, r)
}

func (f *faulty) Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	if f.silent.Load() {
		<-ctx.Done()
	}
	return f.Service.Missing(ctx, ds)
}

func newFaulty(t *testing.T) *faulty {
	s, err := disk.Open(t.TempDir(), disk.Options{Cache: true})
	check(t, err)
	return &faulty{Service: s}
}

// serve serves a store by REAPI, and connects to it.
func serve(t *testing.T, store cas.Store) (_ Service, stop func()) {
	accounts := visibility.NewAccounts(kvtest.Open(t))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	g, s := grpc.NewServer(), server.New(server.Config{
		Instances:   map[string]server.Instance{"main": {Store: store, Access: accounts}},
		AccountFrom: func(context.Context) (none [32]byte, _ error) { return none, nil }, Log: quiet,
	})
	s.Register(g)
	go g.Serve(l)
	at, err := Parse("grpc://" + l.Addr().String() + "/main")
	check(t, err)
	service, err := OpenREAPI(at)
	check(t, err)
	t.Cleanup(func() { service.Close(); g.Stop(); s.Close() })
	return service, g.Stop
}

// A worker's client talks to a coordinator, whose store is another server's CAS.
func TestClientWaitsForAFullCAS(t *testing.T) {
	ctx, behind, watch := t.Context(), newFaulty(t), health.New("NAME", quiet)
	service, stop := serve(t, behind)
	store := New(service, watch, t.TempDir())
	contents := [][]byte{[]byte("small"), bytes.Repeat([]byte("large"), 220_000)}
	for _, content := range contents {
		if err := store.Put(ctx, cas.Of(content), bytes.NewReader(bytes.ToUpper(content))); !errors.Is(err, cas.ErrDigestMismatch) || watch.Trouble() != nil {
			t.Errorf("wrong content: %v; trouble: %v", err, watch.Trouble())
		}
	}
	coordinator, _ := serve(t, store)
	var told error
	worker, err := client.New([]grpc.ClientConnInterface{coordinator.(reapi).Closer.(*grpc.ClientConn)}, client.Options{
		Instance: "main", Attempts: 1, Outage: func(why error) { told = why },
		Wait: func(_ context.Context, n int) error { behind.full.Store(n < 2); return nil },
	})
	check(t, err)
	for _, content := range contents {
		told = nil
		behind.full.Store(true)
		check(t, worker.Put(ctx, cas.Of(content), bytes.NewReader(content)))
		check(t, worker.Fetch(ctx, []cas.Digest{cas.Of(content)}, func(_ cas.Digest, r io.Reader) error { _, err := io.ReadAll(r); return err }))
		if !strings.Contains(fmt.Sprint(told), "the store NAME is full") {
			t.Errorf("the worker was told: %v", told)
		}
	}
	absent := cas.Of([]byte("absent"))
	if _, err := store.Open(ctx, absent); !errors.Is(err, cas.ErrNotFound) {
		t.Errorf("an absent blob: %v", err)
	}
	stop()
	if _, err := store.Open(ctx, absent); !strings.Contains(fmt.Sprint(err), "the store NAME is unavailable") {
		t.Errorf("a stopped server: %v", err)
	}
	if told := watch.Trouble().Error(); strings.Contains(told, absent.Hash) {
		t.Errorf("other accounts learn of a blob: %s", told)
	}
}

func TestSilentServiceHoldsNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service, watch := newFaulty(t), health.New("NAME", quiet)
		store, ds := New(service, watch, ""), []cas.Digest{cas.Of([]byte("x"))}
		service.silent.Store(true)
		go watch.Run(t.Context(), service)
		if _, err := store.Missing(t.Context(), ds); !cas.StoreFailed(err) || watch.Trouble() == nil {
			t.Errorf("while it is silent: %v; trouble: %v", err, watch.Trouble())
		}
		service.silent.Store(false)
		time.Sleep(5 * time.Second)
		_, err := store.Missing(t.Context(), ds)
		check(t, errors.Join(err, watch.Trouble()))
	})
}

func FuzzParse(f *testing.F) {
	for text, want := range map[string]string{
		"s3://b/p/q/?endpoint=http://s3.example:9/&region=r": "s3://b/p/q at http://s3.example:9 <nil>",
		"grpcs://cas.example:1":                              "grpcs://cas.example:1 <nil>",
		"s3://b":                                             "needs an endpoint",
		"s3://id:secret@b?endpoint=http://s3.example":        "must not contain credentials",
		"grpc://cas.example:1?endpoint=x":                    `option "endpoint" is unknown`,
		"grpc://cas.example":                                 "want a directory",
		"ftp://cas.example:1":                                "want a directory",
	} {
		if got := fmt.Sprintln(Parse(text)); !strings.Contains(got, want) {
			f.Errorf("%s: %s, want %s", text, got, want)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if a, err := Parse(text); err == nil && (!Is(text) || a.Host == "" || (a.Scheme == "s3") != (a.Endpoint != "")) {
			t.Errorf("%q is taken as %#v", text, a)
		}
	})
}

// picky is a service that refuses all but small blobs.
type picky struct {
	Service
	refusal error
}

func (p picky) Put(ctx context.Context, d cas.Digest, r io.Reader) error {
	if d.Size > 100_000 {
		return p.refusal
	}
	return p.Service.Put(ctx, d, r)
}

// A requester that kept sending a blob that the bucket refused stopped farm time.
func TestARefusedBlobIsNoFailure(t *testing.T) {
	for _, refusal := range []error{health.ErrFull, errors.New("413 Request Entity Too Large")} {
		synctest.Test(t, func(t *testing.T) {
			behind, watch, large := newFaulty(t), health.New("NAME", quiet), make([]byte, 200_000)
			store := New(picky{behind, refusal}, watch, "")
			go watch.Run(t.Context(), behind)
			send := func() error {
				if err := store.Put(t.Context(), cas.Of(large), bytes.NewReader(large)); !cas.StoreFailed(err) {
					t.Errorf("the upload ends with %v", err)
				}
				time.Sleep(3 * time.Second)
				return watch.Trouble()
			}
			for range 5 {
				check(t, send())
			}
			if watch.LatelyFull() != (refusal == health.ErrFull) {
				t.Errorf("after %q the store was lately full: %v", refusal, watch.LatelyFull())
			}
			behind.full.Store(true)
			if send() == nil {
				t.Error("a store that takes nothing counts as working")
			}
		})
	}
}
