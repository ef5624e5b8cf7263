package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/openid"
	"gavel/api/refusal"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// DefaultJobBudget is the default for CIRule.Budget on a farm with prices. It covers a few builds at once at the default price.
const DefaultJobBudget = 100 * escrow.One

// ciRules is the name by which error messages refer to CI rules.
const ciRules = "rules for CI jobs"

// CIRule says which CI jobs may use the farm. It mirrors build.CIRule, but gives the payer by name. Farm.AddCIRule
// fills in an unset Issuer or Budget.
type CIRule struct {
	Name         string   `json:"name"`
	System       string   `json:"system"`
	Issuer       string   `json:"issuer"`
	Repository   string   `json:"repository"`
	RepositoryID string   `json:"repository_id"`
	Refs         []string `json:"refs"`
	PullRequests bool     `json:"pull_requests"`
	Payer        string   `json:"payer"`
	Budget       *int64   `json:"budget"` // in micro-credits
	LifeMillis   int64    `json:"lifetime_millis"`
	// The remaining fields are further conditions that a CI job must meet; see build.CIDemands.
	Environment     string `json:"environment,omitempty"`
	Workflow        string `json:"workflow,omitempty"`
	Protected       bool   `json:"protected,omitempty"`
	UnprotectedTags bool   `json:"unprotected_tags,omitempty"`
}

// AddCIRule adds a rule that lets CI jobs use the farm. It needs the admin's key.
func (f *Farm) AddCIRule(ctx context.Context, o *CIRule) error {
	o.Issuer = cmp.Or(strings.TrimSuffix(o.Issuer, "/"), openid.PublicIssuer(o.System))
	if o.System == build.GitHub && o.Workflow != "" && !strings.Contains(o.Workflow, "/") {
		o.Workflow = ".github/workflows/" + o.Workflow
	}
	r := build.CIRule{
		Name: o.Name, System: o.System, Issuer: o.Issuer, Repository: o.Repository, RepositoryID: o.RepositoryID,
		Refs: o.Refs, PullRequests: o.PullRequests, LifeMillis: o.LifeMillis,
		Demands: build.CIDemands{Environment: o.Environment, Workflow: o.Workflow, Protected: o.Protected, UnprotectedTags: o.UnprotectedTags},
	}
	if err := openid.CheckRule(&r); err != nil {
		return refusal.Malformed("%v", err)
	}
	info, accounts, err := f.requireAdmin(ctx, ciRules)
	if err != nil {
		return err
	}
	if r.Demands != (build.CIDemands{}) && !build.Rules(info.Rules).Has(build.RuleJobsProven) {
		return refusal.Because(fmt.Errorf("--environment, --workflow, --protected and --unprotected-tags need version %d of the farm's rules, but the farm uses version %d. The admin upgrades the rules with `gavel cluster rules newest`", build.RuleJobsProven.Since(), info.Rules))
	}
	payer, err := accountNamed(accounts, o.Payer)
	if err != nil {
		return err
	}
	copy(r.Payer[:], payer.Id)
	if len(info.Pools) > 0 && info.Pools[0].Lane != build.LaneHouse.String() {
		r.Budget = DefaultJobBudget
	}
	o.Budget = cmp.Or(o.Budget, new(int64(r.Budget)))
	r.Budget = escrow.Credits(*o.Budget)
	if err := buildterms.CheckAmount("budget", r.Budget, 0, MaxAmount); err != nil {
		return err
	}
	_, err = f.Do(ctx, build.TypeCIRule, &build.ChangeCIRule{Rule: r})
	return err
}

// RemoveCIRule removes a rule, and ends the CI jobs that the rule admitted. It needs the admin's key.
func (f *Farm) RemoveCIRule(ctx context.Context, name string) error {
	if _, err := f.requireNewcomersRule(ctx, ciRules); err != nil {
		return err
	}
	_, err := f.Do(ctx, build.TypeCIRule, &build.ChangeCIRule{Remove: true, Rule: build.CIRule{Name: name}})
	return err
}

// CIRules lists the rules that let CI jobs use the farm, sorted by name. It needs the admin's key.
func (f *Farm) CIRules(ctx context.Context) ([]CIRule, error) {
	_, accounts, err := f.requireAdmin(ctx, ciRules)
	if err != nil {
		return nil, err
	}
	answer, err := f.Jobs().Rules(ctx, &gavelv1.JobRulesRequest{})
	if err != nil {
		return nil, fmt.Errorf("fetching the CI rules: %w", refusal.Plain(err))
	}
	out := []CIRule{}
	for _, raw := range answer.Rules {
		var r build.CIRule
		if err := wire.Decode(raw, &r); err != nil {
			return nil, fmt.Errorf("reading a CI rule: %w", err)
		}
		shown := CIRule{
			Name: r.Name, System: r.System, Issuer: r.Issuer, Repository: r.Repository, RepositoryID: r.RepositoryID,
			Refs: append([]string{}, r.Refs...), PullRequests: r.PullRequests, Budget: new(int64(r.Budget)), LifeMillis: r.LifeMillis,
			Environment: r.Demands.Environment, Workflow: r.Demands.Workflow, Protected: r.Demands.Protected, UnprotectedTags: r.Demands.UnprotectedTags,
		}
		if i := slices.IndexFunc(accounts, func(a *gavelv1.Account) bool { return slices.Equal(a.Id, r.Payer[:]) }); i >= 0 {
			shown.Payer = accounts[i].Name
		}
		out = append(out, shown)
	}
	return out, nil
}
