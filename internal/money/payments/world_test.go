package payments

import (
	"context"
	"testing"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

var users = []string{"alice", "bob", "carol"}

// world is the real state machine of a farm with a treasurer, without a network.
type world struct {
	*fsmtest.Driver
	t *testing.T
	// around, unless nil, applies a client's command in place of the driver.
	around func(by string, m build.Command) (build.Outcome, error)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func idOf(name string) build.ID { return fsmtest.Key(name).ID() }

func newWorld(t *testing.T) *world {
	g := fsmtest.NewGenesis(build.Pool{Name: "pool", Lane: build.LaneSpot, Domain: build.DomainOperator})
	g.Simulated = false
	fsmtest.AddCoordinator(g, "c", "c", "", [32]byte{})
	fsmtest.AddFounders(g, escrow.Treasury, TreasurerName)
	for _, name := range users {
		fsmtest.AddFounders(g, escrow.Requester, fsmtest.Key(name))
	}
	w := &world{Driver: fsmtest.Start(t, g), t: t}
	w.ValidMillis = 600_000
	return w
}

func (w *world) own(name string) *gavelv1.BooksResponse {
	own, err := as{w, name}.Books(w.t.Context(), &gavelv1.BooksRequest{})
	check(w.t, err)
	return own
}

// as is the Farm of one account.
type as struct {
	*world
	name string
}

func (a as) Books(_ context.Context, in *gavelv1.BooksRequest) (out *gavelv1.BooksResponse, err error) {
	a.FSM.Read(func(st *raftfsm.State) { out, err = View(st, idOf(a.name), in.References) })
	return out, err
}

func (a as) Accounts(context.Context) (map[string]build.ID, error) {
	ids := map[string]build.ID{}
	a.FSM.Read(func(st *raftfsm.State) {
		for _, account := range st.Accounts() {
			ids[account.Name] = account.ID
		}
	})
	return ids, nil
}

func (a as) Do(_ context.Context, kind build.Type, payload wire.Record) (_ *gavelv1.Receipt, err error) {
	var out build.Outcome
	m := a.Command(fsmtest.Key(a.name), kind, payload)
	if a.around == nil {
		out = a.Apply(m)[0]
	} else if out, err = a.around(a.name, m); err != nil {
		return nil, err
	}
	if out.Code != build.Done {
		return nil, &api.RefusedError{Code: out.Code, Detail: out.Detail}
	}
	return &gavelv1.Receipt{Detail: out.Detail, Subject: out.Subject[:]}, nil
}
