package recovery

import (
	"fmt"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// listTeams lists the changes of teams. An account that joins a team leaves the team of its operator, so new members
// count too. The farm refuses an account that another team lists, so all teams lose members before any team gains one.
func (c *comparison) listTeams() {
	before := teamsByName(c.kept)
	after := teamsByName(c.newer)
	for _, t := range c.kept.Teams() {
		if after[t.Name] == nil {
			c.add(fmt.Sprintf("team %s was removed", t.Name), c.asAdmin("team", "remove", t.Name))
		} else if staying := common(t.Members, after[t.Name].Members); count(staying) < count(t.Members) {
			c.add(fmt.Sprintf("team %s lost members", t.Name), c.teamSet(t.Name, c.nameable(t.Name, staying)))
		}
	}
	for _, t := range c.newer.Teams() {
		old, exists := before[t.Name]
		if !exists {
			old = &raftfsm.Team{Logs: c.kept.Rules().Has(build.RuleTeamLogs)} // as gavel team set makes it
		}
		members := c.nameable(t.Name, t.Members)
		gains := count(common(members, old.Members)) < count(members)
		if gains {
			c.add(fmt.Sprintf("members moved to team %s", t.Name), c.teamSet(t.Name, members))
		}
		if exists || gains {
			c.listSharing(old, t)
		}
	}
}

func (c *comparison) listSharing(before, after *raftfsm.Team) {
	if before.Uploads && !after.Uploads {
		c.add(fmt.Sprintf("team %s stopped sharing uploads", after.Name), c.asAdmin("team", "uploads", after.Name, "own"))
	}
	if before.Logs && !after.Logs {
		c.add(fmt.Sprintf("team %s stopped sharing logs", after.Name), c.asAdmin("team", "logs", after.Name, "own"))
	}
}

func teamsByName(s *raftfsm.State) map[string]*raftfsm.Team {
	teams := map[string]*raftfsm.Team{}
	for _, t := range s.Teams() {
		teams[t.Name] = t
	}
	return teams
}

// nameable returns the members that the recovered farm accepts in a team.
func (c *comparison) nameable(team string, m build.TeamMembers) build.TeamMembers {
	return build.TeamMembers{
		Operator: m.Operator && operatorNamed(c.kept, team) != nil,
		Accounts: filter(m.Accounts, c.mayName),
		Rules:    filter(m.Rules, func(name string) bool { return ruleNamed(c.kept, name) != nil }),
	}
}

// teamSet returns the command that replaces a team's members.
func (c *comparison) teamSet(team string, m build.TeamMembers) string {
	var names []string
	for _, id := range m.Accounts {
		names = append(names, c.kept.Name(id))
	}
	slices.Sort(names)
	args := append([]string{"team", "set", team}, names...)
	for _, rule := range m.Rules {
		args = append(args, "--ci", rule)
	}
	if m.Operator {
		args = append(args, "--operator")
	}
	return c.asAdmin(args...)
}

// common returns the members that a and b both have.
func common(a, b build.TeamMembers) build.TeamMembers {
	return build.TeamMembers{
		Operator: a.Operator && b.Operator,
		Accounts: filter(a.Accounts, func(id raftfsm.ID) bool { return slices.Contains(b.Accounts, id) }),
		Rules:    filter(a.Rules, func(name string) bool { return slices.Contains(b.Rules, name) }),
	}
}

// count returns the number of a team's members. Its operator counts as one.
func count(m build.TeamMembers) int {
	n := len(m.Accounts) + len(m.Rules)
	if m.Operator {
		n++
	}
	return n
}

func filter[T any](all []T, wanted func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !wanted(x) })
}
