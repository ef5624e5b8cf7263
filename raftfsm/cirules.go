package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxCIRules bounds the rules, all of which are looked at for each token.
const maxCIRules = 1024

// CIRules returns the rules for CI jobs, sorted by name. A rule never changes, so readers may keep it.
func (s *State) CIRules() []*build.CIRule { return s.jobs.allRules() }

func (js *jobs) allRules() []*build.CIRule {
	all := sortedValues(js.rules)
	slices.SortFunc(all, func(a, b *build.CIRule) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func (js *jobs) ruleNamed(name string) (id ID, ok bool) {
	for id, r := range js.rules { // at most one matches: the order does not matter
		if r.Name == name {
			return id, true
		}
	}
	return ID{}, false
}

// changeRule adds or removes a rule. Apply checks what concerns money and the state's size; the
// coordinators that read tokens check the rest (api/openid).
func (js *jobs) changeRule(sender ID, m *build.ChangeCIRule) build.Outcome {
	r, id := &m.Rule, m.Rule.ID()
	old, exists := js.ruleNamed(r.Name)
	payer, known := js.participants.account(r.Payer)
	switch {
	case sender != js.adminID():
		return build.Refuse(build.CodeNotAllowed, "only the admin named in genesis may do this")
	case m.Remove && !exists:
		return build.Refuse(build.CodeRefused, "there is no rule %q (gavel ci list shows them)", r.Name)
	case m.Remove:
		js.removeRule(old)
		return build.Outcome{Subject: old}
	case !ValidName(r.Name) || len(r.Name) > build.MaxCINameBytes || r.Budget < 0 || !r.Budget.Valid() || r.LifeMillis <= 0 || r.LifeMillis > build.MaxJobMillis:
		return build.Refuse(build.CodeMalformed, "the rule's name, budget or lifetime is out of range")
	case !known || payer.Role != escrow.Requester || js.byAccount[r.Payer] != nil:
		return build.Refuse(build.CodeRefused, "the payer must be a requester's account, and not that of a job")
	case exists && old != id:
		return build.Refuse(build.CodeExists, "there is another rule %[1]q: remove it first (gavel ci remove %[1]s)", r.Name)
	case !exists && len(js.rules) >= maxCIRules:
		return build.Refuse(build.CodeBusy, "there are %d rules, no more are taken", maxCIRules)
	}
	js.rules[id] = r
	js.touch(kindCIRule, id)
	return build.Outcome{Subject: id}
}

// removeRule also ends the jobs that the rule has let in.
func (js *jobs) removeRule(id ID) {
	for _, j := range sortedValues(js.byAccount) {
		if j.Rule == id {
			js.end(j)
		}
	}
	delete(js.rules, id)
	js.touch(kindCIRule, id)
}

// maxSkewMillis is how far an issuer's clock may be ahead of the leader's.
const maxSkewMillis = 300_000

// timely refuses a token that has expired, or that would have to be remembered for too long.
func (js *jobs) timely(in *spent, u *build.TokenUse) build.Outcome {
	if in.expired(u.ExpiresWallMillis) {
		return build.Refuse(build.CodeNotAllowed, "the token has expired, or is older than an hour")
	}
	if u.ExpiresWallMillis > js.wall+build.MaxTokenMillis+maxSkewMillis {
		return build.Refuse(build.CodeNotAllowed, "the token is from the future: check the coordinators' clocks")
	}
	return in.room("tokens")
}

// tokenUsed is the refusal of a token's second use.
func tokenUsed() build.Outcome {
	return build.Refuse(build.CodeNotAllowed, "the token was used already, and it is good once")
}

func reservationID(u *build.TokenUse) ID {
	return wire.NewHasher("token-reservation").Fixed(u.Token).I64(u.ExpiresWallMillis).Sum()
}

// reserve binds a token to a key before any coordinator has seen the token, so that a dishonest one
// cannot exchange it for a key of its own. Only GitLab needs that: a token of GitHub names the key.
func (js *jobs) reserve(sender ID, u *build.TokenUse) build.Outcome {
	by, taken := js.reserved.user(reservationID(u))
	switch {
	case !js.knowsGitLab():
		return build.Refuse(build.CodeNotAllowed, "the farm has no rule for jobs of GitLab: its admin adds one with gavel ci add")
	case taken && by != sender:
		return tokenUsed()
	}
	out := js.timely(&js.reserved, u)
	if out.Code == build.Done {
		js.reserved.add(reservationID(u), sender, u.ExpiresWallMillis)
	}
	return out
}

func (js *jobs) knowsGitLab() bool {
	for _, r := range js.rules { // any match will do: the order does not matter
		if r.System == build.GitLab {
			return true
		}
	}
	return false
}

// TokenReserved says whether a token is reserved for a key.
func (s *State) TokenReserved(u *build.TokenUse) bool { return s.jobs.isReserved(u) }

func (js *jobs) isReserved(u *build.TokenUse) bool {
	by, ok := js.reserved.user(reservationID(u))
	return ok && by == build.AccountID(u.Key)
}
