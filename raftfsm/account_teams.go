package raftfsm

import (
	"maps"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// maxTeams is the maximum number of teams that the admin can define.
const maxTeams = 4096

// Team is a group of accounts that share cached results. Teams do not affect verdicts or payments.
type Team struct {
	Name    string
	Members build.TeamMembers
	Uploads bool // results that a member uploads are shared with the whole team
	Logs    bool // the members read each other's logs in private pools; since build.RuleTeamLogs
}

// These constants are the bits of the flags byte in a Team's encoding.
const (
	teamUploads = 1 << iota
	teamLogs
)

// Code encodes or decodes the value in its canonical form.
func (t *Team) Code(c *wire.Coder) {
	c.String(&t.Name, build.MaxNameBytes)
	t.Members.Code(c)
	var flags uint8
	if t.Uploads {
		flags |= teamUploads
	}
	if t.Logs {
		flags |= teamLogs
	}
	c.U8(&flags)
	if flags > teamUploads|teamLogs {
		c.Refuse("a team has the unknown flags %#x", flags)
	} else if c.Decoding() {
		t.Uploads, t.Logs = flags&teamUploads != 0, flags&teamLogs != 0
	}
}

func teamID(name string) ID { return wire.NewHasher("team").Text(name).Sum() }

// teams holds the teams that the admin has defined. A Team is replaced as a whole, and never modified.
type teams struct {
	*basis
	participants *participants
	jobs         *jobs

	byID map[ID]*Team

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	ofAccount map[ID]*Team
	ofRule    map[string]*Team
}

func (ps *participants) isOperator(name string) bool { return ps.operators[name] != nil }

// operatorNames returns the names of all operators, in no particular order.
func (ps *participants) operatorNames() []string { return slices.Collect(maps.Keys(ps.operators)) }

func (js *jobs) rule(id ID) *build.CIRule { return js.rules[id] }

// operatorsAreTeams reports whether each operator's accounts form a team automatically, unless the admin defines
// that team differently. This is so only if the genesis has no priced pool and its rules already include
// build.RuleTeams. In any other farm, accounts may rely on having separate caches, so sharing must be set
// up explicitly.
func (ts *teams) operatorsAreTeams() bool {
	priced := func(p build.Pool) bool { return p.Lane != build.LaneHouse }
	return ts.genesis.Rules.Has(build.RuleTeams) && !slices.ContainsFunc(ts.genesis.Pools, priced)
}

// named returns the team with the given name, or nil.
func (ts *teams) named(name string) *Team {
	if t := ts.byID[teamID(name)]; t != nil {
		return t
	}
	if ts.operatorsAreTeams() && ts.participants.isOperator(name) {
		return &Team{Name: name, Members: build.TeamMembers{Operator: true}, Logs: ts.genesis.Rules.Has(build.RuleTeamLogs)}
	}
	return nil
}

// teamOf returns the team of an account that is not a CI job, or nil. A team that lists the account takes
// precedence over the team of the account's operator.
func (ts *teams) teamOf(account ID) *Team {
	if t := ts.ofAccount[account]; t != nil {
		return t
	}
	if a, ok := ts.participants.account(account); !ok || a.Role != escrow.Requester {
		return nil
	}
	if t := ts.named(ts.participants.operatorOf(account)); t != nil && t.Members.Operator {
		return t
	}
	return nil
}

// ofJobs returns the team of the CI jobs that rule r admits, or nil. A team that lists the rule takes
// precedence over the team of the account that pays for the jobs.
func (ts *teams) ofJobs(r *build.CIRule) *Team {
	if t := ts.ofRule[r.Name]; t != nil {
		return t
	}
	return ts.teamOf(r.Payer)
}

// Teammate describes an account's team, which determines who shares its cached results.
type Teammate struct {
	Name     string // the account's name
	Rule     string // the CI rule that admitted the account, if it is a job
	Isolated bool   // the account reads the team's results but adds none
	Team     string // empty if the account has no team
	Uploads  bool   // see Team.Uploads
	Logs     bool   // see Team.Logs
	Outsider bool   // the account may use only the priced pools of a farm that also has private ones; it gets cached results only from itself and its team
	Customer bool   // the account is no member of a farm that has a private pool, so the members' work is closed to it
}

// Reads reports whether m may read the work that other shares with its team, such as commands and lists of builds. Both
// must be in the same team. A customer may not read the work of a member of the farm, because a user whom the admin has
// removed may remain in the team as a customer.
func (m Teammate) Reads(other Teammate) bool {
	return m.Team != "" && m.Team == other.Team && (!m.Customer || other.Customer)
}

// SharesUploads reports whether m and other may get each other's uploaded results from the cache, provided that their
// team shares uploads. The caller must check that setting, Teammate.Uploads.
//
// Uploads are not verified, so they are never shared if only one of the two accounts has Customer set.
func (m Teammate) SharesUploads(other Teammate) bool { return m.Reads(other) && other.Reads(m) }

// Teammate returns an account's current team. An account that is neither a member nor a customer of the farm has no
// team, even if a team lists it. For a CI job's account, pass the Teammate.Rule from an earlier call as `rule`, so that
// the team can still be found after the job's record is deleted. Otherwise pass "".
func (s *State) Teammate(account ID, rule string) Teammate {
	m := Teammate{Name: s.Name(account), Rule: rule, Outsider: !s.mayUsePrivatePools(account) && s.addedPricedPool()}
	job, _ := s.jobs.job(account)
	m.Isolated = job.Isolated
	t, r := s.teams.teamAndRule(account, rule)
	if r != nil {
		m.Rule, account = r.Name, r.Payer
	}
	admission := s.Admission(account)
	m.Customer = admission != AdmissionMember && s.markets.hasPool(isPrivate)
	if t != nil && admission != AdmissionStranger {
		m.Team, m.Uploads, m.Logs = t.Name, t.Uploads, t.Logs && !m.Customer
	}
	return m
}

// ListedTeam returns the name of the team that includes an account, or "". Unlike Teammate, it also returns the team of
// an account that has no access to the farm. Do not use the result to grant access.
func (s *State) ListedTeam(account ID) string {
	if t, _ := s.teams.teamAndRule(account, ""); t != nil {
		return t.Name
	}
	return ""
}

// teamAndRule returns the team that includes an account, and the CI rule that admitted the account. Each may be nil.
func (ts *teams) teamAndRule(account ID, rule string) (*Team, *build.CIRule) {
	var r *build.CIRule
	if j, ok := ts.jobs.job(account); ok {
		r = ts.jobs.rule(j.Rule)
	} else if rule == "" {
		return ts.teamOf(account), nil
	} else if id, ok := ts.jobs.ruleNamed(rule); ok {
		r = ts.jobs.rule(id)
	}
	if r == nil {
		return nil, nil
	}
	return ts.ofJobs(r), r
}

// Teams returns all teams, sorted by name. Readers may keep them.
func (s *State) Teams() []*Team { return s.teams.all() }

func (ts *teams) all() (all []*Team) {
	names := ts.participants.operatorNames()
	for _, t := range ts.byID {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if t := ts.named(name); t != nil {
			all = append(all, t)
		}
	}
	return all
}

// set replaces the members of a team, and keeps its settings. A new team shares its logs, if the rules allow that.
func (ts *teams) set(m *build.SetTeam, rules build.Rules) build.Outcome {
	id := teamID(m.Name)
	if m.Remove {
		if ts.byID[id] == nil {
			return build.Refuse(build.CodeRefused, "the admin has set no team %q (gavel team list shows the teams)", m.Name)
		}
		delete(ts.byID, id)
		return ts.changed(id)
	}
	if out := ts.mayHave(m.Name, &m.Members); out.Code != build.Done {
		return out
	}
	t := Team{Name: m.Name, Logs: rules.Has(build.RuleTeamLogs)}
	if old := ts.named(m.Name); old != nil {
		t = *old
	}
	t.Members = m.Members
	return ts.put(t)
}

func (ts *teams) mayHave(name string, m *build.TeamMembers) build.Outcome {
	if !ValidName(name) {
		return build.Refuse(build.CodeMalformed, "a team needs a name of letters, digits, '.', '_' and '-'")
	}
	if m.Operator && !ts.participants.isOperator(name) {
		return build.Refuse(build.CodeRefused, "there is no operator %q: create one with gavel account admit", name)
	}
	for i, id := range m.Accounts {
		a, known := ts.participants.account(id)
		_, job := ts.jobs.job(id)
		switch other := ts.ofAccount[id]; {
		case i > 0 && wire.Compare32(m.Accounts[i-1], id) >= 0:
			return build.Refuse(build.CodeMalformed, "a team's accounts must be sorted, without duplicates")
		case !known:
			return build.Refuse(build.CodeUnknownAccount, "there is no account %x", id[:8])
		case a.Role != escrow.Requester && a.Role != escrow.Admin || job:
			return build.Refuse(build.CodeRefused, "%s cannot be listed in a team: list only requesters, and add CI jobs by their rule", a.Name)
		case other != nil && other.Name != name:
			return build.Refuse(build.CodeExists, "%s is in team %q: remove it from that team first (gavel team set)", a.Name, other.Name)
		}
	}
	for i, rule := range m.Rules {
		_, known := ts.jobs.ruleNamed(rule)
		switch other := ts.ofRule[rule]; {
		case i > 0 && m.Rules[i-1] >= rule:
			return build.Refuse(build.CodeMalformed, "a team's rules must be sorted, without duplicates")
		case !known:
			return build.Refuse(build.CodeRefused, "there is no rule %q (gavel ci list shows the CI rules)", rule)
		case other != nil && other.Name != name:
			return build.Refuse(build.CodeExists, "rule %q is in team %q: remove it from that team first (gavel team set)", rule, other.Name)
		}
	}
	return build.Outcome{}
}

func (ts *teams) setUploads(m *build.SetTeamUploads) build.Outcome {
	return ts.change(m.Name, func(t *Team) { t.Uploads = m.Shared })
}

func (ts *teams) setLogs(m *build.SetTeamLogs) build.Outcome {
	return ts.change(m.Name, func(t *Team) { t.Logs = m.Shared })
}

// change replaces an existing team with an edited copy.
func (ts *teams) change(name string, edit func(*Team)) build.Outcome {
	old := ts.named(name)
	if old == nil {
		return build.Refuse(build.CodeRefused, "there is no team %q (gavel team list shows the teams)", name)
	}
	t := *old
	edit(&t)
	return ts.put(t)
}

func (ts *teams) put(t Team) build.Outcome {
	id := teamID(t.Name)
	if ts.byID[id] == nil && len(ts.byID) >= maxTeams {
		return build.Refuse(build.CodeBusy, "the limit of %d teams is reached", maxTeams)
	}
	ts.byID[id] = &t
	return ts.changed(id)
}

func (ts *teams) changed(id ID) build.Outcome {
	ts.touch(kindTeam, id)
	ts.index()
	return build.Outcome{Subject: id}
}

func (ts *teams) index() {
	ts.ofAccount, ts.ofRule = map[ID]*Team{}, map[string]*Team{}
	for _, t := range sortedValues(ts.byID) {
		for _, account := range t.Members.Accounts {
			ts.ofAccount[account] = t
		}
		for _, rule := range t.Members.Rules {
			ts.ofRule[rule] = t
		}
	}
}

func (ts *teams) record(k recordKey) wire.Record { return recordIn(ts.byID, k.id) }

func (ts *teams) codeAll(c *wire.Coder) {
	codeByID(c, &ts.byID, maxTeams, func(t *Team) ID { return teamID(t.Name) })
}

func (ts *teams) rebuild() {
	ts.index()
	for id := range ts.byID { // touch only adds to a set, so the order does not matter
		ts.touch(kindTeam, id)
	}
}
