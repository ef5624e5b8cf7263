package visibility

import (
	"testing"

	"gavel/cas/tree"
)

// The sets that are remembered have at most maxCachedDigests together. The one that was not used for the
// longest time makes room.
func TestReachesStayWithinTheirLimit(t *testing.T) {
	const each = 1 << 10
	s := &Set{blobs: map[key]kind{}}
	for size := range int64(each) {
		s.blobs[key{size: size}] = kindFile
	}
	key := func(i int) reachKey { return reachKey{account: [32]byte{byte(i), byte(i >> 8)}} }
	r := NewReaches(nil, nil, tree.Limits{})
	for i := range maxCachedDigests/each + 1 {
		r.addToCache(key(i), s)
		r.addToCache(key(i), s) // counts once
		r.cached(key(0))
	}
	for i, want := range []*Set{s, nil, s} {
		if got := r.cached(key(i)); got != want {
			t.Errorf("set %d is remembered: %t", i, got != nil)
		}
	}
	if r.size != maxCachedDigests {
		t.Errorf("%d digests are counted, want %d", r.size, maxCachedDigests)
	}
}
