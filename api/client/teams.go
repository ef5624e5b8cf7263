package client

import (
	"context"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Team is a group of accounts that share cached results.
type Team struct {
	Name     string   `json:"name"`
	Accounts []string `json:"accounts"`
	CIRules  []string `json:"ci_rules"` // CI jobs that match these rules are members too
	// Operator says that the team is named after an operator and includes all of that operator's requesters.
	Operator bool `json:"operator"`
	// SharedUploads says that the whole team is served the results that any member uploads to the cache. SetTeam ignores
	// this field.
	SharedUploads bool `json:"shared_uploads"`
	// SharedLogs says that members may read each other's build logs in private pools. SetTeam ignores this field.
	SharedLogs bool `json:"shared_logs"`
}

// Teams returns this account's team and its members. For the admin, it returns all teams.
func (f *Farm) Teams(ctx context.Context) ([]Team, error) {
	answer, err := gavelv1.NewAnswersClient(f.CASConn()).Teams(ctx, &gavelv1.TeamsRequest{})
	if err != nil {
		return nil, refusal.Plain(err)
	}
	all := []Team{}
	for _, t := range answer.Teams {
		all = append(all, Team{t.Name, append([]string{}, t.Accounts...), append([]string{}, t.Rules...), t.Operator, t.Uploads, t.Logs})
	}
	return all, nil
}

// SetTeam replaces the members of a team. It needs the admin's key.
func (f *Farm) SetTeam(ctx context.Context, t Team) error {
	if len(t.Accounts) > build.MaxTeamAccounts || len(t.CIRules) > build.MaxTeamRules {
		return refusal.Malformed("the team has %d accounts and %d CI rules, but the limits are %d and %d", len(t.Accounts), len(t.CIRules), build.MaxTeamAccounts, build.MaxTeamRules)
	}
	ledger, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return fmt.Errorf("asking for the accounts: %w", refusal.Plain(err))
	}
	m := build.TeamMembers{Operator: t.Operator, Rules: slices.Compact(slices.Sorted(slices.Values(t.CIRules)))}
	for _, name := range t.Accounts {
		a, err := accountNamed(ledger.Accounts, name)
		if err != nil {
			return err
		}
		var id build.ID
		copy(id[:], a.Id)
		m.Accounts = append(m.Accounts, id)
	}
	slices.SortFunc(m.Accounts, wire.Compare32)
	m.Accounts = slices.Compact(m.Accounts)
	return f.changeTeam(ctx, build.RuleTeams, "teams", build.TypeTeam, &build.SetTeam{Name: t.Name, Members: m})
}

// RemoveTeam removes the admin's settings for a team. It needs the admin's key.
func (f *Farm) RemoveTeam(ctx context.Context, name string) error {
	return f.changeTeam(ctx, build.RuleTeams, "teams", build.TypeTeam, &build.SetTeam{Name: name, Remove: true})
}

// ShareUploads sets whether results that a member uploads to the cache are served to the whole team. It needs the admin's key.
func (f *Farm) ShareUploads(ctx context.Context, team string, shared bool) error {
	return f.changeTeam(ctx, build.RuleTeams, "teams", build.TypeTeamUploads, &build.SetTeamUploads{Name: team, Shared: shared})
}

// ShareLogs sets whether the members of a team may read each other's build logs in private pools. It needs the admin's key.
func (f *Farm) ShareLogs(ctx context.Context, team string, shared bool) error {
	return f.changeTeam(ctx, build.RuleTeamLogs, "shared logs", build.TypeTeamLogs, &build.SetTeamLogs{Name: team, Shared: shared})
}

// changeTeam sends the command m, which changes a team. If the farm's rules version is too old for the rule `needs`,
// changeTeam returns an error instead. `what` is the feature's name in that error.
func (f *Farm) changeTeam(ctx context.Context, needs build.Rule, what string, kind build.Type, m wire.Record) error {
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if !build.Rules(info.Rules).Has(needs) {
		return refusal.Because(fmt.Errorf("%s need version %d of the farm's rules. The admin turns it on with: gavel cluster rules newest", what, needs.Since()))
	}
	_, err = f.Do(ctx, kind, m)
	return err
}
