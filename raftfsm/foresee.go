package raftfsm

import (
	"sync"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// signedBytes is a signature with its key and message.
type signedBytes struct{ key, msg, sig string }

// Foresee lets a replay verify signatures in parallel. It returns one function for each signature that
// these entries will probably need verified, in order. Other goroutines may call the functions while Apply
// runs, and Apply then uses their results. Apply verifies any other signature itself, so no outcome
// depends on Foresee. Each call discards the checks of the previous call.
func (r *Replay) Foresee(entries []Entry) (checks []func() error) {
	s, foreseen := r.state, map[signedBytes]func() error{}
	expect := func(key, msg, sig []byte) {
		check := sync.OnceValue(func() error { return wire.VerifySignature(key, msg, sig) })
		foreseen[signedBytes{string(key), string(msg), string(sig)}], checks = check, append(checks, check)
	}
	keys := map[ID][]byte{} // includes the accounts that these entries create
	for i := range entries {
		var batch build.Batch
		if wire.Decode(entries[i].Data, &batch) != nil {
			continue
		}
		for j := range batch.Commands {
			m := &batch.Commands[j]
			var stored build.Checked
			switch {
			case m.Type.Signed():
				if key, out := s.SenderKey(m); out.Code == build.Done {
					keys[m.Sender] = key
				}
				expect(keys[m.Sender], m.SigningBytes(s.cluster), m.Signature)
			case m.Type == build.TypeStored && wire.Decode(m.Payload, &stored) == nil:
				for _, v := range stored.Vouches {
					if a, ok := s.participants.account(v.Coordinator); ok {
						expect(a.Key, stored.Signed(s.cluster), v.Signature)
					}
				}
			}
		}
	}
	r.proofs.foreseen = foreseen
	return checks
}

func (d *deferred) signature(pkix, msg, sig []byte) error {
	if check, ok := d.foreseen[signedBytes{string(pkix), string(msg), string(sig)}]; ok {
		return check()
	}
	return d.cryptography.signature(pkix, msg, sig)
}
