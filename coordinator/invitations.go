package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"gavel/internal/node/monitoring"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// invitationNotice is how long before and after its end a reusable invitation causes a warning. An invitation does not
// record when it was made, so the time cannot depend on its lifetime. The warning ends by itself, because a farm whose
// machines have all joined needs no new invitation.
const invitationNotice = 7 * 24 * time.Hour

// invitationEnd is the time after which no reusable invitation admits an operator's workers to a pool.
type invitationEnd struct {
	pool, operator string
	at             time.Time
}

// lastEnds returns the end of the longest-lasting invitation of each pool and operator, sorted by these names.
func lastEnds(invitations []build.JoinInvitation) (ends []invitationEnd) {
	for _, v := range invitations {
		ends = append(ends, invitationEnd{v.Pool, v.Operator, time.UnixMilli(v.ExpiresWallMillis)})
	}
	slices.SortFunc(ends, func(a, b invitationEnd) int {
		return cmp.Or(cmp.Compare(a.pool, b.pool), cmp.Compare(a.operator, b.operator), b.at.Compare(a.at))
	})
	return slices.CompactFunc(ends, func(a, b invitationEnd) bool { return a.pool == b.pool && a.operator == b.operator })
}

// invitationEnds returns the ends of the farm's reusable invitations that are not revoked. The state keeps an expired
// invitation only while it has workers, and stops listing it when it forgets a used or revoked one that expired later.
func invitationEnds(st *raftfsm.State) []invitationEnd {
	var invitations []build.JoinInvitation
	for _, r := range st.ReusableInvitations(0) {
		invitations = append(invitations, r.Invitation)
	}
	return lastEnds(invitations)
}

func (e invitationEnd) near(now time.Time) bool { return e.at.Sub(now).Abs() < invitationNotice }

func (e invitationEnd) warning(now time.Time) string {
	what := "expires at %s. After that no new worker can join with it"
	if !now.Before(e.at) {
		what = "expired at %s. No new worker can join with it"
	}
	return fmt.Sprintf("the reusable invitation of operator %[1]s for pool %[2]s %[3]s. If machines still use it, give them a new one: "+
		"gavel cluster invite --worker --operator %[1]s --pool %[2]s --reusable --at-once N", e.operator, e.pool, fmt.Sprintf(what, e.at.UTC().Format(time.RFC3339)))
}

// invitationWarnings returns a warning for each reusable invitation whose end is near. Only the leader warns, so that
// gavel cluster status prints each warning once.
func (n *node) invitationWarnings() (warnings []string) {
	if raft := n.catchUp.raft.Load(); raft == nil || !raft.Leads() {
		return nil
	}
	now := time.Now()
	n.fsm.Read(func(st *raftfsm.State) {
		for _, e := range invitationEnds(st) {
			if e.near(now) {
				warnings = append(warnings, e.warning(now))
			}
		}
	})
	return warnings
}

// watchInvitations adds the metrics of reusable invitations. The gauge for alerts has a value for every pool.
func (n *node) watchInvitations(r *monitoring.Registry) {
	r.Gauge("gavel_invitation_left_seconds", "Time until the last reusable invitation of an operator for a pool expires; below 0 after that.", []string{"pool", "operator"}, func(set monitoring.Set) {
		n.fsm.Read(func(st *raftfsm.State) {
			for _, e := range invitationEnds(st) {
				set(time.Until(e.at).Seconds(), e.pool, e.operator)
			}
		})
	})
	r.Gauge("gavel_invitations_ending", "Operators whose last reusable invitation expires within a week or has just expired, by pool.", []string{"pool"}, func(set monitoring.Set) {
		n.fsm.Read(func(st *raftfsm.State) {
			count := map[string]int{}
			for _, e := range invitationEnds(st) {
				if e.near(time.Now()) {
					count[e.pool]++
				}
			}
			for _, p := range st.Pools() {
				set(float64(count[p.Name]), p.Name)
			}
		})
	})
}
