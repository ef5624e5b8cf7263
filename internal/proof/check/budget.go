package check

import (
	"compress/flate"
	"fmt"
)

// budget limits the work of checking a proof, counted in directory entries. A limit on the proof's size is not enough, because blobs
// can refer to each other many times. Even steps that a farm has signed are charged, because anybody can start a farm and sign them.
type budget struct {
	blobs   [][]byte
	spent   int
	allowed int   // the limit on spent; computed only once spent exceeds freeEntries
	err     error // set once the budget is exceeded
}

func (b *budget) spend(entries int) error {
	if b.spent += entries; b.spent <= freeEntries || b.err != nil {
		return b.err
	}
	if b.allowed == 0 {
		var packed counter
		w, _ := flate.NewWriter(&packed, flate.BestSpeed) // fails only for an invalid compression level
		for _, blob := range b.blobs {
			_, _ = w.Write(blob) // writing to a counter never fails
		}
		_ = w.Close()
		b.allowed = min(freeEntries+int(packed), maxEntries)
	}
	if b.spent > b.allowed {
		b.err = fmt.Errorf("the steps' inputs and commands exceed one of the limits: they expand to more than %d entries, which is too many for a proof of this size", b.allowed)
	}
	return b.err
}

// chargeFailedParse subtracts a fixed amount from the work that the check of a proof may still do. Call it after a
// parse has failed, because that parse may have read a large blob.
func (b *budget) chargeFailedParse() error { return b.spend(freeEntries / 100) }

type counter int

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}
