package raftfsm

import (
	"container/heap"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// requests are the commands that must not be carried out twice, with their outcomes.
type requests struct {
	*basis
	byKey map[ID]*request // by requestKey

	// Derived from the above; rebuilt at restore.
	expiry   deadlineHeap // by ValidUntil
	bySender map[ID]int   // how many are remembered
}

// request is a remembered command that must not be carried out twice.
type request struct {
	Sender     ID
	ValidUntil int64
	Outcome    build.Outcome
}

// Code is the canonical encoding.
func (r *request) Code(c *wire.Coder) {
	c.Bytes32(&r.Sender)
	c.I64(&r.ValidUntil)
	c.U32((*uint32)(&r.Outcome.Code))
	c.String(&r.Outcome.Detail, 4096)
	c.Bytes32(&r.Outcome.Subject)
}

// Bounds of what is remembered: no sender can fill the table alone. A request stays while its command is valid,
// which is five minutes for gavel's clients and at most an hour.
const (
	// MaxRequests bounds remembered request ids under rules 1 to 8.
	MaxRequests = 65536
	// maxRequestsEach is one sender's part.
	maxRequestsEach = 4096
	// maxRemembered takes the place of MaxRequests under build.RuleHigherBounds. So many take some 500 MB of
	// memory, and 120 MB of a snapshot.
	maxRemembered = 1 << 20
	// Under that rule a sender may pass its part while fewer than maxShared are remembered. The rest of the
	// table is enough for the parts of 64 others.
	maxShared = maxRemembered - 64*maxRequestsEach
)

// requestsFull says that no further request of a sender fits, if the table has so many of it and of all.
func requestsFull(rules build.Rules, own, all int) bool {
	if rules.Has(build.RuleHigherBounds) {
		return all >= maxRemembered || own >= maxRequestsEach && all >= maxShared
	}
	return all >= MaxRequests || own >= maxRequestsEach
}

// once says which commands must be remembered, because they would change something if
// they were carried out again. Any other command, repeated, finds its work done.
func once(t build.Type, rules build.Rules) bool {
	switch t {
	case build.TypeAdmit, build.TypeMint, build.TypeBurn, build.TypeGrant, build.TypeRegister, build.TypeStake, build.TypeSubmit,
		build.TypeAsk, // one that was replaced must not come back
		build.TypeChallenge, build.TypeHandover,
		build.TypePool, build.TypeLeaseBid, build.TypeTickets, build.TypeCommunity:
		return true
	case build.TypeReady, build.TypeRemove:
		return rules.Has(build.RuleMembersChange)
	case build.TypeReinstate:
		return rules.Has(build.RuleSuspension)
	case build.TypeOffer, build.TypeWithdrawOffer, build.TypeTakeOffer:
		return rules.Has(build.RuleResale)
	case build.TypeKind:
		return rules.Has(build.RuleKinds)
	case build.TypeHost: // an earlier one must not come back
		return rules.Has(build.RuleHostsNamed)
	case build.TypeOpenOrder, build.TypeSubmitFor:
		return rules.Has(build.RuleStandingOrders)
	case build.TypePlatformRow, build.TypePlatformLimits:
		return rules.Has(build.RulePlatforms)
	case build.TypeTreasurer, // one that was replaced must not come back
		build.TypeTransfer, build.TypePayout: // the request that has used a number gets its first outcome, and only others "done before"
		return rules.Has(build.RuleTreasurer)
	case build.TypeJoinWorker, // one whose record has expired must not come back
		build.TypeArrive, build.TypeLeave, build.TypeManage:
		return rules.Has(build.RuleAttendance)
	case build.TypeCIRule:
		return rules.Has(build.RuleNewcomers)
	}
	return false
}

func requestKey(m *build.Command) ID {
	return wire.NewHasher("request").Fixed(m.Sender).Var(m.Request[:]).Sum()
}

// answered is the outcome of a command that was carried out before.
func (rs *requests) answered(key ID) (out build.Outcome, ok bool) {
	if r := rs.byKey[key]; r != nil {
		return r.Outcome, true
	}
	return build.Outcome{}, false
}

// add remembers a command and its outcome.
func (rs *requests) add(key ID, m *build.Command, out build.Outcome) {
	r := &request{Sender: m.Sender, ValidUntil: m.ValidUntilMillis, Outcome: out}
	rs.byKey[key] = r
	rs.touch(kindRequest, key)
	rs.indexRequest(key, r)
}

// indexRequest keeps the derived order of expiry and the count by sender.
func (rs *requests) indexRequest(key ID, r *request) {
	heap.Push(&rs.expiry, deadlineEntry{r.ValidUntil, key})
	rs.bySender[r.Sender]++
}

// room forgets the commands that are too old to be sent again, and refuses if no more of
// the sender's can be remembered.
func (rs *requests) room(sender ID, rules build.Rules) build.Outcome {
	for len(rs.expiry) > 0 && rs.expiry[0].at < rs.now {
		key := heap.Pop(&rs.expiry).(deadlineEntry).id
		from := rs.byKey[key].Sender
		if rs.bySender[from]--; rs.bySender[from] == 0 {
			delete(rs.bySender, from)
		}
		delete(rs.byKey, key)
		rs.touch(kindRequest, key)
	}
	if requestsFull(rules, rs.bySender[sender], len(rs.byKey)) {
		return build.Refuse(build.CodeBusy, "%d requests of this sender and %d of all are remembered: try again later", rs.bySender[sender], len(rs.byKey))
	}
	return build.Outcome{}
}

func (rs *requests) record(k recordKey) wire.Record { return recordIn(rs.byKey, k.id) }

func (rs *requests) codeAll(c *wire.Coder) {
	wire.SortedMap(c, &rs.byKey, maxRemembered, wire.Compare32, (*wire.Coder).Bytes32, codePointer[request])
}

func (rs *requests) rebuild() {
	rs.expiry, rs.bySender = nil, map[ID]int{}
	for key, r := range rs.byKey { // order does not matter: a heap, counts and a set
		rs.indexRequest(key, r)
		rs.touch(kindRequest, key)
	}
}
