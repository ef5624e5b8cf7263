package bazelruns

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/lazyregexp"
)

// TestMnemonic is the mnemonic of the actions that run a test.
const TestMnemonic = "TestRunner"

// testShard matches the part of an output's path that tells the shards of a test apart.
var testShard = lazyregexp.New(`shard_\d+_of_\d+`)

// ShardOf names the shard of a test that a note is about. It is empty for a test without shards.
func ShardOf(n *gavelv1.InvocationNote) string { return testShard.FindString(n.Output) }

// firstNotes collects the first notes of one kind, up to a limit. Notes about tests have a separate limit and are
// deduplicated, so that a test with many runs does not hide other problems.
type firstNotes struct {
	notes         []*gavelv1.InvocationNote
	tests, others int
}

// add keeps a note if there is room, and reports whether it repeats a note that was kept.
func (f *firstNotes) add(n *gavelv1.InvocationNote) (repeats bool) {
	count, room := &f.others, maxSingledOut
	if n.Mnemonic == TestMnemonic {
		count, room = &f.tests, maxSingledOutTests
		repeats = slices.ContainsFunc(f.notes, func(o *gavelv1.InvocationNote) bool {
			return o.Mnemonic == n.Mnemonic && o.Target == n.Target && o.Detail == n.Detail && ShardOf(o) == ShardOf(n)
		})
	}
	if !repeats && *count < room {
		f.notes = append(f.notes, n)
		*count++
	}
	return repeats
}
