package api

import (
	"errors"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ErrForked says that a server's rosters contradict those that the client knows. Either removed
// coordinators pose as the farm, or the farm was restored from an older copy of its directories.
var ErrForked = errors.New("the server's history of the farm's coordinators contradicts the history that this client knows")

// Rosters returns the farm's membership changes that the client knows of. Their signatures have been verified only if
// Options.CoordinatorKeys or Options.ReadGenesis was set. The caller must not modify the result.
func (c *Client) Rosters() build.Rosters {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rosters
}

// Addresses returns Endpoints, followed by the addresses in the newest roster.
func (o *Options) Addresses() []string {
	all := slices.Clone(o.Endpoints)
	for _, a := range addressesOf(o.Rosters) {
		if a != "" && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// addressesOf returns the API addresses of the newest roster's members.
func addressesOf(chain build.Rosters) (out []string) {
	if len(chain) == 0 {
		return nil
	}
	for _, a := range chain[len(chain)-1].Addresses {
		out = append(out, a.API)
	}
	return out
}

// trustGenesisKeys stores the coordinator keys from the genesis as the root of trust. Only the first call has an effect. From
// then on the client accepts a roster (list of coordinators) only if a chain of signatures leads from those keys to the
// roster. The rosters in Options.Rosters must pass the same check.
func (c *Client) trustGenesisKeys(keys [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.founders != nil {
		return
	}
	for _, key := range keys {
		c.founders = append(c.founders, build.Coordinator{ID: build.AccountID(key), Key: key})
	}
	slices.SortFunc(c.founders, func(a, b build.Coordinator) int { return wire.Compare32(a.ID, b.ID) })
	if c.remembered.CheckAccepting(0, c.cluster, c.founders, c.remembered.RecoveryID(c.cluster)) == nil {
		c.rosters = c.remembered
	}
}

// members returns the keys of the current coordinators by id. It returns nil if the client has neither genesis
// keys nor rosters; the caller must then use the keys from Info.
func (c *Client) members() (keys map[[32]byte][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.rosters.Newest(c.founders) {
		if keys == nil {
			keys = make(map[[32]byte][]byte)
		}
		keys[m.ID] = m.Key
	}
	return keys
}

// removed reports whether a coordinator is a former member.
func (c *Client) removed(id []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(id) != len(build.ID{}) || len(c.rosters) == 0 {
		return false
	}
	was := c.founders == nil || c.rosters.Names(build.ID(id), c.founders)
	return was && build.MemberIndex(c.rosters.Newest(nil), build.ID(id)) < 0
}

// adoptRosters adds the rosters (lists of coordinators) that a server reports, and returns true if any was new. The
// argument `known` is how many rosters the server has left out at the start of its list, and `changes` holds the rest.
// The client drops a roster that it already has only after a disaster recovery that the caller has accepted.
func (c *Client) adoptRosters(cluster [32]byte, known int, changes [][]byte) (grown bool, err error) {
	c.adopting.Lock()
	defer c.adopting.Unlock()
	c.mu.Lock()
	have, founders := c.rosters, c.founders
	c.mu.Unlock()
	chain, err := extendRosters(cluster, founders, have, known, changes)
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrStranger, err)
	}
	if err := c.checkRecoveryAccepted(cluster, have, chain); err != nil || chain == nil {
		return false, err
	}
	c.conn.addEndpoints(addressesOf(chain))
	c.conn.restrictTo(chain.Newest(nil))
	if c.remember != nil {
		c.remember(chain)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rosters = chain
	return true, nil
}

// extendRosters adds the rosters (lists of coordinators) that a server reports to those that the client has. The
// argument `have` is the client's list. The result keeps its first `known` entries, followed by the decoded argument
// `changes`. The result is nil if no change is new.
//
// It checks the signatures of the new rosters. If the argument `founders` (the coordinators in the genesis) is nil, it
// checks only the signatures of disaster recoveries. The changes may contradict the client's list only if they include
// a newer recovery, because a recovered farm may have lost its latest rosters.
func extendRosters(cluster [32]byte, founders []build.Coordinator, have build.Rosters, known int, changes [][]byte) (chain build.Rosters, _ error) {
	if n := known + len(changes); n > build.MaxRosters {
		return nil, fmt.Errorf("the server lists %d membership changes, but a farm can have at most %d", n, build.MaxRosters)
	}
	if known > len(have) { // during the request, the client accepted a recovery that shortened its list of rosters
		return nil, nil
	}
	chain, same := slices.Clip(have[:known]), known
	for i, raw := range changes {
		var r build.Roster
		at := known + i
		err := wire.Decode(raw, &r)
		switch {
		case err != nil:
		case r.Version != uint64(at)+1:
			err = fmt.Errorf("the version is %d, want %d", r.Version, at+1)
		case same == at && at < len(have) && r.ID(cluster) == have[at].ID(cluster):
			r, same = have[at], at+1
		case founders != nil || r.Recovery != nil:
			err = chain.CheckNext(&r, cluster, founders)
		}
		if err != nil {
			return nil, fmt.Errorf("roster %d: %w", at+1, err)
		}
		chain = append(chain, r)
	}
	if same == len(chain) {
		return nil, nil
	}
	if r, own := chain[same:].LastRecovery(), have.LastRecovery(); same < len(have) && (r == nil || own != nil && r.Recovery.WallMillis <= own.Recovery.WallMillis) {
		return nil, fmt.Errorf("roster %d: %w", same+1, ErrForked)
	}
	return chain, nil
}

// checkRecoveryAccepted returns an error if the rosters in `chain` record a new recovery of the farm that the caller has not accepted.
func (c *Client) checkRecoveryAccepted(cluster [32]byte, have, chain build.Rosters) error {
	if chain.LastRecovery() == nil {
		return nil
	}
	ids := []build.ID{have.RecoveryID(cluster), c.remembered.RecoveryID(cluster)}
	if c.recoveries != nil {
		ids = append(ids, c.recoveries()...)
	}
	return chain.Accepted(cluster, ids)
}
