package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	"gavel/api/invitation"
	"gavel/api/refusal"
	"gavel/internal/base/shortid"
)

// issuedEntry is an entry of the Secret with the keys, so it outlasts the Secret with the invitation. Its first line names
// the farm and its newest recovery. The other lines are the records of the workers' unexpired invitations, the present
// one last. All but that one are revoked. Their records stay, because a restore forgets a revocation.
const issuedEntry = "invitations"

// revokeReplaced revokes the invitations that the workers' Secret had before its present one.
func (r *renewer) revokeReplaced(ctx context.Context, admin *client.Farm, secret *Secret) error {
	held, err := invitationIn(secret)
	if held == nil || held.Cluster != admin.Cluster() {
		return err
	}
	keys, err := r.release.keys(ctx)
	if err != nil {
		return err
	}
	history := fmt.Sprintf("%x-%x", admin.Cluster(), admin.Rosters().RecoveryID(admin.Cluster()))
	present := invitation.Record(held.JoinInvitation)
	records := strings.Fields(string(keys.Data[issuedEntry]))
	complete := len(records) > 0 && records[0] == history
	if complete && records[len(records)-1] == present {
		return nil
	}
	if !complete {
		unknown, err := r.operatorsRecords(ctx, admin)
		if err != nil {
			return err
		}
		records = append(records, unknown...)
	}
	lines := []string{history}
	for _, record := range records {
		v, err := invitation.ParseRecord(record) // the first line is no record
		if err != nil || record == present || slices.Contains(lines, record) || v.Cluster != held.Cluster || v.ExpiresWallMillis < time.Now().UnixMilli() {
			continue
		}
		if err := admin.RevokeInvitation(ctx, &invitation.Invitation{JoinInvitation: v}); err != nil {
			return fmt.Errorf("the replaced invitation %s is not revoked yet: %w", shortid.Of(v.ID()), refusal.Plain(err))
		}
		r.say("the replaced invitation %s is revoked", shortid.Of(v.ID()))
		lines = append(lines, record)
	}
	return r.release.Change(ctx, keys, map[string][]byte{issuedEntry: []byte(strings.Join(append(lines, present), "\n") + "\n")})
}

// operatorsRecords returns the records of all reusable invitations of the chart's operator. They count as the chart's own
// if issuedEntry may lack some: after a restore, and after an upgrade from a chart without that entry.
func (r *renewer) operatorsRecords(ctx context.Context, admin *client.Farm) (records []string, _ error) {
	listed, err := admin.Invitations(ctx)
	for _, l := range listed {
		unwritten := r.unwritten != nil && r.unwritten.ID() == l.Invitation.ID()
		if l.Reuse != nil && l.Invitation.Operator == r.wanted.Operator && !unwritten {
			records = append(records, invitation.Record(l.Invitation.JoinInvitation))
		}
	}
	return records, err
}
