// Package draw turns a beacon seed into uniform choices: numbers below a bound, permutations, and the
// ordered list of names from which validators and auctioneers are taken. It does not know where a seed
// came from. It never repeats a draw: a missing worker is replaced by the next name in the list. The same
// seed and the same candidates, in any order, give the same result. Every domain is equally likely to get
// each seat.
package draw

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
)

// Stream yields the bytes SHA-256(seed ‖ uint64be counter) for counter 0, 1, …
// eight at a time, as big-endian numbers.
type Stream struct {
	seed    [32]byte
	counter uint64 // the counter of the next block
	block   [32]byte
	used    int // bytes of block that are already used
}

// wordBytes is the number of stream bytes in one number.
const wordBytes = 8

// NewStream returns the stream for a seed.
func NewStream(seed [32]byte) *Stream {
	return &Stream{seed: seed, used: sha256.Size}
}

func (s *Stream) word() uint64 {
	if s.used == sha256.Size {
		var input [sha256.Size + wordBytes]byte
		copy(input[:], s.seed[:])
		binary.BigEndian.PutUint64(input[sha256.Size:], s.counter)
		s.block = sha256.Sum256(input[:])
		s.counter++
		s.used = 0
	}
	w := binary.BigEndian.Uint64(s.block[s.used:])
	s.used += wordBytes
	return w
}

// Below returns a uniform number in [0, n). It discards 64-bit words at or above the largest multiple of n
// within 2⁶⁴, because those words would make small results more likely. Each call uses at least one word,
// even for n = 1. Below panics for n = 0.
func (s *Stream) Below(n uint64) uint64 {
	if n == 0 {
		panic("draw: choosing from nothing")
	}
	excess := -n % n // 2⁶⁴ mod n
	for {
		if w := s.word(); w <= math.MaxUint64-excess {
			return w % n
		}
	}
}

// Permutation returns a uniformly random permutation of 0 … n−1. It uses a forward Fisher–Yates shuffle:
// entry i is swapped with entry i + Below(n−i), for i = 0 … n−2.
func (s *Stream) Permutation(n int) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	for i := 0; i < n-1; i++ {
		j := i + int(s.Below(uint64(n-i)))
		order[i], order[j] = order[j], order[i]
	}
	return order
}
