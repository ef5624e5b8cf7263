package caches

import (
	locked "github.com/hashicorp/golang-lru/v2"
	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// This file puts the caches of hashicorp/golang-lru behind an interface. Go compiles the methods of a generic struct
// again in every package that can reach the struct, even through private fields. Behind an interface they are compiled
// only in the package that makes the cache.

// LRU has a bounded number of entries, and drops the least recently used one to make room. Only Add and Get count as
// a use.
type LRU[K comparable, V any] interface {
	Add(K, V) (evicted bool)
	Get(K) (V, bool)
	Peek(K) (V, bool)
	Contains(K) bool
	Remove(K) (present bool)
	GetOldest() (K, V, bool)
	RemoveOldest() (K, V, bool)
	Values() []V // the oldest first
	Len() int
	Purge()
}

// LockedLRU is a Cache that is safe for concurrent use.
type LockedLRU[K comparable, V any] interface {
	LRU[K, V]
	// PeekOrAdd returns the key's value if it has one, and otherwise adds the given value, in one step.
	PeekOrAdd(K, V) (previous V, present, evicted bool)
}

// NewLRU returns a cache that is safe for concurrent use. It panics unless size is positive.
func NewLRU[K comparable, V any](size int) LockedLRU[K, V] {
	cache, err := locked.New[K, V](size)
	if err != nil {
		panic(err)
	}
	return cache
}

// NewUnlockedLRU returns a cache that the caller guards with its own lock. The cache calls dropped, unless it is nil, with
// each entry that is evicted or removed. NewUnlocked panics unless size is positive.
func NewUnlockedLRU[K comparable, V any](size int, dropped func(K, V)) LRU[K, V] {
	cache, err := simplelru.NewLRU(size, dropped)
	if err != nil {
		panic(err)
	}
	return cache
}
