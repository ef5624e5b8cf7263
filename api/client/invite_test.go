package client

import (
	"slices"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/escrow"
)

func TestOnlyAWorkersInvitationHasThePublicAddress(t *testing.T) {
	for _, c := range []struct {
		public string
		role   escrow.Role
		want   []string
	}{
		{"", escrow.Worker, []string{"one:7300", "two:7300"}},
		{"farm:30300", escrow.Worker, []string{"farm:30300", "one:7300", "two:7300"}},
		{"one:7300", escrow.Worker, []string{"one:7300", "two:7300"}},
		{"farm:30300", escrow.Coordinator, []string{"one:7300", "two:7300"}},
	} {
		info := &gavelv1.InfoResponse{PublicAddress: c.public, Coordinators: []*gavelv1.Coordinator{{Address: "one:7300"}, {Address: "two:7300"}}}
		if got := new(Farm).invitedAddresses(info, c.role); !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
