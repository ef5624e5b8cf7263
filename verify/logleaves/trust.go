package logleaves

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"

	"gavel/raftfsm"
	"gavel/verify/attest"
	"gavel/verify/tlog"
)

// Unrevoked returns t without the cosigners whose keys were revoked in the log's first `size` leaves, because anybody
// may sign with a revoked key. The required number of signatures stays the same.
func Unrevoked(t tlog.Trust, size uint64, events []Event) tlog.Trust {
	out := t
	for i := range events {
		if events[i].Leaf >= size {
			continue
		}
		l, err := Read(events[i].Entry)
		if err != nil || l.Key == nil || !l.Key.Revoked {
			continue
		}
		out.Cosigners = slices.DeleteFunc(slices.Clone(out.Cosigners), func(c tlog.Cosigner) bool {
			return hex.EncodeToString(c.PKIX) == string(l.Key.OldKey)
		})
	}
	return out
}

// Trust returns the required signers for a checkpoint according to the genesis: the cluster's key and a majority of the
// coordinators. It ignores later changes of keys and coordinators, which Membership tracks.
func Trust(g *raftfsm.Genesis) tlog.Trust {
	return Founders(g).Trust(0)
}

// TrustedRoot returns the trusted_root.json for a log with these events. The file lists every key that the cluster has
// had, each valid from its first use until it was revoked or replaced.
func TrustedRoot(g *raftfsm.Genesis, events []Event) ([]byte, error) {
	list := []attest.LogKey{{PKIX: g.ClusterKey, FromMillis: g.CreatedWallMillis}}
	for i := range events {
		l, err := Read(events[i].Entry)
		if err != nil {
			return nil, fmt.Errorf("leaf %d: %w", events[i].Leaf, err)
		}
		if l.Key == nil || l.Key.Role != raftfsm.RoleCluster {
			continue
		}
		last := &list[len(list)-1]
		if last.UntilMillis == 0 {
			last.UntilMillis = l.Key.WallMillis
		}
		key, err := l.ClusterKeyAfter(last.PKIX)
		if err != nil {
			return nil, fmt.Errorf("leaf %d: %w", events[i].Leaf, err)
		}
		if !bytes.Equal(key, last.PKIX) {
			list = append(list, attest.LogKey{PKIX: key, FromMillis: l.Key.WallMillis})
		}
	}
	return attest.TrustedRoot(tlog.Origin(g.Digest()), list)
}
