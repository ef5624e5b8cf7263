package recovery

import (
	"fmt"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// NeededKey says which key must sign the recovery, and why.
func (s *Survivor) NeededKey() string {
	var next build.Roster
	s.fsm.Read(func(st *raftfsm.State) { next, _ = st.NextRecovery() })
	why := fmt.Sprintf("The log of %s ends at %s", s.self.Name, timeOf(next.Recovery.KeptMillis).Format(time.RFC3339))
	if !s.backedUp.IsZero() {
		why = "The backup was taken at " + s.backedUp.Format(time.RFC3339)
	}
	return fmt.Sprintf("a recovery needs the admin's key %s. %s, and accepts only the key that the admin had then", keys.Fingerprint(build.AccountID(next.Recovery.AdminKey)), why)
}

// wrongKey returns the error for a key that cannot sign the recovery.
func (s *Survivor) wrongKey(given build.ID) error {
	advice := "If the admin's key was replaced since, give the old key with --key"
	s.fsm.Read(func(st *raftfsm.State) {
		switch owner, _, known := st.KeyOwner(given); {
		case known && owner == build.AccountID(s.genesis.AdminKey):
			advice = "That key had been replaced by then: give the later key with --key"
		case known:
			advice = fmt.Sprintf("That key belongs to %s: give the admin's key with --key", st.Name(owner))
		}
	})
	return fmt.Errorf("%s. You gave %s. %s. gavel keys show FILE prints a key's fingerprint", s.NeededKey(), keys.Fingerprint(given), advice)
}
