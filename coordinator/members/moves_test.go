package members

import (
	"errors"
	"path/filepath"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
)

var (
	testFarm     = Farm{Cluster: build.ID{1}}
	firstAddress = build.Addresses{API: "first:1", Raft: "first:2"}
	laterAddress = build.Addresses{API: "later:1", Raft: "later:2"}
)

// mover is a coordinator with its address book.
type mover struct {
	*AddressBook
	t     testing.TB
	key   *keys.Signer
	own   Move
	known []build.Coordinator
}

func openBook(t testing.TB, dir string) *AddressBook {
	b, err := OpenAddressBook(dir)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// threeMovers returns coordinators that know each other.
func threeMovers(t testing.TB) (a, b, c *mover) {
	known := make([]build.Coordinator, 3)
	var all []*mover
	for i := range known {
		key, err := keys.Create(filepath.Join(t.TempDir(), "key"), keys.Ed25519)
		if err != nil {
			t.Fatal(err)
		}
		known[i] = build.Coordinator{ID: key.ID, Key: key.Public}
		all = append(all, &mover{AddressBook: openBook(t, t.TempDir()), t: t, key: key, known: known})
	}
	return all[0], all[1], all[2]
}

func (m *mover) move(to build.Addresses) {
	err := m.CountOwnMove()
	if err == nil {
		m.own, err = m.SignOwnMove(testFarm, m.key.ID, to, m.key.Sign)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *mover) hear(from *mover) error {
	return m.Take(testFarm, m.known, m.key.ID, from.key.ID, from.Encode(from.key.ID, from.own))
}

// addressOf returns the addresses that m would use after a restart.
func (m *mover) addressOf(other *mover) build.Addresses {
	return (&Knowledge{Moves: openBook(m.t, filepath.Dir(m.path)).Others()}).Addresses(other.key.ID)
}

func TestTheNewestMoveWinsAndOutlastsARestart(t *testing.T) {
	moved, relay, hearer := threeMovers(t)
	if err := hearer.hear(moved); err != nil || len(hearer.Others()) > 0 {
		t.Fatalf("a coordinator that has not moved overrides its peer's configuration: %v, %v", hearer.Others(), err)
	}
	moved.move(firstAddress)
	if err := errors.Join(relay.hear(moved), hearer.hear(relay)); err != nil || hearer.addressOf(moved) != firstAddress {
		t.Errorf("a move that is passed on gives %v, %v", hearer.addressOf(moved), err)
	}
	moved.move(laterAddress)
	if err := errors.Join(hearer.hear(moved), hearer.hear(relay), moved.hear(hearer)); err != nil || hearer.addressOf(moved) != laterAddress {
		t.Errorf("the address is %v, %v", hearer.addressOf(moved), err)
	}
}

// After gavel up --join HOST:PORT a coordinator no longer told the move, so an old copy kept running.
func TestAFoundAddressStaysHereAndHidesNoMove(t *testing.T) {
	for _, found := range []build.Addresses{firstAddress, {API: "card:1", Raft: "card:2"}} {
		moved, finder, third := threeMovers(t)
		oldCopy := *moved
		oldCopy.AddressBook = openBook(t, t.TempDir())
		moved.move(firstAddress)
		err := errors.Join(finder.hear(moved), finder.Found(moved.key.ID, found), finder.hear(moved), third.hear(finder))
		if err != nil || finder.addressOf(moved) != found || third.addressOf(moved) != firstAddress {
			t.Errorf("the finder has %v, and the third %v: %v", finder.addressOf(moved), third.addressOf(moved), err)
		}
		if err := oldCopy.hear(finder); !errors.Is(err, ErrOldCopy) {
			t.Errorf("a copy from before the move gets %v", err)
		}
	}
}

// Moves had no signature, so one peer could stop or redirect all others.
func TestOnlyAKnownCoordinatorsOwnSignatureMovesIt(t *testing.T) {
	victim, liar, hearer := threeMovers(t)
	stranger, _, _ := threeMovers(t) // as the machine that the victim has replaced
	signed := func(by *mover, f Farm, id build.ID) Move {
		m := Move{Number: 9, Addresses: firstAddress}
		m.Signature, _ = by.key.Sign(m.signingBytes(f, id))
		return m
	}
	id := victim.key.ID
	changed, raised := signed(victim, testFarm, id), signed(victim, testFarm, id)
	changed.Addresses = laterAddress
	raised.Number++
	for name, told := range map[string]Moves{
		"no signature":         {id: {Number: 9, Addresses: firstAddress}},
		"the peer's signature": {id: signed(liar, testFarm, id)},
		"another address":      {id: changed},
		"another number":       {id: raised},
		"another farm":         {id: signed(victim, Farm{Cluster: build.ID{2}}, id)},
		"another recovery":     {id: signed(victim, Farm{testFarm.Cluster, build.ID{2}}, id)},
		"no member":            {stranger.key.ID: signed(stranger, testFarm, stranger.key.ID)},
	} {
		for _, m := range []*mover{victim, hearer} {
			if err := m.Take(testFarm, m.known, m.key.ID, liar.key.ID, wire.Encode(&told)); err != nil || len(m.Others()) > 0 {
				t.Errorf("%s: the book has %v, and the error is %v", name, m.Others(), err)
			}
		}
	}
}

func FuzzTakeMoves(f *testing.F) {
	m, peer, _ := threeMovers(f)
	peer.move(firstAddress)
	f.Add(peer.Encode(peer.key.ID, peer.own))
	f.Fuzz(func(t *testing.T, raw []byte) {
		b := openBook(t, t.TempDir())
		err := b.Take(testFarm, m.known, m.key.ID, peer.key.ID, raw)
		if _, own := b.Others()[m.key.ID]; own || b.moves[ownMoves].Number != 0 || errors.Is(err, ErrOldCopy) {
			t.Error("a peer has moved this node")
		}
	})
}
