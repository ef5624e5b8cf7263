package display

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Fine is the stake that a worker has paid in one build for one cause.
type Fine struct {
	Worker string
	Amount escrow.Credits
	Cause  string // it follows "fined for"
}

// Fines returns the fines that a build has taken. It omits the stake that a slashed worker lost for its result, and
// fines that a worker still owes.
func Fines(b *gavelv1.Build) (out []Fine) {
	for _, t := range b.GetTransfers() {
		cause := fineCause(b, t)
		if cause == "" || t.Amount == 0 {
			continue
		}
		i := slices.IndexFunc(out, func(f Fine) bool { return f.Worker == t.From && f.Cause == cause })
		if i < 0 {
			i = len(out)
			out = append(out, Fine{Worker: t.From, Cause: cause})
		}
		out[i].Amount += escrow.Credits(t.Amount)
	}
	return out
}

// fineCause returns why a transfer was taken from a worker, or "" if it is no fine. The purpose alone often names only
// the fee that the fine has paid.
func fineCause(b *gavelv1.Build, t *gavelv1.Transfer) string {
	switch t.Purpose {
	case "silence":
		return "not answering in time"
	case "default":
		return "winning the build and not finishing it"
	case "forfeit":
		return "not opening its sealed bid in time"
	case "auctioneer", "validator", "recheck", "panel", "upload", "fine":
	default:
		return ""
	}
	cause := ""
	for _, a := range b.Attempts {
		switch {
		case a.Worker != t.From || slices.Contains(b.Slashed, a.Worker):
		case t.Purpose == "upload" && a.Agreed:
			return "not uploading the result in time"
		case a.LackedBytes:
			return "a digest without its files"
		case !a.Agreed && LimitOf(a.Status) != "":
			return "a run that hit " + LimitOf(a.Status) + " while other runs finished"
		default:
			cause = "a result that most others do not have"
		}
	}
	return cause
}

// LimitOf names the limit at which a run with this status has ended. It returns "" for any other status.
func LimitOf(status string) string {
	switch status {
	case build.StatusTimeout.String():
		return "the time limit"
	case build.StatusOOM.String():
		return "the memory limit"
	}
	return ""
}
