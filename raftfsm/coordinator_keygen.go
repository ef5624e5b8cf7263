package raftfsm

import (
	"bytes"
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// KeyGeneration is the state of the distributed protocol (the ceremony) that creates the group key. All
// its messages go through the Raft log. First every coordinator deals: it sends a key share to each
// member. Then every coordinator confirms the shares that it received, or complains about their dealers.
// Finally, each accused dealer must publish a justification, or its deal is left out of the key.
type KeyGeneration struct {
	// Round identifies this run of the key generation. It grows with each handover, and when a run restarts because too few
	// dealers were honest. A deal is valid only in its own round.
	Round uint64
	Deals [][]byte // Deals[i] is the encoded beacon.Deal of dealer i+1; nil until it arrives
	// Answered[i] is true once member i+1 has confirmed its shares or complained. Answers[i] lists the dealers
	// that this member complained about, in ascending order.
	Answered []bool
	Answers  [][]uint32
	// Justified contains the accused dealers' answers to complaints, as encoded beacon.Justification values, in order of
	// arrival.
	Justified [][]byte
	// Deadline is the farm time by which dealers must answer the complaints about them, or 0 if no answer is expected. In a
	// handover it is the end of the current stage.
	Deadline int64
	// Closed is true once a handover's stage for sending key shares is over. Muted is true once its stage for confirming
	// the shares or complaining is over. A stage ends when all coordinators have responded, or at its deadline.
	// Coordinators that missed a deadline count as offline.
	Closed, Muted bool
	Done          bool
	// Qualified lists the dealers whose deals make up the key, in ascending order.
	Qualified []uint32
	Group     beacon.Group
}

// Code encodes or decodes the value in its canonical form.
func (k *KeyGeneration) Code(c *wire.Coder) {
	c.U64(&k.Round)
	wire.List(c, &k.Deals, MaxCoordinators, func(c *wire.Coder, b *[]byte) { c.Blob(b, build.MaxPayloadBytes) })
	wire.List(c, &k.Answered, MaxCoordinators, (*wire.Coder).Bool)
	wire.List(c, &k.Answers, MaxCoordinators, func(c *wire.Coder, v *[]uint32) {
		wire.List(c, v, MaxCoordinators, (*wire.Coder).U32)
	})
	wire.List(c, &k.Justified, MaxCoordinators*MaxCoordinators, func(c *wire.Coder, b *[]byte) { c.Blob(b, 4096) })
	c.I64(&k.Deadline)
	c.Bool(&k.Closed)
	c.Bool(&k.Muted)
	c.Bool(&k.Done)
	wire.List(c, &k.Qualified, MaxCoordinators, (*wire.Coder).U32)
	if k.Done {
		k.Group.Code(c)
	}
}

// justifyMillis is how long a dealer in a key generation has to answer a complaint about its shares.
const justifyMillis = 30_000

// membersOf returns the members that take part in k. k is the key generation for the current key or for the next key.
func (g *groupKeys) membersOf(k *KeyGeneration) []build.Coordinator {
	if k == &g.keys {
		return g.membership.currentMembers()
	}
	return g.membership.nextMembers()
}

func (g *groupKeys) ceremony(k *KeyGeneration) beacon.Ceremony {
	return g.ceremonyOf(k, g.membersOf(k))
}

func (k *KeyGeneration) sized(n int) {
	if len(k.Deals) < n {
		k.Deals, k.Answered, k.Answers = make([][]byte, n), make([]bool, n), make([][]uint32, n)
	}
}

func (g *groupKeys) deal(sender ID, m *build.Deal) build.Outcome {
	k := g.generating()
	i := build.MemberIndex(g.membersOf(k), sender)
	k.sized(len(g.membersOf(k)))
	g.touchKeys()
	switch {
	case k.Deals[i] != nil && bytes.Equal(k.Deals[i], m.Deal):
		return build.Outcome{}
	case k.Deals[i] != nil:
		return build.Refuse(build.CodeExists, "this coordinator has already sent its key shares")
	case k.Closed:
		return build.Refuse(build.CodeStale, "the deadline for sending key shares has passed")
	}
	var d beacon.Deal
	if err := wire.Decode(m.Deal, &d); err != nil {
		return build.Refuse(build.CodeMalformed, "%v", err)
	}
	if int(d.Dealer) != i+1 {
		return build.Refuse(build.CodeNotAllowed, "the key shares claim to be from coordinator %d, but coordinator %d sent them", d.Dealer, i+1)
	}
	if err := g.verify.deal(&d, g.ceremony(k)); err != nil {
		return build.Refuse(build.CodeMalformed, "%v", err)
	}
	k.Deals[i] = m.Deal
	g.advanceHandover()
	return build.Outcome{}
}

// dealingOver reports whether all n members have sent their key shares, or the deadline for sending them has passed.
func (k *KeyGeneration) dealingOver(n int) bool {
	return len(k.Deals) == n && (k.Closed || !slices.ContainsFunc(k.Deals, func(b []byte) bool { return b == nil }))
}

func (g *groupKeys) complain(sender ID, m *build.Complain) build.Outcome {
	k := g.generating()
	n, i := len(g.membersOf(k)), build.MemberIndex(g.membersOf(k), sender)
	if m.Round != k.Round {
		return build.Refuse(build.CodeStale, "key generation is in round %d, but the command is for round %d", k.Round, m.Round)
	}
	if !k.dealingOver(n) {
		return build.Refuse(build.CodeWrongState, "not every coordinator has sent its key shares yet")
	}
	for j, dealer := range m.Dealers {
		if dealer < 1 || int(dealer) > n || j > 0 && m.Dealers[j-1] >= dealer {
			return build.Refuse(build.CodeMalformed, "complaints must list dealer numbers from 1 to %d, in ascending order", n)
		}
		if k.Deals[dealer-1] == nil {
			return build.Refuse(build.CodeMalformed, "dealer %d has not sent its key shares", dealer)
		}
	}
	if k.Answered[i] {
		if slices.Equal(k.Answers[i], m.Dealers) {
			return build.Outcome{}
		}
		return build.Refuse(build.CodeExists, "this coordinator has already reported whether the key shares that it received are valid")
	}
	if k.Muted {
		return build.Refuse(build.CodeStale, "the deadline for complaints about key shares has passed")
	}
	k.Answered[i], k.Answers[i] = true, slices.Clone(m.Dealers)
	g.touchKeys()
	g.proceedKeys(k)
	return build.Outcome{}
}

func (g *groupKeys) justify(sender ID, m *build.Justify) build.Outcome {
	k := g.generating()
	var j beacon.Justification
	if err := wire.Decode(m.Justification, &j); err != nil {
		return build.Refuse(build.CodeMalformed, "%v", err)
	}
	if j.Dealer != shareIndex(g.membersOf(k), sender) || !k.accused(j.Dealer, j.Accuser) {
		return build.Refuse(build.CodeNotAllowed, "there is no such complaint")
	}
	for _, done := range k.Justified {
		if bytes.Equal(done, m.Justification) {
			return build.Outcome{}
		}
	}
	if k.Done {
		return build.Refuse(build.CodeStale, "the key is already generated")
	}
	var d beacon.Deal
	must(wire.Decode(k.Deals[j.Dealer-1], &d))
	if err := g.verify.justification(&j, &d, g.ceremony(k)); err != nil {
		return build.Refuse(build.CodeNoMatch, "%v", err)
	}
	k.Justified = append(k.Justified, m.Justification)
	g.touchKeys()
	g.proceedKeys(k)
	return build.Outcome{}
}

// proceedKeys advances a key generation to its next stage, if the current stage is complete or has timed out.
func (g *groupKeys) proceedKeys(k *KeyGeneration) {
	if k == &g.keys {
		g.concludeKeys(k)
		return
	}
	g.advanceHandover()
}

// accused reports whether the member accuser has complained about the key share that it got from dealer.
func (k *KeyGeneration) accused(dealer, accuser uint32) bool {
	return accuser >= 1 && int(accuser) <= len(k.Answers) && slices.Contains(k.Answers[accuser-1], dealer)
}

// unansweredComplaints returns the complaints that the accused dealer has not answered yet, as pairs (dealer, accuser).
func (k *KeyGeneration) unansweredComplaints() [][2]uint32 {
	justified := map[[2]uint32]bool{}
	for _, raw := range k.Justified {
		var j beacon.Justification
		must(wire.Decode(raw, &j))
		justified[[2]uint32{j.Dealer, j.Accuser}] = true
	}
	var out [][2]uint32
	for i, dealers := range k.Answers {
		for _, d := range dealers {
			if c := [2]uint32{d, uint32(i) + 1}; !justified[c] {
				out = append(out, c)
			}
		}
	}
	return out
}

// concludeKeys creates the group key once every member has answered and every complaint has a
// justification, or once the deadlines for these steps have passed.
func (g *groupKeys) concludeKeys(k *KeyGeneration) {
	if k.Done || !k.dealingOver(len(g.membersOf(k))) || !k.Muted && slices.Contains(k.Answered, false) {
		return
	}
	open := k.unansweredComplaints()
	if len(open) > 0 && k.Deadline == 0 {
		k.Deadline = g.now + justifyMillis
		return
	}
	if len(open) > 0 && g.now < k.Deadline {
		return
	}
	out := map[uint32]bool{}
	for _, c := range open {
		out[c[0]] = true
	}
	k.Deadline = 0
	k.Qualified = nil
	for dealer := uint32(1); int(dealer) <= len(g.membersOf(k)); dealer++ {
		if !out[dealer] && k.Deals[dealer-1] != nil {
			k.Qualified = append(k.Qualified, dealer)
		}
	}
	group, err := g.verify.assemble(g.ceremony(k), k.qualifiedDeals())
	switch {
	case err != nil && k != &g.keys:
		g.failHandover("too few coordinators dealt honestly")
		return
	case err != nil:
		// Too few dealers were honest: the ceremony starts over.
		g.keys = KeyGeneration{Round: k.Round + 1}
		return
	}
	k.Group, k.Done = *group, true
	if r := g.membership.next(); r != nil {
		r.GroupKey = group.Key
		g.membership.markChanged()
	}
}

func (k *KeyGeneration) qualifiedDeals() []*beacon.Deal {
	var deals []*beacon.Deal
	for _, dealer := range k.Qualified {
		d := new(beacon.Deal)
		must(wire.Decode(k.Deals[dealer-1], d))
		deals = append(deals, d)
	}
	return deals
}

// KeyDuty lists a coordinator's current duties in a key generation.
type KeyDuty struct {
	Deal      bool     // deal shares
	Check     bool     // decrypt the received shares, then confirm or complain
	Justify   []uint32 // answer these accusers
	Deals     [][]byte // canonical beacon.Deal, by dealer
	Qualified []uint32 // set when Done: the dealers whose shares the coordinator must combine
	Done      bool
}

// duty returns a coordinator's duties in a key generation.
func (g *groupKeys) duty(k *KeyGeneration, coordinator ID) KeyDuty {
	n := len(g.membersOf(k))
	index := shareIndex(g.membersOf(k), coordinator)
	d := KeyDuty{Deals: k.Deals, Qualified: k.Qualified, Done: k.Done}
	if index == 0 || k.Done {
		return d
	}
	d.Deal = !k.Closed && (len(k.Deals) < n || k.Deals[index-1] == nil)
	d.Check = k.dealingOver(n) && !k.Muted && !k.Answered[index-1]
	if k.dealingOver(n) {
		for _, c := range k.unansweredComplaints() {
			if c[0] == index {
				d.Justify = append(d.Justify, c[1])
			}
		}
	}
	return d
}
