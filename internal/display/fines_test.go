package display

import (
	"slices"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// A seller whose run was stopped at the time limit was fined "for a result that most others do not have".
func TestFinesNameTheirCause(t *testing.T) {
	b := &gavelv1.Build{
		Slashed: []string{"forger"},
		Attempts: []*gavelv1.Attempt{
			{Worker: "slow", Status: "timeout"}, {Worker: "small", Status: build.StatusOOM.String()}, {Worker: "odd", Status: "exited"},
			{Worker: "forger", Status: "exited"}, {Worker: "late", Status: "exited", Agreed: true}, {Worker: "copier", LackedBytes: true},
		},
		Transfers: []*gavelv1.Transfer{
			{Purpose: "escrow", From: "ann", Amount: 90}, {Purpose: "validator", From: "escrow", Amount: 1},
			{Purpose: "validator", From: "slow", Amount: 1}, {Purpose: "fine", From: "slow", Amount: 2}, {Purpose: "fine", From: "small", Amount: 4},
			{Purpose: "panel", From: "odd", Amount: 5}, {Purpose: "panel", From: "forger", Amount: 6}, {Purpose: "upload", From: "late", Amount: 7},
			{Purpose: "fine", From: "copier", Amount: 8}, {Purpose: "silence", From: "gone", Amount: 9}, {Purpose: "forfeit", From: "bidder", Amount: 10},
		},
	}
	want := []Fine{
		{"slow", 3, "a run that hit the time limit while other runs finished"},
		{"small", 4, "a run that hit the memory limit while other runs finished"},
		{"odd", 5, "a result that most others do not have"},
		{"late", 7, "not uploading the result in time"},
		{"copier", 8, "a digest without its files"},
		{"gone", 9, "not answering in time"},
		{"bidder", 10, "not opening its sealed bid in time"},
	}
	if got := Fines(b); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
