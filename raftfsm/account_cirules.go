package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxCIRules limits the number of CI rules, because each token is checked
// against all of them.
const maxCIRules = 1024

// CIRules returns the rules for CI jobs, sorted by name. A rule never changes, so readers may keep it.
func (s *State) CIRules() []*build.CIRule { return s.jobs.allRules() }

func (js *jobs) allRules() []*build.CIRule {
	all := sortedValues(js.rules)
	slices.SortFunc(all, func(a, b *build.CIRule) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func (js *jobs) ruleNamed(name string) (id ID, ok bool) {
	for id, r := range js.rules { // at most one rule matches, so the order does not matter
		if r.Name == name {
			return id, true
		}
	}
	return ID{}, false
}

// changeRule adds or removes a CI rule, which says which jobs of a CI system get an account and who pays for them. It
// checks only the rule's fields that affect money and the size of the farm state. The coordinators check the other
// fields when they read a job's token (see api/openid).
func (js *jobs) changeRule(sender ID, m *build.ChangeCIRule) build.Outcome {
	r, id := &m.Rule, m.Rule.ID()
	old, exists := js.ruleNamed(r.Name)
	payer, known := js.participants.account(r.Payer)
	switch {
	case sender != js.adminID():
		return build.Refuse(build.CodeNotAllowed, "only the admin named in genesis may do this")
	case m.Remove && !exists:
		return build.Refuse(build.CodeRefused, "there is no rule %q (gavel ci list shows the CI rules)", r.Name)
	case m.Remove:
		js.removeRule(old)
		return build.Outcome{Subject: old}
	case !ValidName(r.Name) || len(r.Name) > build.MaxCINameBytes || r.Budget < 0 || !r.Budget.Valid() || r.LifeMillis <= 0 || r.LifeMillis > build.MaxJobMillis:
		return build.Refuse(build.CodeMalformed, "the rule's name, budget or lifetime is out of range")
	case !known || payer.Role != escrow.Requester || js.byAccount[r.Payer] != nil:
		return build.Refuse(build.CodeRefused, "the payer must be a requester's account, not a CI job's account")
	case exists && old != id:
		return build.Refuse(build.CodeExists, "a different CI rule is already named %[1]q: remove that rule first (gavel ci remove %[1]s)", r.Name)
	case !exists && len(js.rules) >= maxCIRules:
		return build.Refuse(build.CodeBusy, "the limit of %d CI rules is reached", maxCIRules)
	}
	js.rules[id] = r
	js.touch(kindCIRule, id)
	return build.Outcome{Subject: id}
}

// removeRule removes a rule and ends the jobs that it admitted.
func (js *jobs) removeRule(id ID) {
	for _, j := range sortedValues(js.byAccount) {
		if j.Rule == id {
			js.end(j)
		}
	}
	delete(js.rules, id)
	js.touch(kindCIRule, id)
}

// maxSkewMillis is how far the clock of a CI system that issues tokens may be ahead of the Raft leader's clock.
const maxSkewMillis = 300_000

// checkTokenExpiry refuses a token that has expired, or whose expiry is too far in the future. It also refuses the token if the
// given table of used tokens is full.
func (js *jobs) checkTokenExpiry(in *spentPasses, u *build.TokenUse) build.Outcome {
	if in.expired(u.ExpiresWallMillis) {
		return build.Refuse(build.CodeNotAllowed, "the token has expired, or is older than an hour")
	}
	if u.ExpiresWallMillis > js.wall+build.MaxTokenMillis+maxSkewMillis {
		return build.Refuse(build.CodeNotAllowed, "the token's expiry is too far in the future: check the coordinators' clocks")
	}
	return in.checkCapacity("tokens")
}

// tokenUsed returns the refusal for a token that is used a second time.
func tokenUsed() build.Outcome {
	return build.Refuse(build.CodeNotAllowed, "the token was used already, and it works only once")
}

func reservationID(u *build.TokenUse) ID {
	return wire.NewHasher("token-reservation").Fixed(u.Token).I64(u.ExpiresWallMillis).Sum()
}

// reserve binds a CI job's token to the job's key, before the job shows the token to any coordinator. A
// dishonest coordinator that later sees the token then cannot redeem it with another key. Only GitLab
// needs this step, because a GitHub token already names the key.
func (js *jobs) reserve(sender ID, u *build.TokenUse) build.Outcome {
	by, taken := js.reserved.usedBy(reservationID(u))
	switch {
	case !js.knowsGitLab():
		return build.Refuse(build.CodeNotAllowed, "the farm has no rule for GitLab jobs: the admin can add one with gavel ci add")
	case taken && by != sender:
		return tokenUsed()
	}
	out := js.checkTokenExpiry(&js.reserved, u)
	if out.Code == build.Done {
		js.reserved.add(reservationID(u), sender, u.ExpiresWallMillis)
	}
	return out
}

func (js *jobs) knowsGitLab() bool {
	for _, r := range js.rules { // any match is enough, so the order does not matter
		if r.System == build.GitLab {
			return true
		}
	}
	return false
}

// TokenReserved reports whether a token is reserved for a key.
func (s *State) TokenReserved(u *build.TokenUse) bool { return s.jobs.isReserved(u) }

func (js *jobs) isReserved(u *build.TokenUse) bool {
	by, ok := js.reserved.usedBy(reservationID(u))
	return ok && by == build.AccountID(u.Key)
}
