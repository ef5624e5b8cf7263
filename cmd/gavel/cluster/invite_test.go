package cluster

import (
	"fmt"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A seller got only the line of gavel worker join, which takes neither her rate nor her stake.
func TestAnInvitationToAPoolWithPricesHasASellersLine(t *testing.T) {
	pools := []*gavelv1.Pool{{Name: "market", Lane: build.LaneSpot.String()}, {Name: "own", Lane: build.LaneHouse.String()}}
	for _, c := range []struct {
		invited build.JoinInvitation
		want    string
	}{
		{build.JoinInvitation{Role: escrow.Worker, Pool: "market"}, "gavel up --join INVITATION --rate 0.015 --stake 100"},
		{build.JoinInvitation{Role: escrow.Worker, Pool: "market", Stake: escrow.One}, "gavel up --join INVITATION --rate 0.015"},
		{build.JoinInvitation{Role: escrow.Worker, Pool: "own"}, ""},
		{build.JoinInvitation{Role: escrow.Coordinator}, ""},
	} {
		v := &invitation.Invitation{JoinInvitation: c.invited}
		if got := sellerLine(v, pools); got != c.want {
			t.Errorf("the line for %+v is %q, want %q", c.invited, got, c.want)
		}
	}
}

// A mistyped id got the advice to copy the whole line of an invitation.
func TestRevokeTellsAMistypedIDFromACutInvitation(t *testing.T) {
	for text, want := range map[string]string{"137f9cccdbcx": "--list shows the ids", "gavelinvite1_AAAA": "Copy the whole line"} {
		if _, err := parseRevoked(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("--revoke %s gives %v, want %q", text, err, want)
		}
	}
}
