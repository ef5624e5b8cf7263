package sim

import (
	"fmt"
	"math"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/transcript"
)

// books are kept beside the state machine, by simpler means: who may sign for whom, how much money
// there must be, what the independent judge says of each build, and who is drawn how often.
type books struct {
	genesis *raftfsm.Genesis
	keys    map[build.ID][]byte // of accounts, which never change here
	minted  escrow.Credits
	burned  escrow.Credits
	supply  map[uint64][2]escrow.Credits // minted and burned after each entry
	group   [96]byte                     // the coordinators' common key; zero until it is made
	drawn   map[build.ID]int             // how often a worker of the market had to validate
	settled []raftfsm.TranscriptOf       // not judged yet
}

func newBooks(g *raftfsm.Genesis, keys map[build.ID][]byte) *books {
	return &books{
		genesis: g, keys: keys, minted: g.Drop * escrow.Credits(len(g.Founders)+len(g.Coordinators)),
		supply: map[uint64][2]escrow.Credits{}, drawn: map[build.ID]int{},
	}
}

// enter takes the commands of one entry, with their outcomes. again tells those that were carried
// out before, under the same request. It returns what is wrong.
func (b *books) enter(index uint64, commands []build.Command, codes []uint32, again []bool) (wrong []string) {
	for i := range commands {
		c := &commands[i]
		if i >= len(codes) || build.Code(codes[i]) != build.Done || !c.Type.Signed() {
			continue
		}
		if key := b.keys[c.Sender]; key != nil && wire.VerifySignature(key, c.SigningBytes(b.genesis.Digest()), c.Signature) != nil {
			wrong = append(wrong, fmt.Sprintf("entry %d carried out a %v that its sender has not signed", index, c.Type))
		}
		var m build.Money
		if again[i] || c.Type != build.TypeMint && c.Type != build.TypeBurn || wire.Decode(c.Payload, &m) != nil {
			continue
		}
		if c.Type == build.TypeMint {
			b.minted += m.Amount
		} else {
			b.burned += m.Amount
		}
	}
	b.supply[index] = [2]escrow.Credits{b.minted, b.burned}
	return wrong
}

// judge has the builds judged that settled since the last call, and returns what is wrong.
func (b *books) judge() (wrong []string) {
	if b.group == [96]byte{} {
		return nil
	}
	for _, of := range b.settled {
		r, err := transcript.Judge(of.Bytes, of.Digest, build.Certificate{Transcripts: []build.ID{of.Digest}}, transcript.Trust{
			GroupKeys: [][96]byte{b.group}, Cluster: b.genesis.Digest(), Defer: true,
			Founding: &transcript.Founding{Simulated: true, Params: b.genesis.Params, Coordinators: b.genesis.Coordinators, Pools: b.genesis.Pools},
		})
		if err != nil {
			wrong = append(wrong, fmt.Sprintf("build %x: %v", of.Build[:4], err))
			continue
		}
		for _, d := range r.Deviations {
			wrong = append(wrong, fmt.Sprintf("build %x: the judge says %v", of.Build[:4], d))
		}
		if t := r.Transcript; t.Pool.Lane == build.LaneSpot {
			for i := range t.Build.Attempts {
				if a := &t.Build.Attempts[i]; a.Round == build.RoundFirst && a.Seat > 0 {
					b.drawn[a.Worker]++
				}
			}
		}
	}
	b.settled = nil
	return wrong
}

// maxBias is by how many standard deviations a worker may be drawn more or less often than the
// others. That they are away now and then, or build themselves, makes some of it.
const maxBias = 5.5

// fair returns what is wrong with the draws. All workers are in the market for equally long.
func (b *books) fair(workers []*worker) (wrong []string) {
	total, n := 0, 0
	for _, w := range workers {
		if w.pool == poolMarket {
			total += b.drawn[w.signer.ID]
			n++
		}
	}
	mean := float64(total) / float64(n)
	for _, w := range workers {
		if off := float64(b.drawn[w.signer.ID]) - mean; w.pool == poolMarket && math.Abs(off) > maxBias*math.Sqrt(mean) {
			wrong = append(wrong, fmt.Sprintf("%s was drawn %d times as a validator, and the others %.0f times", w.name, b.drawn[w.signer.ID], mean))
		}
	}
	return wrong
}
