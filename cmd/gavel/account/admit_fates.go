package account

import (
	"fmt"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

// fates holds the texts that say which access an account's team, tokens, CI rules and images still give.
type fates struct {
	team, tokens, rules, images string
	tokensWork                  bool
}

const (
	leavesTeam = "the account is out, and gets none of the team's results, uploads and logs"
	keptImages = "kept for builds; only the admin can make changes (gavel image rm)"
	ownImages  = "the account can still make changes"
)

// fullAccess are the fates of an account that the farm serves as before.
var fullAccess = fates{
	team:       "the account stays",
	tokens:     "still valid",
	tokensWork: true,
	rules:      "jobs still log in at the account's cost, until gavel ci remove",
	images:     ownImages,
}

// fatesOf returns the fates that follow from an account's admission. a is nil if the admission is unknown.
func (r *AdmissionReport) fatesOf(a *gavelv1.Account) fates {
	if a.GetAdmission() == "" || a.Operator != "" {
		return fullAccess
	}
	_, f := r.withoutOperator(a)
	return f
}

// withoutOperator returns a sentence about the access of an account that no operator lists, and the account's fates.
func (r *AdmissionReport) withoutOperator(a *gavelv1.Account) (standing string, f fates) {
	const founder = "It stays a member, because the farm's genesis names it"
	shutOut := ". To shut it out: gavel keys revoke " + a.Name
	member := a.Admission == raftfsm.AdmissionMember.String()
	f = fullAccess
	switch {
	case a.Admission == raftfsm.AdmissionStranger.String():
		return "The farm now refuses its key and its web logins", fates{
			team:   leavesTeam,
			tokens: "refused, unless the account is admitted again",
			rules:  "jobs are refused, since the account pays for them. To keep a rule, remove it and add it with another --payer",
			images: keptImages,
		}
	case a.Role == escrow.Admin.String():
		return founder, f
	case member && a.Founder:
		return founder + shutOut, f
	case !member && !r.hasPrivate:
		f.images = keptImages
		return "It is a customer, and can still build" + shutOut, f
	}
	f.tokens = "valid only in pools with prices"
	f.rules = "jobs still log in, and build only in pools with prices, until gavel ci remove"
	if member {
		return "It stays a member, because it helps to run the farm, but cannot build in private pools", f
	}
	f.team = "the account stays, but gets no logs or uploads of private pools. gavel team set takes it out"
	f.images = keptImages
	why := "the farm has an open pool with prices"
	if !r.farm.admissions.GetServesCustomers() {
		why = "it holds credits"
	}
	return "It is now a customer, because " + why + ". Its key still works, but not in private pools" + shutOut, f
}

// lines returns indented lines that name the account's team, tokens, CI rules and images, each with its fate.
func (t ties) lines(f fates, flags string) []string {
	lines := slices.Concat(fateLine("team", strings.Fields(t.team), f.team), fateLine("token", t.tokens, f.tokens))
	if f.tokensWork {
		for i, id := range t.tokenIDs {
			lines = append(lines, fmt.Sprintf("    to end %s: `gavel keys token revoke %s%s`", t.tokens[i], id, flags))
		}
	}
	return slices.Concat(lines, fateLine("CI rule", t.rules, f.rules), fateLine("image", t.images, f.images))
}

// fateLine returns one indented line about things of one kind, or no line if there are none.
func fateLine(kind string, names []string, fate string) []string {
	if len(names) == 0 {
		return nil
	}
	if len(names) > 1 {
		kind += "s"
	}
	return []string{fmt.Sprintf("  %s %s: %s", kind, strings.Join(names, ", "), fate)}
}
