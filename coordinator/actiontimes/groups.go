package actiontimes

import (
	"fmt"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// groupsOf returns the groups whose run times an account may read. The account writes only to the last group.
//
// A team shares its times. Without a team, the jobs of a CI rule share their payer's times, because each job has a new
// account. A run time sets the price of a build that nobody repeats, so writes are restricted. A customer cannot write
// the members' times. An isolated job, which runs outside code, writes only the times of its rule's isolated jobs.
func groupsOf(st *raftfsm.State, account build.ID) []string {
	mate := st.Teammate(account, "")
	if job, isJob := st.Job(account); isJob {
		account = job.Payer
	}
	shared := fmt.Sprintf("account %x", account)
	switch {
	case mate.Team != "" && mate.Customer:
		shared = "customers of team " + mate.Team
	case mate.Team != "":
		shared = "team " + mate.Team
	}
	if mate.Isolated {
		return []string{shared, fmt.Sprintf("isolated jobs of rule %s in %s", mate.Rule, shared)}
	}
	return []string{shared}
}
