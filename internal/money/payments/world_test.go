package payments

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"testing"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

var users = []string{"alice", "bob", "carol"}

// world is the real state machine of a farm with a treasurer, without a network.
type world struct {
	t        *testing.T
	genesis  *raftfsm.Genesis
	fsm      *raftfsm.FSM
	index    uint64
	requests uint64
	// around, unless nil, applies a client's command in place of world.apply.
	around func(by string, m build.Command) (build.Outcome, error)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var privateKeys = map[string]ed25519.PrivateKey{}

func private(name string) ed25519.PrivateKey {
	if privateKeys[name] == nil {
		seed := sha256.Sum256([]byte(name))
		privateKeys[name] = ed25519.NewKeyFromSeed(seed[:])
	}
	return privateKeys[name]
}

func public(name string) []byte {
	der, _ := x509.MarshalPKIXPublicKey(private(name).Public())
	return der
}

func idOf(name string) build.ID { return build.AccountID(public(name)) }

func newWorld(t *testing.T) *world {
	g := &raftfsm.Genesis{
		Name: "test", Rules: build.NewestRules, Params: build.DefaultParams(), AdminKey: public("admin"), ClusterKey: public("cluster"),
		Pools:        []build.Pool{{Name: "pool", Lane: build.LaneSpot, Domain: build.DomainOperator}},
		Coordinators: []build.Coordinator{{ID: idOf("c"), Name: "c", Key: public("c"), SealKey: make([]byte, 32)}},
		Founders:     []raftfsm.Founder{{Key: public(TreasurerName), Name: TreasurerName, Role: escrow.Treasury}},
	}
	for _, name := range users {
		g.Founders = append(g.Founders, raftfsm.Founder{Key: public(name), Name: name, Role: escrow.Requester})
	}
	check(t, g.Sign(func(msg []byte) ([]byte, error) { return ed25519.Sign(private("admin"), msg), nil }))
	fsm, err := raftfsm.New(g)
	check(t, err)
	return &world{t: t, genesis: g, fsm: fsm}
}

// sign makes a new command of a payload.
func (w *world) sign(by string, kind build.Type, payload []byte) build.Command {
	m := build.Command{Version: build.Version, Type: kind, Sender: idOf(by), Payload: payload}
	w.requests++
	binary.BigEndian.PutUint64(m.Request[:], w.requests)
	w.fsm.Read(func(st *raftfsm.State) {
		m.ValidUntilMillis = st.Now() + 600_000
		m.Signature = ed25519.Sign(private(by), m.SigningBytes(st.Cluster()))
	})
	return m
}

func (w *world) apply(m build.Command) build.Outcome {
	w.index++
	return w.fsm.Apply(w.index, wire.Encode(&build.Batch{Commands: []build.Command{m}}))[0]
}

// restart brings the farm back from a snapshot.
func (w *world) restart() {
	_, before := w.fsm.Applied()
	_, snapshot := w.fsm.Snapshot()
	fsm, err := raftfsm.New(w.genesis)
	check(w.t, err)
	check(w.t, fsm.Restore(bytes.NewReader(snapshot)))
	if _, after := fsm.Applied(); after != before {
		w.t.Fatal("the snapshot gives another state")
	}
	w.fsm = fsm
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
	a.fsm.Read(func(st *raftfsm.State) { out, err = View(st, idOf(a.name), in.References) })
	return out, err
}

func (a as) Accounts(context.Context) (map[string]build.ID, error) {
	ids := map[string]build.ID{}
	a.fsm.Read(func(st *raftfsm.State) {
		for _, account := range st.Accounts() {
			ids[account.Name] = account.ID
		}
	})
	return ids, nil
}

func (a as) Do(_ context.Context, kind build.Type, payload wire.Record) (_ *gavelv1.Receipt, err error) {
	var out build.Outcome
	m := a.sign(a.name, kind, wire.Encode(payload))
	if a.around == nil {
		out = a.apply(m)
	} else if out, err = a.around(a.name, m); err != nil {
		return nil, err
	}
	if out.Code != build.Done {
		return nil, &api.RefusedError{Code: out.Code, Detail: out.Detail}
	}
	return &gavelv1.Receipt{Detail: out.Detail, Subject: out.Subject[:]}, nil
}
