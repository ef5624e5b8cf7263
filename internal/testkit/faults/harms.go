package faults

import (
	"bytes"
	"math/rand/v2"
)

// This file damages the content of files as disks do, at seeded places. Only tests import it.

// Harm is one kind of damage. Do returns a changed copy of the content, or nil if the file is gone. An empty file can
// only go.
type Harm struct {
	Name string
	Do   func(content []byte, random *rand.Rand) []byte
}

const pageBytes = 4096

// Harms lists the kinds.
var Harms = []Harm{
	{"bit", at(func(b []byte, i int, r *rand.Rand) []byte { b[i] ^= 1 << r.IntN(8); return b })},
	{"page", at(func(b []byte, i int, _ *rand.Rand) []byte {
		i -= i % pageBytes
		clear(b[i:min(len(b), i+pageBytes)])
		return b
	})},
	{"cut", at(func(b []byte, i int, _ *rand.Rand) []byte { return b[:i] })},
	{"gone", func([]byte, *rand.Rand) []byte { return nil }},
}

// at changes a copy at a byte that is not 0, if there is one, because files of databases are mostly padding.
func at(change func(b []byte, i int, r *rand.Rand) []byte) func([]byte, *rand.Rand) []byte {
	return func(content []byte, r *rand.Rand) []byte {
		if len(content) == 0 {
			return []byte{}
		}
		i := r.IntN(len(content))
		for tries := 0; content[i] == 0 && tries < 10000; tries++ {
			i = r.IntN(len(content))
		}
		return change(bytes.Clone(content), i, r)
	}
}
