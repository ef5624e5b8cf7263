package webui

import (
	"bytes"
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/coordinator/members"
	"gavel/coordinator/service"
	"gavel/raftfsm/build"
)

// fakeHolder is a coordinator that counts the calls of Held. It answers them with `answer`.
type fakeHolder struct {
	gavelv1.UnimplementedWindowServer
	calls  atomic.Int32
	answer func(context.Context) (*gavelv1.HeldLoginResponse, error)
}

func (f *fakeHolder) Held(ctx context.Context, _ *gavelv1.HeldLoginRequest) (*gavelv1.HeldLoginResponse, error) {
	f.calls.Add(1)
	return f.answer(ctx)
}

// beside returns a window whose only peer is f, and a secret that names f. The connection is in memory and has no TLS.
// The address is not dialled.
func (f *fakeHolder) beside(t *testing.T, address string) (*Window, string) {
	listener, server := bufconn.Listen(1<<16), grpc.NewServer()
	gavelv1.RegisterWindowServer(server, f)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	set := members.NewSet(members.Member{ID: build.ID{1}}, func(members.Member) (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:holder", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	})
	holder := members.Member{ID: build.ID{2}, Address: address}
	if err := set.Replace([]members.Member{holder}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = set.Close() })
	w := &Window{askingHolders: make(chan struct{}, maxHolderCalls)}
	w.Farm = &service.Server{Config: service.Config{Members: set}}
	w.Log = slog.New(slog.DiscardHandler)
	return w, holderPrefix(holder.ID) + rand.Text()
}

func TestOnlyTheHolderIsAskedAndOnlyInPrivate(t *testing.T) {
	logKey, err := seal.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	held := &login{key: build.ID{7}, second: &login{key: build.ID{8}, logKey: logKey}}
	f := &fakeHolder{answer: func(context.Context) (*gavelv1.HeldLoginResponse, error) {
		return &gavelv1.HeldLoginResponse{Accounts: encodeLogin(held)}, nil
	}}
	w, secret := f.beside(t, "127.0.0.1:7300")
	for _, other := range []string{"", rand.Text(), holderPrefix(build.ID{3}) + rand.Text(), secret + secret} {
		if w.findLogin(t.Context(), other, false) != nil || f.calls.Load() != 0 {
			t.Fatalf("the peer was asked about %q", other)
		}
	}
	l := w.findLogin(t.Context(), secret, false)
	if l == nil || l.key != held.key || l.logKey != nil || l.second.key != held.second.key || !bytes.Equal(l.second.logKey.Bytes(), logKey.Bytes()) {
		t.Fatalf("the login arrives as %+v", l)
	}
	if len(w.logins.all) > 0 {
		t.Error("the login is stored at a second coordinator")
	}
	w, secret = f.beside(t, "192.0.2.1:7300")
	if w.findLogin(t.Context(), secret, false) != nil || f.calls.Load() != 1 {
		t.Error("a secret was sent to another machine in plain text")
	}
}

func TestAnUnusableAnswerOfAHolderLogsNobodyIn(t *testing.T) {
	good := &gavelv1.HeldLoginResponse_Account{Key: make([]byte, 32)}
	for name, accounts := range map[string][]*gavelv1.HeldLoginResponse_Account{
		"an earlier release": nil,
		"a short key":        {{Key: []byte{1}}, good},
		"a short log key":    {{Key: good.Key, LogKey: []byte{1}}},
		"three accounts":     {good, good, good},
	} {
		f := &fakeHolder{answer: func(context.Context) (*gavelv1.HeldLoginResponse, error) {
			if accounts == nil {
				return nil, status.Error(codes.Unimplemented, "unknown method")
			}
			return &gavelv1.HeldLoginResponse{Accounts: accounts}, nil
		}}
		w, secret := f.beside(t, "127.0.0.1:7300")
		if w.findLogin(t.Context(), secret, true) != nil || w.endLinks(t.Context(), []string{secret}) || f.calls.Load() != 2 {
			t.Errorf("%s: the link works, or the holder got %d calls", name, f.calls.Load())
		}
	}
}

func TestCallsOfASilentHolderAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeHolder{answer: func(ctx context.Context) (*gavelv1.HeldLoginResponse, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		w, secret := f.beside(t, "127.0.0.1:7300")
		began := time.Now()
		var browsers sync.WaitGroup
		for range 3 * maxHolderCalls {
			browsers.Go(func() { w.findLogin(t.Context(), secret, false) })
		}
		synctest.Wait()
		if n := f.calls.Load(); n != maxHolderCalls {
			t.Errorf("the holder has %d calls at once, want %d", n, maxHolderCalls)
		}
		browsers.Wait()
		if waited := time.Since(began); waited > holderTimeout {
			t.Errorf("a browser waited for %v", waited)
		}
	})
}
