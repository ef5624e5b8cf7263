package dedup

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// house is a farm whose pools are private, and whose builds all wait.
type house struct{}

func (house) Private(string) bool        { return true }
func (house) Awarded(_, _ build.ID) bool { return false }

func claimOf(ticket uint64, stage gavelv1.Claim_Stage, user []byte) []*gavelv1.Claim {
	return []*gavelv1.Claim{{Ticket: ticket, Action: make([]byte, 32), Stage: stage, User: user}}
}

func TestWhoFollowsWhom(t *testing.T) {
	ann, ben := Asker{Account: build.ID{'a'}, Team: "web"}, Asker{Account: build.ID{'b'}, Team: "web"}
	job, loner := Asker{Account: build.ID{'j'}, Team: "web", Isolated: true}, Asker{Account: build.ID{'l'}}
	for name, c := range map[string]struct {
		first, second Asker
		user          []byte // of the second
		follows       bool
	}{
		"a colleague":                   {ann, ben, nil, true},
		"the same account":              {loner, loner, nil, true},
		"an isolated job its team":      {ann, job, nil, true},
		"nobody an isolated job":        {job, ann, nil, false},
		"no other team":                 {ann, Asker{Account: build.ID{'c'}, Team: "app"}, nil, false},
		"no other account without team": {loner, Asker{Account: build.ID{'m'}}, nil, false},
		"no other user of the account":  {ann, ann, make([]byte, 32), false},
	} {
		var table Table
		now := time.Now()
		table.State(c.first, claimOf(1, gavelv1.Claim_STAGE_ASKS, nil), house{}, now)
		follows := table.State(c.second, claimOf(2, gavelv1.Claim_STAGE_ASKS, c.user), house{}, now)[0].Other != 0
		wanted := table.State(c.first, claimOf(1, gavelv1.Claim_STAGE_LEAVES, nil), house{}, now)[0].Wanted
		if follows != c.follows || wanted != c.follows {
			t.Errorf("%s: the second follows: %t, and the first is wanted: %t", name, follows, wanted)
		}
	}
}

func TestAnAccountFillsOnlyItsOwnPartOfTheTable(t *testing.T) {
	var table Table
	now, greedy, other := time.Now(), Asker{Account: build.ID{'g'}}, Asker{Account: build.ID{'o'}}
	for i := range maxOfAccount + 1 {
		c := claimOf(1, gavelv1.Claim_STAGE_ASKS, nil)
		c[0].Action[0], c[0].Action[1] = byte(i), byte(i>>8)
		table.State(greedy, c, house{}, now)
	}
	table.State(other, claimOf(1, gavelv1.Claim_STAGE_ASKS, nil), house{}, now)
	if table.all != maxOfAccount+1 || table.counts[other.Account] != 1 {
		t.Errorf("the table has %d claims", table.all)
	}
	table.State(other, nil, house{}, now.Add(Lasts))
	if table.all+len(table.counts)+len(table.byAction) > 0 {
		t.Errorf("%d claims are left", table.all)
	}
}

// Whatever claims come, a request is told to wait only for one that builds.
func FuzzClaims(f *testing.F) {
	both := append(claimOf(1, gavelv1.Claim_STAGE_ASKS, nil), claimOf(2, gavelv1.Claim_STAGE_ASKS, nil)...)
	seed, _ := proto.Marshal(&gavelv1.RenewClaimsRequest{Claims: both})
	f.Add(seed)
	f.Fuzz(func(t *testing.T, raw []byte) {
		var table Table
		q := new(gavelv1.RenewClaimsRequest)
		if proto.Unmarshal(raw, q) != nil || Check(q.Claims) != nil {
			return
		}
		table.State(Asker{}, q.Claims, house{}, time.Now())
		for _, all := range table.byAction {
			for _, e := range all {
				if e.follows != nil && (e.builds || !e.follows.builds) {
					t.Errorf("%v waits for %v", e.Claim, e.follows.Claim)
				}
			}
		}
	})
}
