package lineageindex

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/coordinator/receivedresults"
	"gavel/coordinator/service"
	"gavel/internal/assurance"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

func serverOf(t *testing.T, f *fakeFarm) *Server {
	fsm := must(raftfsm.New(prooftest.New(t).World.Genesis))
	return New(Config{Index: f.index(), Logged: f, Farm: &service.Server{Config: service.Config{FSM: fsm}}})
}

// Whether an owner is near may take a call to a peer. An open transaction held up the index's writer meanwhile.
func TestOwnersAreJudgedOutsideATransaction(t *testing.T) {
	f := newFakeFarm(t)
	f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"x"}})
	x, open := f.index(), -1
	must(x.makers(sumOf("x"), build.ID{2}, func(owner) bool {
		open = x.db.Stats().OpenTxN
		return true
	}))
	if open != 0 {
		t.Errorf("%d transactions are open", open)
	}
}

// The log has delivered results. It has no answer that was refuted or that has no verdict.
func TestAKeyWithoutAnAccountIsToldOnlyWhatTheLogHas(t *testing.T) {
	f, delivered := newFakeFarm(t), &fakeStep{outputs: []string{"x"}}
	f.settle(order{account: 1, worker: 1}, delivered)
	f.settle(order{account: 1, worker: 1}, &fakeStep{outputs: []string{"y"}, forged: []string{"x"}})
	s := serverOf(t, f)
	all := []producer{{maker: maker{run: &run{owner: owner{Account: build.ID{1}}, Assurance: assurance.Assurance{Verdict: assurance.Pending}}}}}
	for _, m := range must(s.Index.makers(sumOf("x"), build.ID{}, func(owner) bool { return false })) {
		all = append(all, producer{maker: m})
	}
	if told := must(s.ask(t.Context(), build.ID{1}).choose(sumOf("x"), all)); len(all) != 3 || !slices.ContainsFunc(told, func(p producer) bool { return p.Refuted }) {
		t.Fatalf("of %d producers their owner is told %+v", len(all), told)
	}
	for _, stranger := range []build.ID{{9}, {}} { // the zero id is a reader of the window
		if told := must(s.ask(t.Context(), stranger).choose(sumOf("x"), all)); len(told) != 1 || told[0].Step != delivered.Step || told[0].right != public {
			t.Errorf("%x is told %+v", stranger[0], told)
		}
	}
}

// withPeer returns a server whose calls to its one peer end as answer says.
func withPeer(t *testing.T, answer func(context.Context) error) *Server {
	s := serverOf(t, newFakeFarm(t))
	s.Book = must(receivedresults.Open(filepath.Join(t.TempDir(), "answers"), false))
	t.Cleanup(func() { s.Book.Close() })
	s.Farm.Members = members.NewSet(members.Member{}, func(members.Member) (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:///two", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }),
			grpc.WithUnaryInterceptor(func(ctx context.Context, _ string, _, _ any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
				return answer(ctx)
			}))
	})
	t.Cleanup(func() { s.Farm.Members.Close() })
	if err := s.Farm.Members.Replace([]members.Member{{ID: build.ID{2}, Name: "two", Standing: members.Counting}}); err != nil {
		t.Fatal(err)
	}
	return s
}

// While one coordinator was stopped, every gavel download waited twice for the whole of peerTimeout.
func TestACoordinatorWithoutAPulseIsGivenUpEarly(t *testing.T) {
	var ended error
	s, looks := withPeer(t, func(ctx context.Context) error {
		<-ctx.Done()
		ended = ctx.Err()
		return ended
	}), 0
	s.Silent = func(members.Peer) bool {
		looks++
		return looks > 1 // its pulse stops during the call
	}
	q := s.ask(t.Context(), build.ID{1})
	must(q.askAllCoordinators(&gavelv1.AnsweredRequest{}))
	if !errors.Is(ended, context.Canceled) || looks != 2 || !slices.Equal(q.silent, []string{"two"}) {
		t.Errorf("after %d looks the call ended with %v, and %q are named as silent", looks, ended, q.silent)
	}
}

// A download waited a minute for the index of a coordinator whose disk was full, while two others could answer.
func TestAFullDiskEndsTheWaitForTheLog(t *testing.T) {
	s, looks := serverOf(t, newFakeFarm(t)), 0
	s.Full = func() bool {
		looks++
		return looks > 1 // the disk fills during the wait
	}
	ctx, cancel := s.ask(t.Context(), build.ID{1}).logWaitContext()
	defer cancel()
	<-ctx.Done()
	if !errors.Is(ctx.Err(), context.Canceled) || looks != 2 {
		t.Errorf("after %d looks the wait ended with %v", looks, ctx.Err())
	}
}

// A signer asks about each level of a graph, and waited for the same coordinator each time.
func TestOneCallWaitsOnceForASilentCoordinator(t *testing.T) {
	calls := 0
	s := withPeer(t, func(context.Context) error {
		calls++
		return errors.New("no answer")
	})
	ask := func(q *question, in *gavelv1.AnsweredRequest, _ func(*gavelv1.AnsweredResponse) error) error {
		_, err := q.askAllCoordinators(in)
		return err
	}
	for call, p := range []*inProcess{{s: s}, {s: s}} {
		for range 3 {
			must(merged(service.As(t.Context(), build.ID{1}), p, &gavelv1.AnsweredRequest{}, ask))
		}
		if calls != call+1 {
			t.Errorf("%d calls have asked it %d times", call+1, calls)
		}
	}
}
