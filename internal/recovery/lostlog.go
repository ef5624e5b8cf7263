package recovery

import (
	"context"
	"fmt"
	"time"

	"gavel/raftfsm"
)

// CompareLog compares the state that a recovery keeps with a newer export of the farm's log. It lists the lost changes
// that took access away or withdrew a result, with the commands that repeat them. It writes no file and runs no
// command, and it uses nothing of an export that fails its audit.

// Kept is the history that a recovery keeps.
type Kept struct {
	Entry uint64     // the last Raft entry before the recovery
	Hash  raftfsm.ID // of the state at that entry
	// State is the state after the recovery, which the commands will meet.
	State *raftfsm.State
}

// CompareOptions name the export, and say how the commands reach the farm.
type CompareOptions struct {
	Export     string       // a directory of gavel audit export
	Recoveries []raftfsm.ID // that the user accepts, besides those that the kept state has
	Now        time.Time    // decides which tokens and invitations have expired

	Farm, Key string   // the values of --farm and --key; an empty one is left out
	KeyDirs   []string // where to look for the files of keys that have replaced others
	NewKeyDir string   // where the commands put new key files
}

// LostLog says where an export ends, and which of its changes a recovery loses.
type LostLog struct {
	Entry uint64    `json:"entry"` // the last that the audit has replayed
	Until time.Time `json:"until"` // the time of that entry
	// Unreplayed counts the leaves after Entry. The coordinators have signed them, but the export lacks their entries.
	// So they show only changes of keys and withdrawn results.
	Unreplayed uint64   `json:"unreplayed_leaves"`
	Lost       []Change `json:"lost"` // in the order in which to repeat them

	// LostAccess is true if a lost change took rights away, as a revocation or a removal does.
	LostAccess bool `json:"-"`
	// AdminKey is the value of Options.Key after the commands of Lost.
	AdminKey string `json:"-"`
}

// Change is one lost change.
type Change struct {
	What     string   `json:"what"`
	Commands []string `json:"commands"`       // lines for a POSIX shell
	Note     string   `json:"note,omitempty"` // the steps that the commands leave to the admin
}

// CompareLog audits an export, and lists its changes that the kept history lacks. It returns an error if the export is
// damaged, is older than that history, or does not continue it.
func CompareLog(ctx context.Context, kept Kept, o CompareOptions) (*LostLog, error) {
	x, err := readExport(ctx, kept, o)
	if err != nil {
		return nil, fmt.Errorf("the export %s cannot be used: %w", o.Export, err)
	}
	c := &comparison{export: x, kept: kept.State, options: o, lost: []Change{}}
	c.listAccess()
	lostAccess := len(c.lost) > 0
	c.listWithdrawals() // after the workers, so that no removed worker sits on a panel
	c.listClusterKey()  // a challenge reads the log, which a revoked key would stop
	return &LostLog{Entry: x.entry, Until: x.until, Unreplayed: x.unreplayed, Lost: c.lost, LostAccess: lostAccess, AdminKey: c.options.Key}, nil
}

// comparison collects the lost changes. It compares the two final states wherever it can, so that it omits a change
// that was undone later.
type comparison struct {
	*export
	kept    *raftfsm.State
	options CompareOptions
	lost    []Change
}

// listAccess lists the changes of who may do what, in an order in which the farm accepts their commands.
func (c *comparison) listAccess() {
	c.listTeams() // a team can name only accounts and CI rules that are still there
	c.listCIRules()
	c.listTokens()
	c.listInvitations()
	c.listPools()
	c.listTreasurer()
	c.listKeys() // before the workers, because a removal takes a worker's name away
	c.listWorkers()
	c.listMembers()
	c.listCustomers()
	c.listCoordinators()
	c.listAdminKey()
}

func (c *comparison) add(what string, commands ...string) { c.addWithNote(what, "", commands...) }

func (c *comparison) addWithNote(what, note string, commands ...string) {
	c.lost = append(c.lost, Change{What: what, Note: note, Commands: append([]string{}, commands...)})
}
