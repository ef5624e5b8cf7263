package diskbudget

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/internal/display/words"
)

// This file shares a store among accounts. Up to its size anybody may write. Above it only small holders may, and the
// largest holder loses its oldest blobs for them. docs/spec/STORAGE.md has the rules.

// Holder is the party to which stored blobs are charged: an account, together with its users, tokens and CI jobs.
type Holder = visibility.Family

// claim records which account is charged for a write. Budget.Check stores it, and Budget.Admit uses it.
type claim struct {
	holder Holder
	output bool // of a running build
}

// Check returns nil if the store has room for a blob, and may wait for an eviction first. The blob is charged to the
// account `of`. output is true if it is the output of a running build. The caller must still call Admit before it
// writes the blob.
//
// A refusal has the gRPC code RESOURCE_EXHAUSTED, or is a *cas.StoreError if another disk may have room.
func (b *Budget) Check(ctx context.Context, of Holder, blob cas.Digest, output bool) error {
	c, bytes := claim{of, output}, b.Cost(blob)
	if b.ServiceFull != nil {
		return b.checkService(c)
	}
	if blob.Size > smallBytes { // such a write may take long, so Admit checks it again and charges it meanwhile
		b.claims.Add(blob, c)
	}
	b.mu.Lock()
	err := b.checkShare(b.lastDisk, c, bytes) // await would ask the disk for each blob of a batch
	b.mu.Unlock()
	if err == nil {
		return nil
	}
	return b.await(ctx, bytes, func(d disk) error { return b.checkShare(d, c, bytes) })
}

// heldBytes returns the bytes that are charged to one holder, and the most bytes that are charged to any other holder. The
// caller must hold mu.
func (b *Budget) heldBytes(of Holder) (own, maximum int64) {
	for _, some := range []map[Holder]int64{b.held, b.sending} {
		for h := range some {
			if h != of {
				maximum = max(maximum, b.held[h]+b.sending[h])
			}
		}
	}
	return b.held[of] + b.sending[of], maximum
}

func isSmall(own, maximum int64) bool { return own <= maximum/100*smallPercent }

// checkShare returns an error if an account's write must wait because the store or the disk is too full. c names the
// account. An account that stores much less than the largest one may still write. The caller must hold mu.
func (b *Budget) checkShare(d disk, c claim, bytes int64) error {
	percent := int64(100)
	if c.output {
		percent = outputPercent
	}
	_, known := b.held[c.holder]
	alone, spare := len(b.held) == 0 || len(b.held) == 1 && known, d.margin()
	if alone {
		spare = d.reserve()
	}
	// The spare room above a disk's reserve is shared like the room above the size.
	// Admit refuses if there is none, so that the store counts as failing.
	free := d.free - b.owed.Load() - d.reserve()
	onDisk := d.total > 0 && free > 0 && free-b.writing-bytes < spare*(maxPercent-percent)/(maxPercent-100)
	over := b.bytesOver(percent, bytes) > 0
	if !over && !onDisk {
		return nil
	}
	own, maximum := b.heldBytes(c.holder)
	if isSmall(own+bytes, maximum) || c.output && alone && b.bytesOver(maxPercent, bytes) <= 0 {
		return nil
	}
	note := largestHolderNote(own, maximum)
	var err error = &cas.StoreError{Store: "of this coordinator", Full: true, Why: note + "the disk has no space left for more: try again later, or ask the farm's operator to free room"}
	if over {
		err = status.Error(codes.ResourceExhausted, "the farm's blob store is full: "+note+b.advice(bytes))
	}
	if b.held == nil && b.counting && !b.exceedsSize(bytes) {
		return uncounted{err}
	}
	return err
}

// uncounted is the error for a write that only a small holder may make, while the holders have not been counted.
// Budget.await waits for the count.
type uncounted struct{ error }

// checkService implements Check for a farm whose blobs are in an external service, whose capacity is unknown. While
// that service is full, checkService refuses the writes of the account that stores the most.
func (b *Budget) checkService(c claim) error {
	if !b.ServiceFull() {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if own, maximum := b.heldBytes(c.holder); maximum > 0 && own > maximum {
		return status.Error(codes.ResourceExhausted, "the farm's blob store is full: "+largestHolderNote(own, maximum)+"try again later, or ask the farm's operator for more room in the bucket")
	}
	return nil
}

// largestHolderNote returns the part of an error message that tells an account that it stores the most, or "" if it does not. It
// reveals no figure of another account.
func largestHolderNote(own, maximum int64) string {
	if own <= maximum {
		return ""
	}
	return fmt.Sprintf("your account holds most of it (%s, with its builds' outputs), so it waits first; ", words.Size(own))
}

// Held returns how many bytes of blobs are charged to each account. The map is empty unless the store is short of
// space.
func (b *Budget) Held() map[Holder]int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.held)
}

// needsCount reports whether the holders must be counted: a write may be waiting for that, or the store needs more
// space than eviction can free.
func (b *Budget) needsCount() bool {
	if b.ServiceFull != nil {
		return b.ServiceFull()
	}
	b.mu.Lock()
	asked := time.Since(b.countAsked) < admitTimeout
	b.mu.Unlock()
	return asked || b.needsEviction() && b.evictableBytes() < b.excess(lowPercent, 3)
}

// countHoldings recomputes Budget.held, the bytes that are charged to each holder. It returns each holder's blobs in Store.
func (e *Evictor) countHoldings(ctx context.Context) (map[Holder][]entry, error) {
	b, unleased, used := e.Budget, e.Unleased(), map[[32]byte]int64{}
	err := e.Store.Each(ctx, func(d cas.Digest, at time.Time) error {
		if !at.Before(unleased) || !e.Evidence(d) {
			used[d.Sum()] = at.UnixNano()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	held, blobs := map[Holder]int64{}, map[Holder][]entry{}
	var seen map[[32]byte]bool // of the present holder
	err = e.Holdings(ctx, func(h Holder, d cas.Digest) {
		if _, known := held[h]; !known {
			held[h], seen = 0, map[[32]byte]bool{}
		}
		sum := d.Sum()
		at, here := used[sum]
		if seen[sum] || !here && !e.Elsewhere(d) {
			return
		}
		held[h], seen[sum] = held[h]+b.Cost(d), true
		if here {
			blobs[h] = append(blobs[h], entry{sum, d.Size, at})
		}
	})
	if err == nil {
		b.update(func() { b.held = held })
	}
	return blobs, err
}

// displace makes room at the expense of the account that stores the most. It evicts that account's oldest blobs, even
// recently used ones, until the store is within its budget and a waiting write fits.
//
// It spares the blobs that proofs or running builds need. It also spares blobs that are charged to a much smaller
// account too (see smallPercent).
func (e *Evictor) displace(ctx context.Context) (freed Amount, err error) {
	b := e.Budget
	b.mu.Lock()
	starved, goal := b.starved, b.bytesOver(100, b.starved)
	due := starved > 0 || b.bytesOver(outputPercent, 0) > 0 && len(b.held) > 1
	b.starved = 0
	b.mu.Unlock()
	if !due || e.Holdings == nil || b.ServiceFull != nil {
		return freed, nil
	}
	blobs, err := e.countHoldings(ctx)
	held := b.Held()
	if err != nil || len(held) < 2 {
		return freed, err
	}
	needs, err := e.Needs(ctx) // the count may have taken long
	if err != nil {
		return freed, err
	}
	largest := slices.MaxFunc(slices.Collect(maps.Keys(held)), func(x, y Holder) int { return cmp.Compare(held[x], held[y]) })
	b.mu.Lock()
	own, maximum := b.heldBytes(largest)
	b.mu.Unlock()
	if own < maximum { // another account's unfinished uploads take the room
		return freed, nil
	}
	spared := map[[32]byte]bool{}
	for h, some := range blobs {
		for i := 0; i < len(some) && isSmall(held[h], held[largest]); i++ {
			spared[some[i].sum] = true
		}
	}
	slices.SortFunc(blobs[largest], func(x, y entry) int { return cmp.Compare(x.used, y.used) })
	var batch []cas.Digest
	for _, old := range blobs[largest] {
		if d := cas.OfSum(old.sum, old.size); goal > 0 && !spared[old.sum] && !needs.Builds[d] && !e.Evidence(d) {
			batch, goal = append(batch, d), goal-b.Cost(d)
		}
	}
	_, err = e.Store.Evict(ctx, batch, needs.Known)
	gone := e.absent(batch)
	freed = Amount{Blobs: int64(len(gone)), Bytes: b.release(gone)}
	b.update(func() {
		if b.held != nil { // gavel store gc runs beside the evictor, which may have cleared it
			b.held[largest] -= freed.Bytes
		}
	})
	return freed, err
}
