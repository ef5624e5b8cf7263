package dossier

import (
	"encoding/hex"
	"slices"
	"time"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
)

// Count is the number of machines that vouch for a result, and the number of their operators. The result is correct if
// at least one of these machines really ran the command with sound tools. Runs with a cache from earlier builds and
// runs with revoked keys are not counted.
type Count = assurance.Count

// revokedKeys maps the id of each revoked key to its revocation. It ignores revocations after asOf. All predecessors of a revoked key
// count as revoked too, because a thief can rotate a stolen key, and only the current key can be revoked.
func revokedKeys(status *logleaves.Status, asOf time.Time) map[ID]*logleaves.Key {
	idOf := func(inHex string) ID {
		pkix, _ := hex.DecodeString(inHex) // logleaves.Read has checked the digits
		return keys.ID(pkix)
	}
	revoked := map[ID]*logleaves.Key{}
	for _, e := range slices.Backward(status.Events) {
		l, err := logleaves.Read(e.Entry)
		if err != nil || l.Key == nil || !asOf.IsZero() && l.Key.WallMillis > asOf.UnixMilli() {
			continue
		}
		if l.Key.Revoked {
			revoked[idOf(string(l.Key.OldKey))] = l.Key
		} else if later := revoked[idOf(string(l.Key.NewKey))]; later != nil {
			revoked[idOf(string(l.Key.OldKey))] = later
		}
	}
	return revoked
}

// Revocation returns the revocation of a public key in PKIX DER, or of a later key that replaced it. It returns nil if there is none.
func (f *Farm) Revocation(pkix []byte) *logleaves.Key { return f.opened.revoked[keys.ID(pkix)] }

// Voucher describes the worker of one of the build's attempts, for a Count.
func (b *Build) Voucher(a *build.Attempt) assurance.Voucher {
	return b.counter.voucher(b.Transcript, a)
}

// counter knows which workers count for the user.
type counter struct {
	trust   *Trust
	revoked map[ID]*logleaves.Key
}

func (q *inquiry) counter() counter { return counter{q.trust, q.revoked} }

func (c counter) voucher(t *build.Transcript, a *build.Attempt) assurance.Voucher {
	v := assurance.Voucher{Party: a.Domain, Warm: t.Build.Warm(a)}
	if worker, known := t.Party(a.Worker); known {
		v.Operator = worker.Operator
		v.Host = uint64(worker.Host)
		v.Revoked = c.revoked[keys.ID(worker.Key)] != nil
	}
	if t.Simulated {
		v.Host = simulatedHost
		v.Pretended = c.trust.AcceptsTrial(t.Cluster)
	}
	return v
}

// simulatedHost is the host id that is used for all workers of a simulated farm, which run on one computer. Workers
// report their own host id only since version 9 of the farm's rules.
const simulatedHost = 1

// wholeBuild is passed in place of a row number to mean all rows of a build.
const wholeBuild = -1

// count counts the workers that got the delivered result. In a build with many actions, a worker also counts if it
// got that result only for the action with the index `row`. Repeated runs do not count, nor do workers that only copied
// a digest.
func (c counter) count(t *build.Transcript, row int) Count {
	b := &t.Build
	rows := b.DeliveredRows()
	var vouchers []assurance.Voucher
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.State != build.AttemptOpened || a.Round == build.RoundRecheck || a.LackedBytes {
			continue
		}
		sameRow := row >= 0 && row < min(len(rows), len(a.Opening.Rows)) && a.Opening.Rows[row] == rows[row]
		if sameRow || b.Has(a) {
			vouchers = append(vouchers, c.voucher(t, a))
		}
	}
	return assurance.CountOf(vouchers)
}

// count returns the number of machines that vouch for the checked file. Normally row is wholeBuild. In a build with
// many actions, the validators may have reproduced the file's action but not all others. Then row is the index of the
// file's action.
func (q *inquiry) count(row int) Count {
	if q.summary == nil {
		return assurance.CountOf([]assurance.Voucher{{
			Warm: q.recipe != nil && q.recipe.Warm, Revoked: q.revoked[keys.ID(q.bundle.PKIX)] != nil,
		}})
	}
	if q.recomputed {
		return q.counter().count(q.record.Transcript, row)
	}
	var vouchers []assurance.Voucher
	for _, a := range q.summary.Summary.Agreed {
		v := assurance.Voucher{Party: a.Domain, Operator: a.Operator, Host: uint64(a.Host), Warm: a.Warm, Revoked: q.revoked[a.Worker] != nil}
		if q.summary.Summary.Simulated {
			v.Host = simulatedHost
			v.Pretended = q.trust.AcceptsTrial(q.summary.Summary.Cluster)
		}
		vouchers = append(vouchers, v)
	}
	return assurance.CountOf(vouchers)
}

// CountSteps combines the report's Count with steps, the count of the steps that made the build's inputs. The weaker
// count prevails.
func (r *Report) CountSteps(steps Count) {
	r.Count = assurance.Weakest(r.Count, &steps)
	r.stepsCounted = true
}

// Counted returns the text of the report's line about the count, or "" if the evidence is not genuine.
func (r *Report) Counted() string {
	switch {
	case !r.Genuine() || r.Count == nil:
		return ""
	case r.stepsCounted:
		return assurance.CountIn(r.Count, "the weakest step")
	}
	return assurance.CountIn(r.Count, "this build")
}
