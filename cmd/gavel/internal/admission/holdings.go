package admission

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// holdingsTimeout limits the queries for an account's teams, tokens, CI rules and images before it is dropped or
// revoked. They must not delay that step for long.
const holdingsTimeout = 10 * time.Second

// holdings are the teams, tokens, CI rules and images that the caller may see.
type holdings struct {
	teams  []client.Team
	tokens []tokens.Listed
	rules  []client.CIRule
	images []*gavelv1.Image
	unread []string // a warning for each kind that could not be read
}

// readHoldings fetches the teams, tokens, CI rules and images from the farm. It records failures as warnings instead of
// failing, because a key must be revocable even while a store is down.
func readHoldings(ctx context.Context, f *client.Farm) *holdings {
	ctx, cancel := context.WithTimeout(ctx, holdingsTimeout)
	defer cancel()
	h := new(holdings)
	note := func(kind string, err error) {
		if err != nil {
			h.unread = append(h.unread, fmt.Sprintf("warning: the %s could not be read, so none are named: %v", kind, refusal.Plain(err)))
		}
	}
	info, err := f.Info(ctx)
	note("teams, tokens and CI rules", err)
	rules := build.Rules(info.GetRules())
	if rules.Has(build.RuleTeams) {
		h.teams, err = f.Teams(ctx)
		note("teams", err)
	}
	if rules.Has(build.RuleStandingOrders) {
		h.tokens, err = tokens.List(ctx, f)
		note("tokens", err)
	}
	if rules.Has(build.RuleNewcomers) {
		h.rules, err = f.CIRules(ctx)
		note("CI rules", err)
	}
	images, err := f.Farm().Images(ctx, &gavelv1.ImagesRequest{})
	note("images", err)
	h.images = images.GetImages()
	return h
}

// ties holds the names of the team, tokens, CI rules and images that belong to one account.
type ties struct {
	team                  string
	tokens, rules, images []string
}

func (h *holdings) tiesOf(id build.ID, name string) ties {
	t := ties{team: teamOf(h.teams, name)}
	for _, token := range h.tokens {
		switch {
		case token.Owner != name || token.State != tokens.Valid:
		case token.Name == "":
			t.tokens = append(t.tokens, shortid.Of(token.Order))
		default:
			t.tokens = append(t.tokens, token.Name)
		}
	}
	for _, rule := range h.rules {
		if rule.Payer == name {
			t.rules = append(t.rules, rule.Name)
		}
	}
	for _, image := range h.images {
		switch {
		case idOf(image.AddedBy) != id:
		case len(image.Names) == 0:
			t.images = append(t.images, image.Digest)
		default:
			t.images = append(t.images, image.Names...)
		}
	}
	return t
}

func teamOf(teams []client.Team, account string) string {
	for _, t := range teams {
		if slices.Contains(t.Accounts, account) {
			return t.Name
		}
	}
	return ""
}

// fates holds the texts that explain what happens to an account's team membership, tokens, CI rules and images when it
// loses access.
type fates struct{ team, tokens, rules, images string }

// lines returns indented lines that name the account's team, tokens, CI rules and images, each with its explanation
// from f. It omits the kinds of which the account has none.
func (t ties) lines(f fates) (lines []string) {
	add := func(kind string, names []string, fate string) {
		if len(names) > 1 {
			kind += "s"
		}
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf("  %s %s: %s", kind, strings.Join(names, ", "), fate))
		}
	}
	add("team", strings.Fields(t.team), f.team)
	add("token", t.tokens, f.tokens)
	add("CI rule", t.rules, f.rules)
	add("image", t.images, f.images)
	return lines
}

// remains holds facts about the farm, read after the admin has taken accounts off an operator's key list. They
// determine what these accounts may still do as outside customers.
type remains struct {
	teams      []client.Team
	hasPrivate bool // the farm has a private pool
}

// readRemains reads the farm's teams and pools after a drop. It never fails, because the drop is already done. If the
// farm does not answer, the report assumes that dropped customers keep their teams.
func readRemains(ctx context.Context, f *client.Farm) *remains {
	teams, _ := f.Teams(ctx)
	info, err := f.Info(ctx)
	return &remains{teams: teams, hasPrivate: err != nil || hasPrivatePool(info)}
}

// droppedLines returns messages about the consequences for the accounts dropped from an operator's key list. h was read
// before the drop, and r after it.
func (h *holdings) droppedLines(operator string, dropped []build.ID, r *snapshot, left *remains) (lines []string) {
	byName := func(a, b build.ID) int { return strings.Compare(r.name(a), r.name(b)) }
	for _, id := range slices.SortedFunc(slices.Values(dropped), byName) {
		a := r.accounts[id]
		if a == nil {
			lines = append(lines, fmt.Sprintf("dropped the key %s (%s) from %s. It has no account", shortid.Of(id), keys.Fingerprint(id), operator))
			continue
		}
		t := h.tiesOf(id, a.Name)
		standing, f := afterDrop(a, r, left.hasPrivate)
		if r.list(operator).Outside && a.Admission == raftfsm.AdmissionCustomer.String() { // it was never a member
			f.images = ownImages
		}
		if r.revoked[id] {
			standing, f.images = "Its key is revoked", keptImages
		}
		if left.teams != nil && teamOf(left.teams, a.Name) != t.team {
			f.team = leavesTeam
		}
		lines = append(lines, fmt.Sprintf("dropped %s from %s. %s", a.Name, operator, standing))
		lines = append(lines, t.lines(f)...)
	}
	return append(lines, h.unread...)
}

const (
	leavesTeam = "the account is out, and gets none of the team's results, uploads and logs"
	keptImages = "kept for builds; only the admin can make changes (gavel image rm)"
	ownImages  = "the account can still make changes"
)

// afterDrop returns a sentence about the access that a dropped account still has, and texts about the effect on its
// team, tokens, CI rules and images.
func afterDrop(a *gavelv1.Account, r *snapshot, hasPrivate bool) (standing string, f fates) {
	shutOut := ". To shut it out: gavel keys revoke " + a.Name
	switch {
	case a.Admission == raftfsm.AdmissionStranger.String():
		return "The farm now refuses its key and its web logins", fates{
			team:   leavesTeam,
			tokens: "refused, unless the account is admitted again",
			rules:  "jobs are refused, since the account pays for them. To keep a rule, remove it and add it with another --payer",
			images: keptImages,
		}
	case a.Admission == raftfsm.AdmissionMember.String() && a.Founder:
		if a.Role == escrow.Admin.String() {
			shutOut = ""
		}
		return "It stays a member, because the farm's genesis names it" + shutOut, fates{
			team: "the account stays", tokens: "still valid", rules: "jobs still log in", images: ownImages,
		}
	case a.Admission == raftfsm.AdmissionMember.String():
		return "It stays a member, because it helps to run the farm, but cannot build in private pools", fates{
			team: "the account stays", tokens: "valid only in pools with prices", rules: "jobs still log in, and build only in pools with prices", images: ownImages,
		}
	case !hasPrivate:
		return "It is a customer, and can still build" + shutOut, fates{
			team: "the account stays", tokens: "still valid", rules: "jobs still log in, until gavel ci remove", images: keptImages,
		}
	}
	why := "the farm has an open pool with prices"
	if !r.admissions.ServesCustomers {
		why = "it holds credits"
	}
	return "It is now a customer, because " + why + ". Its key still works, but not in private pools" + shutOut, fates{
		team:   "the account stays, but gets no logs or uploads of private pools. gavel team set takes it out",
		tokens: "valid only in pools with prices",
		rules:  "jobs still log in, and build only in pools with prices, until gavel ci remove",
		images: keptImages,
	}
}

// Revocation holds the data for a message about the effects of revoking an account's key.
type Revocation struct {
	id       build.ID
	name     string
	held     *holdings
	snapshot *snapshot // nil unless the admin revokes
}

// BeforeRevocation reads an account's team, tokens, CI rules and images. Call it before the revocation, which ends the
// account's tokens and may end the caller's own access.
func BeforeRevocation(ctx context.Context, f *client.Farm, account *gavelv1.KeyHistory) *Revocation {
	v := &Revocation{id: idOf(account.Account), name: account.Name, held: new(holdings)}
	if account.Role != escrow.Requester.String() {
		return v
	}
	ctx, cancel := context.WithTimeout(ctx, holdingsTimeout)
	defer cancel()
	v.held = readHoldings(ctx, f)
	v.snapshot, _ = readSnapshot(ctx, f) // without it, Say gives the advice that is true for every account
	return v
}

// Say prints what has become of the account's team, tokens, CI rules and images.
func (v *Revocation) Say(term *cli.Terminal) { say(term, v.lines()) }

func (v *Revocation) lines() []string {
	var a *gavelv1.Account
	if v.snapshot != nil {
		a = v.snapshot.accounts[v.id]
	}
	f := fates{
		team:   "the account stays, but this key reads nothing",
		tokens: "revoked for good",
		rules:  "jobs still log in at the account's cost, until gavel ci remove",
		images: keptImages,
	}
	handOver := fmt.Sprintf("to give the account a new key or a new owner, who gets all that it has: gavel keys new NEWKEY, then gavel keys rotate %s NEWKEY", v.name)
	var next []string
	switch {
	case a.GetAdmission() == raftfsm.AdmissionStranger.String():
		f.rules = "jobs are refused, since the account is not admitted"
		next = append(next, handOver)
	case a.GetAdmission() == raftfsm.AdmissionCustomer.String():
		next = append(next, handOver)
	case a.GetAdmission() == raftfsm.AdmissionMember.String() && a.Operator != "" && !a.Founder:
		if !v.snapshot.admissions.ServesCustomers && a.Available+a.Held == 0 {
			f.rules = "jobs still log in, until the account is dropped"
		}
		next = append(next, fmt.Sprintf("the account is still admitted, so that gavel keys rotate can give it a new key. If its owner leaves: gavel account admit %s --drop %s", a.Operator, v.name))
	}
	return slices.Concat(v.held.tiesOf(v.id, v.name).lines(f), v.held.unread, next)
}

// AfterRotation prints a reminder if an account to which the admin has just given a new key is not admitted to the
// private farm.
func AfterRotation(ctx context.Context, f *client.Farm, term *cli.Terminal, account build.ID) {
	r, err := readSnapshot(ctx, f)
	if err != nil || r.admissions == nil {
		return
	}
	info, err := f.Info(ctx)
	if a := r.accounts[account]; err == nil && hasPrivatePool(info) && a.GetRole() == escrow.Requester.String() && a.Operator == "" && a.Admission != raftfsm.AdmissionMember.String() {
		term.Say("the account is not admitted. To admit it: gavel account admit OPERATOR --add %s", a.Name)
	}
}
