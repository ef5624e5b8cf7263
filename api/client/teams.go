package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Team is a group of accounts that share cached results.
type Team struct {
	Name     string   `json:"name"`
	Accounts []string `json:"accounts"`
	CIRules  []string `json:"ci_rules"` // whose jobs are members
	// Operator says that the requesters of the operator with the team's name are members.
	Operator bool `json:"operator"`
	// SharedUploads says that a result which a member uploads answers the whole team. SetTeam does not change it.
	SharedUploads bool `json:"shared_uploads"`
}

// withoutTeams returns the error of a call that a farm of an earlier release does not know.
func withoutTeams(err error) error {
	if status.Code(err) == codes.Unimplemented {
		return refusal.Because(errors.New("the farm runs an earlier release, which has neither teams nor uploads: upgrade its coordinators"))
	}
	return refusal.Plain(err)
}

// Teams lists this account's team, and for the admin all teams, with all their members.
func (f *Farm) Teams(ctx context.Context) ([]Team, error) {
	answer, err := gavelv1.NewAnswersClient(f.CASConn()).Teams(ctx, &gavelv1.TeamsRequest{})
	if err != nil {
		return nil, withoutTeams(err)
	}
	all := []Team{}
	for _, t := range answer.Teams {
		all = append(all, Team{t.Name, append([]string{}, t.Accounts...), append([]string{}, t.Rules...), t.Operator, t.Uploads})
	}
	return all, nil
}

// SetTeam replaces the members of a team, as the admin.
func (f *Farm) SetTeam(ctx context.Context, t Team) error {
	if len(t.Accounts) > build.MaxTeamAccounts || len(t.CIRules) > build.MaxTeamRules {
		return refusal.Malformed("a team lists at most %d accounts and %d rules for CI", build.MaxTeamAccounts, build.MaxTeamRules)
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
	return f.changeTeam(ctx, build.TypeTeam, &build.SetTeam{Name: t.Name, Members: m})
}

// RemoveTeam removes all that the admin has said about a team, as the admin.
func (f *Farm) RemoveTeam(ctx context.Context, name string) error {
	return f.changeTeam(ctx, build.TypeTeam, &build.SetTeam{Name: name, Remove: true})
}

// ShareUploads says whether a result that a member uploads answers the whole team, as the admin.
func (f *Farm) ShareUploads(ctx context.Context, team string, shared bool) error {
	return f.changeTeam(ctx, build.TypeTeamUploads, &build.SetTeamUploads{Name: team, Shared: shared})
}

func (f *Farm) changeTeam(ctx context.Context, kind build.Type, m wire.Record) error {
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if !build.Rules(info.Rules).Has(build.RuleTeams) {
		return refusal.Because(fmt.Errorf("teams need rules %d: switch the farm with gavel cluster rules newest", build.RuleTeams.Since()))
	}
	_, err = f.Do(ctx, kind, m)
	return err
}
