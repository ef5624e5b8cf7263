// Package dedup deduplicates concurrent requests for the same action. It decides which request builds the action, and
// which requests wait for that build as followers. It never passes results on: a follower asks the action cache. Its
// table is soft state, whose loss only costs a second build.
package dedup

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

const (
	// Lasts is how long a claim stays valid after its last renewal. A request that builds renews its claim every
	// RenewEvery.
	Lasts      = 5 * time.Second
	RenewEvery = time.Second
	// grace is how long a follower keeps waiting after a change of the Raft leader, so that the building request has time
	// to renew its claim.
	grace = 2 * RenewEvery
	// MaxAtOnce limits how many claims one call may send. A claim announces that a request wants to build an action.
	MaxAtOnce = 4096
	// These limit the claims per action, per account and in total. Further claims are not recorded, so their actions are
	// built separately. A claim takes about 400 bytes.
	maxOfAction  = 256
	maxOfAccount = 20_000
	maxInAll     = 200_000
	maxPoolBytes = 256
)

// Header is the gRPC header that sends a claim along with a lookup in the action cache. The answer comes in the trailer
// of the same name.
const Header = "gavel-claim-bin"

// Asker describes the account that sends claims.
type Asker struct {
	Account  build.ID
	Team     string // empty if it has none
	Isolated bool   // no other account gets its results
}

// Farm is the part of the farm state that a Table reads.
type Farm interface {
	Private(pool string) bool
	// Awarded reports whether an account's build has a builder, and has not ended.
	Awarded(id, requester build.ID) bool
}

// Table holds the claims of all accounts. The zero value is empty. It is safe for concurrent use.
type Table struct {
	mu       sync.Mutex // guards the fields below, and all entries
	byAction map[key][]*entry
	counts   map[build.ID]int // of each account's entries
	all      int
	swept    time.Time
}

// key identifies an action within a team, or within an account that has no team. So an account never sees the claims of
// strangers.
type key struct {
	team    string
	account build.ID
	action  build.ID
}

// entry holds the latest claim that one request has sent. A claim announces that the request wants to build an action.
type entry struct {
	Asker
	*gavelv1.Claim
	until   time.Time
	patient time.Time // until then it waits although there is nobody to follow
	follows *entry    // nil unless it was last told to wait for that entry
	builds  bool
}

// Check returns an error if any of the claims is malformed. A claim announces that a request wants to build an action.
func Check(all []*gavelv1.Claim) error {
	if len(all) > MaxAtOnce {
		return status.Errorf(codes.InvalidArgument, "the call has %d claims, at most %d are allowed", len(all), MaxAtOnce)
	}
	id := len(build.ID{})
	for _, c := range all {
		if len(c.GetAction()) != id || len(c.Build) != 0 && len(c.Build) != id || len(c.User) != 0 && len(c.User) != id || len(c.Pool) > maxPoolBytes ||
			c.Stage < gavelv1.Claim_STAGE_ASKS || c.Stage > gavelv1.Claim_STAGE_GONE {
			return status.Errorf(codes.InvalidArgument, "a claim needs a stage, ids of %d bytes, and a pool's name of at most %d bytes", id, maxPoolBytes)
		}
		c.ProtoReflect().SetUnknown(nil) // they would take memory
	}
	return nil
}

// State records claims, and tells each claim's request whether to build its action or to wait for another request. A
// claim announces that a request wants to build an action. The claims must have passed Check, and the caller must not
// change them afterwards.
func (t *Table) State(by Asker, all []*gavelv1.Claim, farm Farm, now time.Time) (states []*gavelv1.ClaimState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byAction == nil {
		t.byAction, t.counts = map[key][]*entry{}, map[build.ID]int{}
	}
	if now.Sub(t.swept) >= Lasts {
		t.swept = now
		for k := range t.byAction {
			t.dropExpired(k, now)
		}
	}
	for _, c := range all {
		k := key{team: by.Team, action: build.ID(c.Action)}
		if by.Team == "" {
			k.account = by.Account
		}
		t.dropExpired(k, now)
		state := new(gavelv1.ClaimState)
		if e := t.upsert(k, by, c, now); e != nil {
			state = e.decide(t.byAction[k], farm, now)
		}
		states = append(states, state)
	}
	return states
}

// dropExpired drops the entries of an action that have ended.
func (t *Table) dropExpired(k key, now time.Time) {
	left := slices.DeleteFunc(t.byAction[k], func(e *entry) bool {
		if e.until.After(now) {
			return false
		}
		t.all--
		if t.counts[e.Account]--; t.counts[e.Account] == 0 {
			delete(t.counts, e.Account)
		}
		return true
	})
	t.byAction[k] = left
	if len(left) == 0 {
		delete(t.byAction, k)
	}
}

// upsert creates or renews the entry for a claim and returns it. It returns nil if a limit on claims is reached.
func (t *Table) upsert(k key, by Asker, c *gavelv1.Claim, now time.Time) (e *entry) {
	others := t.byAction[k]
	if i := slices.IndexFunc(others, func(e *entry) bool { return e.Account == by.Account && e.Ticket == c.Ticket }); i >= 0 {
		e = others[i]
	} else if len(others) >= maxOfAction || t.counts[by.Account] >= maxOfAccount || t.all >= maxInAll {
		return nil
	} else {
		e = new(entry)
		if c.Stage == gavelv1.Claim_STAGE_FOLLOWS {
			e.patient = now.Add(grace)
		}
		t.byAction[k] = append(others, e)
		t.counts[by.Account]++
		t.all++
	}
	e.Asker, e.Claim, e.until, e.follows = by, c, now.Add(Lasts), nil
	return e
}

// decide returns the state of e's claim: whether e builds, or follows another request. all are the entries for the same
// action.
func (e *entry) decide(all []*entry, farm Farm, now time.Time) *gavelv1.ClaimState {
	state := new(gavelv1.ClaimState)
	switch e.Stage {
	case gavelv1.Claim_STAGE_ASKS, gavelv1.Claim_STAGE_FOLLOWS:
		if !e.builds && farm.Private(e.Pool) { // one that builds may have missed the answer, and have followers by now
			state.Other = e.chooseFollowed(all, farm, now)
		}
		e.builds = state.Other == gavelv1.ClaimState_OTHER_UNSPECIFIED
	case gavelv1.Claim_STAGE_BUILDS, gavelv1.Claim_STAGE_LEAVES:
		e.builds, state.Wanted = true, slices.ContainsFunc(all, e.wantedBy)
		if e.Stage == gavelv1.Claim_STAGE_LEAVES && !state.Wanted {
			e.until = now
		}
	case gavelv1.Claim_STAGE_FINISHED: // it stays for requests that missed the cache a moment ago
		e.builds = true
	case gavelv1.Claim_STAGE_GONE:
		e.until = now
	}
	return state
}

// chooseFollowed chooses another request for this one to wait for. It takes the request whose build has got furthest:
// finished, then assigned to a builder, then queued. It returns how far that build has got.
func (e *entry) chooseFollowed(all []*entry, farm Farm, now time.Time) (furthest gavelv1.ClaimState_Other) {
	for _, other := range all {
		if !e.mayFollow(other) {
			continue
		}
		is := gavelv1.ClaimState_OTHER_QUEUED
		if other.Stage == gavelv1.Claim_STAGE_FINISHED {
			is = gavelv1.ClaimState_OTHER_FINISHED
		} else if len(other.Build) > 0 && farm.Awarded(build.ID(other.Build), other.Account) {
			is = gavelv1.ClaimState_OTHER_AWARDED
		}
		if is > furthest {
			furthest, e.follows = is, other
		}
	}
	if e.follows == nil && now.Before(e.patient) {
		return gavelv1.ClaimState_OTHER_QUEUED
	}
	return furthest
}

// mayFollow reports whether the request e may wait for the build of the request `other`, instead of building the action
// itself. That is so if the action cache will later give that build's result to e. A request can only wait for one that
// builds, and a request that builds waits for nobody. So two requests never wait for each other.
func (e *entry) mayFollow(other *entry) bool {
	apart := other.Account == e.Account && string(other.User) != string(e.User)
	test := e.Test || other.Test
	return other.builds && !other.Isolated && !apart && other.Pool == e.Pool && other.validators(test) >= e.validators(test)
}

func (e *entry) validators(test bool) uint32 {
	if test && e.TestsOnce {
		return 0
	}
	return e.Validators
}

// wantedBy reports whether another entry follows e, or has resumed its build.
func (e *entry) wantedBy(other *entry) bool {
	resumed := other != e && other.Stage == gavelv1.Claim_STAGE_BUILDS && other.Account == e.Account && len(e.Build) > 0 && string(other.Build) == string(e.Build)
	return other.follows == e || resumed
}
