package keychange

import (
	"context"
	"fmt"
	"slices"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
)

// History returns the current key and the key history of the named account.
func History(ctx context.Context, f *client.Farm, name string) (*gavelv1.KeyHistory, error) {
	answer, err := f.Farm().Keys(ctx, &gavelv1.KeysRequest{Name: name})
	if err != nil {
		return nil, fmt.Errorf("looking up the key of %s: %w", name, refusal.Plain(err))
	}
	if len(answer.Keys) != 1 || len(answer.Keys[0].Account) != 32 {
		return nil, fmt.Errorf("the farm returned %d key records for %s, want exactly one valid record", len(answer.Keys), name)
	}
	return answer.Keys[0], nil
}

// SignRotation returns the command that replaces the key of h by fresh. old is nil except for the cluster's key, because
// an account's old key sends the command. Each of the coordinators vouches for the change.
func SignRotation(farm build.ID, h *gavelv1.KeyHistory, fresh, old *keys.Signer, coordinators []*keys.Signer) (m *build.Rotate, err error) {
	m = &build.Rotate{Account: [32]byte(h.Account), OldKey: build.AccountID(h.Key), NewKey: fresh.Public}
	msg := build.RotationBytes(farm, m.Account, m.OldKey, fresh.ID)
	if m.Possession, err = fresh.Sign(msg); err != nil {
		return nil, err
	}
	if old != nil {
		if m.Old, err = old.Sign(msg); err != nil {
			return nil, err
		}
	}
	for _, s := range coordinators {
		sig, err := s.Sign(msg)
		if err != nil {
			return nil, err
		}
		m.Vouches = append(m.Vouches, build.Vouch{Coordinator: s.ID, Signature: sig})
	}
	slices.SortFunc(m.Vouches, func(a, b build.Vouch) int { return wire.Compare32(a.Coordinator, b.Coordinator) })
	return m, nil
}
