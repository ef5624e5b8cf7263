// Package claims decides who builds an action that several requests ask for at once, and who follows that build. It
// gives nobody a result: a follower asks the action cache. Its table is soft state, whose loss costs a second build.
package claims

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
	// Lasts is how long a claim counts after it was last stated. A request that builds states it every RenewEvery.
	Lasts      = 5 * time.Second
	RenewEvery = time.Second
	// grace is how long a follower waits at a new leader, until the request that it follows has renewed its claim.
	grace = 2 * RenewEvery
	// MaxAtOnce limits the claims of one call.
	MaxAtOnce = 4096
	// Claims beyond these limits are not recorded, so their actions are built apart. A claim takes about 400 bytes.
	maxOfAction  = 256
	maxOfAccount = 20_000
	maxInAll     = 200_000
	maxPoolBytes = 256
)

// Header carries a claim with a look-up in the action cache. The trailer of this name has the answer.
const Header = "gavel-claim-bin"

// Asker is the account that states claims.
type Asker struct {
	Account  build.ID
	Team     string // empty if it has none
	Isolated bool   // no other account gets its results
}

// Farm is what a table must know of the farm state.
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

// key names an action within a team, or within an account that has none. So no claim of a stranger is ever read.
type key struct {
	team    string
	account build.ID
	action  build.ID
}

// entry is the last claim of one request.
type entry struct {
	Asker
	*gavelv1.Claim
	until   time.Time
	patient time.Time // until then it waits although there is nobody to follow
	follows *entry    // nil unless it was last told to wait for that entry
	builds  bool
}

// Check returns an error for malformed claims.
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

// State records claims that have passed Check, and answers each. The caller must not change them afterwards.
func (t *Table) State(by Asker, all []*gavelv1.Claim, farm Farm, now time.Time) (states []*gavelv1.ClaimState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byAction == nil {
		t.byAction, t.counts = map[key][]*entry{}, map[build.ID]int{}
	}
	if now.Sub(t.swept) >= Lasts {
		t.swept = now
		for k := range t.byAction {
			t.sweep(k, now)
		}
	}
	for _, c := range all {
		k := key{team: by.Team, action: build.ID(c.Action)}
		if by.Team == "" {
			k.account = by.Account
		}
		t.sweep(k, now)
		state := new(gavelv1.ClaimState)
		if e := t.note(k, by, c, now); e != nil {
			state = e.decide(t.byAction[k], farm, now)
		}
		states = append(states, state)
	}
	return states
}

// sweep drops the entries of an action that have ended.
func (t *Table) sweep(k key, now time.Time) {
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

// note records a claim and returns its entry, or nil if there is no room.
func (t *Table) note(k key, by Asker, c *gavelv1.Claim, now time.Time) (e *entry) {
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

// decide answers an entry's claim. all are the entries of its action.
func (e *entry) decide(all []*entry, farm Farm, now time.Time) *gavelv1.ClaimState {
	state := new(gavelv1.ClaimState)
	switch e.Stage {
	case gavelv1.Claim_STAGE_ASKS, gavelv1.Claim_STAGE_FOLLOWS:
		if !e.builds && farm.Private(e.Pool) { // one that builds may have missed the answer, and have followers by now
			state.Other = e.choose(all, farm, now)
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

// choose finds the entry to follow that is furthest, and says how far that is.
func (e *entry) choose(all []*entry, farm Farm, now time.Time) (furthest gavelv1.ClaimState_Other) {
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

// mayFollow reports whether the action cache will give e the result of the other entry. An entry follows only one that
// builds, and one that builds follows nobody. So no two requests wait for each other.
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
