package farmtasks

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
)

// countingVerifier records the size of each batch.
type countingVerifier struct{ batches []int }

func (v *countingVerifier) VerifyBeacons(key beacon.GroupKey, msgs [][]byte, sigs []beacon.Signature) error {
	v.batches = append(v.batches, len(sigs))
	return beacon.VerifyBatch(key, msgs, sigs)
}

func TestSignaturesThatWaitShareOneCheck(t *testing.T) {
	b := newBench(t, 1, 0)
	share, group := b.groupOfOne()
	const duties = 8
	for _, forged := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			verifier := new(countingVerifier)
			d := &Duties{config: Config{Verifier: verifier}, crypto: make(chan struct{}, 1)}
			d.crypto <- struct{}{} // the processor is busy until all duties wait
			var all sync.WaitGroup
			for i := range duties {
				all.Go(func() {
					msg := fmt.Append(nil, i)
					part := share.Sign(msg)
					if forged && i == 3 {
						part = share.Sign([]byte("another draw"))
					}
					sig, ok := d.combineHonest(t.Context(), group, msg, []beacon.Partial{part})
					if ok && beacon.Verify(group.Key, msg, sig) != nil || !ok && !forged {
						t.Errorf("forged is %v: duty %d gets %v", forged, i, ok)
					}
				})
			}
			synctest.Wait()
			<-d.crypto
			all.Wait()
			if len(verifier.batches) > 1 {
				t.Errorf("%d signatures are verified in batches of %v", duties, verifier.batches)
			}
		})
	}
}

// groupOfOne generates the group key of a bench with one coordinator.
func (b *bench) groupOfOne() (share beacon.Share, group *beacon.Group) {
	m := b.members[0]
	share = b.driver.GenerateKeys(m.Key, m.seal.HPKE())
	m.fsm.Read(func(s *raftfsm.State) { group = &s.Keys().Group })
	return share, group
}
