package recovery

import (
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// newestWithin is how old the last entry of an export may be, if the export is to count as the newest log. No export can
// prove that the farm did nothing later, and a regular export may be days behind a revocation.
const newestWithin = time.Hour

// sawNewestLog reports whether the plan was compared with an export that shows all changes until a moment ago.
func (r *Report) sawNewestLog(now time.Time) bool {
	return r.Log != nil && r.Log.Unreplayed == 0 && r.Log.Entry >= r.Entry && now.Sub(r.Log.Until).Abs() <= newestWithin
}

// HoldKeysIfUnsure adds the admin's hold of all keys to the plan, if a restore brings back a revoked key or a
// removed member, or may do so. A hold that the kept state has stays in every recovery. Call it after CompareWithLog.
func (p *Plan) HoldKeysIfUnsure(admin api.Signer, now time.Time) (err error) {
	s := p.survivor
	restored := !s.backedUp.IsZero()
	if !p.wasHeld && (!restored || p.sawNewestLog(now) && !p.Log.LostAccess) {
		return nil
	}
	m := build.Command{Version: build.Version, Type: build.TypeAdmit, Sender: build.AccountID(s.genesis.AdminKey), Payload: wire.Encode(build.KeyHold(p.Recovery))}
	rand.Read(m.Request[:])
	s.fsm.Read(func(st *raftfsm.State) { m.ValidUntilMillis = st.Now() })
	if m.Signature, err = admin.Sign(m.SigningBytes(s.Cluster())); err != nil {
		return fmt.Errorf("signing the hold of the keys: %w", err)
	}
	// The command is tried in an entry of its own. It is written into the recovery's entry, so that no state has the
	// recovery without the hold.
	if out := s.fsm.Apply(s.index+3, wire.Encode(&build.Batch{Commands: []build.Command{m}}))[0]; out.Code != build.Done {
		return errors.New("holding the keys: " + out.Detail)
	}
	p.entry.Commands = append(p.entry.Commands, m)
	p.KeysHeld = true
	return nil
}
