package members

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"gavel/internal/farmdir"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// The others cannot ask the farm for a coordinator's new address, because the farm may have no leader without that
// coordinator. So a coordinator that has moved calls its peers, and each peer passes on what it has heard. Raft's
// configuration keeps the old address, which the transport never uses.

// Move is where a coordinator is after its operator has given it another address.
type Move struct {
	Number uint64 // counts the coordinator's moves, so that the newest address wins
	build.Addresses
	Signature []byte // the coordinator's own, so that no peer can move or stop another
	// Found is where this node's operator has found the coordinator, which may advertise an address in another network.
	// Only a later move replaces it, and peers are not told of it.
	Found build.Addresses
}

// At returns the addresses to use. They are empty where the move says nothing.
func (m Move) At() build.Addresses {
	return build.Addresses{API: cmp.Or(m.Found.API, m.API), Raft: cmp.Or(m.Found.Raft, m.Raft), Log: m.Log}
}

// Farm identifies the farm in which a move counts. A recovery ends the earlier moves, because a restored coordinator
// counts its moves from zero again.
type Farm struct{ Cluster, Recovery build.ID }

func (m Move) signingBytes(f Farm, mover build.ID) []byte {
	h := wire.NewHasher("coordinator-move").Fixed(f.Cluster).Fixed(f.Recovery).Fixed(mover).U64(m.Number).Var(wire.Encode(&m.Addresses)).Sum()
	return h[:]
}

// Moves has the newest move of each coordinator that has moved.
type Moves map[build.ID]Move

// Code encodes or decodes the value in its canonical form.
func (ms *Moves) Code(c *wire.Coder) {
	wire.SortedMap(c, (*map[build.ID]Move)(ms), build.MaxRosters*build.MaxRosterMembers, wire.Compare32, (*wire.Coder).Bytes32, func(c *wire.Coder, m *Move) {
		c.U64(&m.Number)
		m.Addresses.Code(c)
		c.Blob(&m.Signature, build.MaxSignatureBytes)
		m.Found.Code(c)
	})
}

// ErrOldCopy means that the peers know a later move of this coordinator than its directory does.
var ErrOldCopy = errors.New("this directory is an old copy of a coordinator that has moved")

const movesName = "moves.bin"

// ownMoves is the key under which the file counts the node's own moves. The node's configuration has its addresses.
var ownMoves build.ID

// AddressBook holds the moves that one node knows, and keeps them in the node's directory. It is safe for concurrent use.
type AddressBook struct {
	path string

	mu    sync.Mutex
	moves Moves // guarded by mu
}

// OpenAddressBook reads the moves in a node's directory, if there are any.
func OpenAddressBook(dir string) (*AddressBook, error) {
	b := &AddressBook{path: filepath.Join(dir, movesName), moves: Moves{}}
	return b, b.Reload()
}

// Reload adds the addresses that another process has saved with Found.
func (b *AddressBook) Reload() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	var saved Moves
	raw, err := os.ReadFile(b.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = wire.Decode(raw, &saved)
	}
	if err != nil {
		return fmt.Errorf("reading the coordinators' new addresses in %s: %w", b.path, err)
	}
	for id, m := range saved {
		if m.Number >= b.moves[id].Number {
			b.moves[id] = m
		}
	}
	return nil
}

// CountOwnMove records that this node gets another address. The node must be stopped.
func (b *AddressBook) CountOwnMove() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.moves[ownMoves] = Move{Number: b.moves[ownMoves].Number + 1}
	return b.save()
}

// SignOwnMove returns this node's last move to the addresses at, for Encode. The move is empty if the node has never moved.
func (b *AddressBook) SignOwnMove(f Farm, self build.ID, at build.Addresses, sign func([]byte) ([]byte, error)) (m Move, err error) {
	b.mu.Lock()
	m.Number = b.moves[ownMoves].Number
	b.mu.Unlock()
	if m.Number > 0 {
		m.Addresses = at
		m.Signature, err = sign(m.signingBytes(f, self))
	}
	return m, err
}

// Found records the gRPC and Raft addresses at which another coordinator has answered.
func (b *AddressBook) Found(id build.ID, at build.Addresses) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.moves[id]
	m.Found = at
	if m.API == at.API { // the coordinator's own word is enough
		m.Found = build.Addresses{}
	}
	b.moves[id] = m
	return b.save()
}

// Others returns the moves of the other coordinators.
func (b *AddressBook) Others() Moves {
	b.mu.Lock()
	defer b.mu.Unlock()
	others := maps.Clone(b.moves)
	delete(others, ownMoves)
	return others
}

// Encode returns the signed moves in the encoding that Take accepts. This node has the id self, and the move own.
func (b *AddressBook) Encode(self build.ID, own Move) []byte {
	told := b.Others()
	told[self] = own
	for id, m := range told {
		m.Found = build.Addresses{}
		told[id] = m
	}
	maps.DeleteFunc(told, func(_ build.ID, m Move) bool { return m.Number == 0 })
	return wire.Encode(&told)
}

// Take adds the newer moves among those that the peer `from` has sent. It ignores a move unless one of the known
// coordinators has signed it for itself. If the numbers are equal, the move that the mover sends wins. The error wraps
// ErrOldCopy if this node has signed a later move than its directory has.
func (b *AddressBook) Take(f Farm, known []build.Coordinator, self, from build.ID, raw []byte) error {
	if len(raw) == 0 { // the peer runs an earlier release
		return nil
	}
	var told Moves
	if err := wire.Decode(raw, &told); err != nil {
		return fmt.Errorf("reading the coordinators' new addresses: %w", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	changed := false
	for _, c := range known {
		m, have := told[c.ID], b.moves[c.ID]
		if c.ID == self {
			have = b.moves[ownMoves]
		}
		corrected := c.ID == from && m.Number == have.Number && m.Addresses != have.Addresses
		if m.Number <= have.Number && !corrected || !m.Printable() || wire.VerifySignature(c.Key, m.signingBytes(f, c.ID), m.Signature) != nil {
			continue
		}
		if c.ID == self {
			return fmt.Errorf("%w to %s", ErrOldCopy, m.API)
		}
		m.Found = build.Addresses{}
		if corrected {
			m.Found = have.Found
		}
		b.moves[c.ID] = m
		changed = true
	}
	if !changed {
		return nil
	}
	return b.save()
}

func (b *AddressBook) save() error { return farmdir.WriteFile(b.path, wire.Encode(&b.moves), 0o644) }
