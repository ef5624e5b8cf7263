package budget

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/words"
	"gavel/cas"
	"gavel/cas/scope"
)

// This file shares a store among accounts. Up to its size anybody may write. Above it only small holders may, and the
// largest holder loses its oldest blobs for them. docs/spec/STORAGE.md has the rules.

// Holder is an account, with its users, tokens and CI jobs.
type Holder = scope.Family

// claim says who is charged for a write.
type claim struct {
	holder Holder
	output bool // of a running build
}

// Check returns nil if the store has room for a blob that is charged to a holder, perhaps after an eviction. The
// write must still be admitted. A refusal is RESOURCE_EXHAUSTED, or a *cas.StoreError if another disk may have room.
func (b *Budget) Check(ctx context.Context, of Holder, blob cas.Digest, output bool) error {
	c, bytes := claim{of, output}, b.Cost(blob)
	if b.ServiceFull != nil {
		return b.checkService(c)
	}
	if blob.Size > smallBytes { // such a write may take long, so Admit checks it again and charges it meanwhile
		b.claims.Add(blob, c)
	}
	b.mu.Lock()
	err := b.refuse(b.lastDisk, c, bytes) // await would ask the disk for each blob of a batch
	b.mu.Unlock()
	if err == nil {
		return nil
	}
	return b.await(ctx, bytes, func(d disk) error { return b.refuse(d, c, bytes) })
}

// holds returns what a holder has, and the most that another one has. It needs mu.
func (b *Budget) holds(of Holder) (own, most int64) {
	for _, some := range []map[Holder]int64{b.held, b.sending} {
		for h := range some {
			if h != of {
				most = max(most, b.held[h]+b.sending[h])
			}
		}
	}
	return b.held[of] + b.sending[of], most
}

func isSmall(own, most int64) bool { return own <= most/100*smallPercent }

// refuse returns why a write must wait, or nil. It needs mu.
func (b *Budget) refuse(d disk, c claim, bytes int64) error {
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
	onDisk := d.total > 0 && free > 0 && free-b.writing-bytes < spare*(mostPercent-percent)/(mostPercent-100)
	over := b.over(percent, bytes) > 0
	if !over && !onDisk {
		return nil
	}
	own, most := b.holds(c.holder)
	switch {
	case isSmall(own+bytes, most), c.output && alone && b.over(mostPercent, bytes) <= 0:
		return nil
	case !over:
		return &cas.StoreError{Store: "of this coordinator", Full: true, Why: holding(own, most) + "the disk has no space left for more: try again later, or ask the farm's operator to free room"}
	}
	return status.Error(codes.ResourceExhausted, "the farm's blob store is full: "+holding(own, most)+b.advice(bytes))
}

// checkService is Check for blobs in a service, whose size only its refusals show.
func (b *Budget) checkService(c claim) error {
	if !b.ServiceFull() {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if own, most := b.holds(c.holder); most > 0 && own > most {
		return status.Error(codes.ResourceExhausted, "the farm's blob store is full: "+holding(own, most)+"try again later, or ask the farm's operator for more room in the bucket")
	}
	return nil
}

// holding tells an account why it is the one that waits. It reveals no figure of another account.
func holding(own, most int64) string {
	if own <= most {
		return ""
	}
	return fmt.Sprintf("your account holds most of it (%s, with its builds' outputs), so it waits first; ", words.Size(own))
}

// Held returns the bytes of each holder. It is empty unless room is short.
func (b *Budget) Held() map[Holder]int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.held)
}

// short reports whether room is needed that no eviction can make.
func (b *Budget) short() bool {
	if b.ServiceFull != nil {
		return b.ServiceFull()
	}
	return b.pressed() && b.evictableBytes() < b.excess(lowPercent, 3)
}

// count sets Budget.held, and returns each holder's blobs in Store.
func (e *Evictor) count(ctx context.Context) (map[Holder][]entry, error) {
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

// displace evicts the oldest blobs of the largest holder, although they are leased, until the store is at its size and a
// waiting write fits. Blobs of running builds, evidence and the blobs of small holders stay.
func (e *Evictor) displace(ctx context.Context) (freed Amount, err error) {
	b := e.Budget
	b.mu.Lock()
	starved, goal := b.starved, b.over(100, b.starved)
	due := starved > 0 || b.over(outputPercent, 0) > 0 && len(b.held) > 1
	b.starved = 0
	b.mu.Unlock()
	if !due || e.Holdings == nil || b.ServiceFull != nil {
		return freed, nil
	}
	blobs, err := e.count(ctx)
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
	own, most := b.holds(largest)
	b.mu.Unlock()
	if own < most { // another account's unfinished uploads take the room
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
