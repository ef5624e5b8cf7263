package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api/invitation"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// listTokens lists the revoked tokens that would still work. The commands take ids, because the tokens of two accounts
// may have one name.
func (c *comparison) listTokens() {
	for _, t := range c.kept.StandingOrders(build.AccountID(c.kept.Genesis().AdminKey)) {
		later, listed := c.newer.StandingOrder(t.ID)
		if t.Ended(c.options.Now.UnixMilli()) || c.isJob(t.Owner) || listed && !later.Revoked {
			continue
		}
		c.add(fmt.Sprintf("token %s of %s was revoked", cmp.Or(t.Name, shortid.Of(t.ID)), c.kept.Name(t.Owner)),
			c.asAdmin("keys", "token", "revoke", fmt.Sprintf("%x", t.ID)))
	}
}

// listInvitations lists the used and revoked invitations that have not expired. An invitation needs only the admin's
// signature, so it works again even if it was made after the last kept entry.
func (c *comparison) listInvitations() {
	listed := map[raftfsm.ID]bool{}
	for _, v := range c.invitations {
		id := v.ID()
		if listed[id] || v.ExpiresWallMillis <= c.options.Now.UnixMilli() {
			continue
		}
		listed[id] = true
		fate := "used up"
		if c.revokedInvites[id] {
			fate = "revoked"
		}
		c.add(fmt.Sprintf("invitation %s for a %v was %s", shortid.Of(id), v.Role, fate), c.asAdmin("cluster", "invite", "--revoke", invitation.Record(v)))
	}
}

func (c *comparison) listCIRules() {
	for _, r := range c.kept.CIRules() {
		remove := c.asAdmin("ci", "remove", r.Name)
		replaced := fmt.Sprintf("CI rule %s was replaced", r.Name)
		switch next := ruleNamed(c.newer, r.Name); {
		case next == nil:
			c.add(fmt.Sprintf("CI rule %s was removed", r.Name), remove)
		case next.ID() == r.ID():
		case !c.mayName(next.Payer), next.Demands != build.CIDemands{} && !c.kept.Rules().Has(build.RuleJobsProven):
			c.addWithNote(replaced, "the new rule needs a payer or a version of the rules that the farm has lost: add it later with gavel ci add", remove)
		default:
			c.add(replaced, remove, c.asAdmin(ciAddArgs(next, c.kept.Name(next.Payer))...))
		}
	}
}

// mayName reports whether the recovered farm accepts an account in a team, or as the payer of a CI rule.
func (c *comparison) mayName(id raftfsm.ID) bool {
	_, opened := c.kept.Account(id)
	return opened && !c.kept.ShutsOut(id)
}

// ruleNamed returns a CI rule, or nil.
func ruleNamed(s *raftfsm.State, name string) *build.CIRule {
	rules := s.CIRules()
	if at := slices.IndexFunc(rules, func(r *build.CIRule) bool { return r.Name == name }); at >= 0 {
		return rules[at]
	}
	return nil
}

// ciAddArgs returns the arguments of the command that makes a rule.
func ciAddArgs(r *build.CIRule, payer string) []string {
	system := "--github"
	if r.System == build.GitLab {
		system = "--gitlab"
	}
	life := time.Duration(r.LifeMillis) * time.Millisecond
	args := []string{"ci", "add", r.Name, system, r.Repository, "--issuer", r.Issuer, "--payer", payer, "--budget", r.Budget.String(), "--lifetime", life.String()}
	for _, ref := range r.Refs {
		if strings.HasPrefix(ref, "refs/tags/") {
			args = append(args, "--tag", ref)
		} else {
			args = append(args, "--branch", ref)
		}
	}
	args = withFlag(args, "--repository-id", r.RepositoryID)
	args = withFlag(args, "--environment", r.Demands.Environment)
	args = withFlag(args, "--workflow", r.Demands.Workflow)
	if r.PullRequests {
		args = append(args, "--pull-requests")
	}
	if r.Demands.Protected {
		args = append(args, "--protected")
	}
	if r.Demands.UnprotectedTags {
		args = append(args, "--unprotected-tags")
	}
	return args
}
