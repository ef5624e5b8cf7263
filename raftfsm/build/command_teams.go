package build

import "gavel/raftfsm/wire"

// These are the admin's commands for teams. They exist since RuleTeams.
const (
	TypeTeam        Type = 58 // signed, admin: sets the members of a team, or removes it
	TypeTeamUploads Type = 59 // signed, admin: whether uploaded results answer the whole team
)

// TypeTeamLogs is the admin's command that sets whether a team's members may read each other's build logs. It exists
// only under RuleTeamLogs.
const TypeTeamLogs Type = 60

// MaxTeamAccounts and MaxTeamRules are the maximum numbers of accounts and of CI rules in one team. With these limits,
// both lists fit into one command.
const MaxTeamAccounts, MaxTeamRules = 1024, 256

// TeamMembers are the accounts that share cached results as one team.
type TeamMembers struct {
	Operator bool     // the requesters of the operator that has the team's name
	Accounts []ID     // sorted
	Rules    []string // the jobs of these rules for CI; sorted
}

// Code encodes or decodes the value in its canonical form.
func (m *TeamMembers) Code(c *wire.Coder) {
	c.Bool(&m.Operator)
	wire.List(c, &m.Accounts, MaxTeamAccounts, (*wire.Coder).Bytes32)
	c.Strings(&m.Rules, MaxTeamRules, MaxNameBytes)
}

// SetTeam is the admin's command that replaces the members of a team. If Remove is set, it deletes the admin's whole
// definition of the team instead.
type SetTeam struct {
	Name    string
	Remove  bool
	Members TeamMembers
}

// Code encodes or decodes the value in its canonical form.
func (m *SetTeam) Code(c *wire.Coder) {
	c.String(&m.Name, MaxNameBytes)
	c.Bool(&m.Remove)
	m.Members.Code(c)
}

// SetTeamUploads is the admin's command that sets whether a result that a member uploads to the cache is shared with
// the whole team, or used only by that member.
type SetTeamUploads struct {
	Name   string
	Shared bool
}

// Code encodes or decodes the value in its canonical form.
func (m *SetTeamUploads) Code(c *wire.Coder) {
	c.String(&m.Name, MaxNameBytes)
	c.Bool(&m.Shared)
}

// SetTeamLogs is the admin's command that sets whether a team's members may read each other's build logs in private
// pools.
type SetTeamLogs SetTeamUploads

// Code encodes or decodes the value in its canonical form.
func (m *SetTeamLogs) Code(c *wire.Coder) { (*SetTeamUploads)(m).Code(c) }
