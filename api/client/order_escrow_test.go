package client

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// settlingFarm has one build with 21 credits in escrow. The build settles after three looks at the accounts, and
// returns 18 credits to its requester.
type settlingFarm struct {
	listingFarm
	me        account
	available escrow.Credits
	looks     int
}

func (f *settlingFarm) Accounts(context.Context, *gavelv1.AccountsRequest, ...grpc.CallOption) (*gavelv1.AccountsResponse, error) {
	id := build.EscrowID(build.ID(f.builds[0].Id))
	mine := &gavelv1.Account{Id: f.me[:], Available: int64(f.available)}
	held := &gavelv1.Account{Id: id[:], Role: escrow.Escrow.String(), Available: int64(21 * escrow.One)}
	if f.looks++; f.looks > 3 {
		held.Available = 0
		mine.Available += int64(18 * escrow.One)
	}
	return &gavelv1.AccountsResponse{Accounts: []*gavelv1.Account{mine, held}}, nil
}

// Of six builds of 3.3 credits, four were refused although the account had 43 credits.
func TestSubmissionWaitsOnlyForItsOwnEscrow(t *testing.T) {
	me := account{1}
	for name, c := range map[string]struct {
		requester account
		need      escrow.Credits
		again     bool
		looks     int
	}{
		"its own build returns enough": {me, 21, true, 4},
		"its own build costs too much": {me, 25, false, 4},
		"even all escrow is too small": {me, 27, false, 1},
		"the build is a stranger's":    {account{2}, 21, false, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			farm := &settlingFarm{me: me, available: 5 * escrow.One}
			farm.builds = []*gavelv1.Build{{Id: make([]byte, 32), Requester: c.requester[:]}}
			w, said := (&Farm{self: rotated(me)}).newEscrowWaiter(farm), ""
			w.tell = func(format string, args ...any) { said += fmt.Sprintf(format, args...) }
			if again := w.await(t.Context(), c.need*escrow.One); again != c.again || farm.looks != c.looks || farm.calls != 1 {
				t.Errorf("%s: %t after %d looks and %d lists of builds", name, again, farm.looks, farm.calls)
			}
			if strings.Count(said, "Your other builds hold 21") != min(1, c.looks-1) {
				t.Errorf("%s: it says %q", name, said)
			}
		})
	}
}

func TestRefusalThatNoEscrowExplainsIsNotRepeatedForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		farm := &settlingFarm{me: account{1}, available: 50 * escrow.One}
		farm.builds = []*gavelv1.Build{{Id: make([]byte, 32)}}
		w := (&Farm{self: rotated(farm.me)}).newEscrowWaiter(farm)
		for try := range maxUnexplained + 1 {
			if again := w.await(t.Context(), escrow.One); again != (try < maxUnexplained) {
				t.Errorf("after refusal %d it returns %t", try+1, again)
			}
		}
	})
}
