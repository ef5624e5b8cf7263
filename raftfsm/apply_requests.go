package raftfsm

import (
	"container/heap"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// requests is the deduplication table. It stores the commands that must not be applied twice, with their outcomes.
type requests struct {
	*basis
	byKey map[ID]*request // keyed by requestKey

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	expiry   deadlineHeap // ordered by ValidUntil
	bySender map[ID]int   // number of remembered requests of each sender
}

// request is an entry of the deduplication table: a command that was applied and must not be applied again.
type request struct {
	Sender     ID
	ValidUntil int64
	Outcome    build.Outcome
}

// Code encodes or decodes the value in its canonical form.
func (r *request) Code(c *wire.Coder) {
	c.Bytes32(&r.Sender)
	c.I64(&r.ValidUntil)
	c.U32((*uint32)(&r.Outcome.Code))
	c.String(&r.Outcome.Detail, 4096)
	c.Bytes32(&r.Outcome.Subject)
}

// These constants limit the table of remembered requests, so that no single sender can fill it. A request
// stays in the table until its command expires. Commands from gavel's own clients expire after five
// minutes, and no command is valid for more than three hours.
const (
	// MaxRequests is the maximum number of remembered requests under rules 1 to 8.
	MaxRequests = 65536
	// maxRequestsEach is one sender's quota of entries in the table of remembered requests. See maxShared for when a sender
	// may exceed it.
	maxRequestsEach = 4096
	// maxRemembered is the maximum number of remembered requests under build.RuleHigherBounds, where it replaces
	// MaxRequests. A full table takes about 500 MB of memory, and 120 MB of a snapshot.
	maxRemembered = 1 << 20
	// maxShared lets a sender exceed its own quota in the table of remembered requests, as long as the whole table has
	// fewer entries than this. The rest of the table is kept free, so that 64 other senders can still use their full
	// quotas. It applies under build.RuleHigherBounds.
	maxShared = maxRemembered - 64*maxRequestsEach
)

// requestsFull reports whether the deduplication table has no room for another request from a sender. `own` is the
// number of the sender's requests in the table, and `all` is the total number.
func requestsFull(rules build.Rules, own, all int) bool {
	if rules.Has(build.RuleHigherBounds) {
		return all >= maxRemembered || own >= maxRequestsEach && all >= maxShared
	}
	return all >= MaxRequests || own >= maxRequestsEach
}

// needsDeduplication reports whether a command of type t must be applied at most once, because a second
// application would change the state again. Such commands are remembered in the request table. All other
// commands are idempotent.
func needsDeduplication(t build.Type, rules build.Rules) bool {
	switch t {
	case build.TypeAdmit, build.TypeMint, build.TypeBurn, build.TypeGrant, build.TypeRegister, build.TypeStake, build.TypeSubmit,
		build.TypeAsk, // a replayed command must not restore a replaced ask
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
	case build.TypeHost: // a replayed command must not restore an earlier host
		return rules.Has(build.RuleHostsNamed)
	case build.TypeOpenOrder, build.TypeSubmitFor:
		return rules.Has(build.RuleStandingOrders)
	case build.TypePlatformRow, build.TypePlatformLimits:
		return rules.Has(build.RulePlatforms)
	case build.TypeTreasurer, // a replayed command must not restore a replaced treasurer
		build.TypeTransfer, build.TypePayout: // a repeated request gets its first outcome; a new request with a used number gets "done before"
		return rules.Has(build.RuleTreasurer)
	case build.TypeJoinWorker, // a replayed command must not restore an expired worker
		build.TypeArrive, build.TypeLeave, build.TypeManage:
		return rules.Has(build.RuleAttendance)
	case build.TypeHealth: // a replayed command must not make a worker sick again
		return rules.Has(build.RuleHealth)
	case build.TypeRules: // a replayed command must not restore an earlier worker timeout
		return rules.Has(build.RuleWorkerTimeout)
	case build.TypeRetain: // a replayed command must not restore an earlier key
		return rules.Has(build.RuleRetention)
	case build.TypeSetPool: // a replayed command must not restore earlier prices
		return rules.Has(build.RulePoolsChange)
	case build.TypeTeamLogs, build.TypeTeam: // a replayed command must not share logs again, or restore a member who would read them
		return rules.Has(build.RuleTeamLogs)
	case build.TypeCIRule:
		return rules.Has(build.RuleNewcomers)
	}
	return false
}

func requestKey(m *build.Command) ID {
	return wire.NewHasher("request").Fixed(m.Sender).Var(m.Request[:]).Sum()
}

// outcomeOf returns the outcome of a command that was already applied.
func (rs *requests) outcomeOf(key ID) (out build.Outcome, ok bool) {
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

// indexRequest adds a remembered request to the expiry heap, and counts it for its sender.
func (rs *requests) indexRequest(key ID, r *request) {
	heap.Push(&rs.expiry, deadlineEntry{r.ValidUntil, key})
	rs.bySender[r.Sender]++
}

// makeRoom drops expired commands from the request table. It then returns a refusal if the table
// has no space for another request from sender.
func (rs *requests) makeRoom(sender ID, rules build.Rules) build.Outcome {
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
		return build.Refuse(build.CodeBusy, "too many recent requests: the farm holds %d from this sender and %d in total; try again later", rs.bySender[sender], len(rs.byKey))
	}
	return build.Outcome{}
}

func (rs *requests) record(k recordKey) wire.Record { return recordIn(rs.byKey, k.id) }

func (rs *requests) codeAll(c *wire.Coder) {
	wire.SortedMap(c, &rs.byKey, maxRemembered, wire.Compare32, (*wire.Coder).Bytes32, codePointer[request])
}

func (rs *requests) rebuild() {
	rs.expiry, rs.bySender = nil, map[ID]int{}
	for key, r := range rs.byKey { // the loop only updates a heap, counts and a set, so the order does not matter
		rs.indexRequest(key, r)
		rs.touch(kindRequest, key)
	}
}
