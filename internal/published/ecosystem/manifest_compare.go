package ecosystem

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Difference is a key that only one of two manifests has, or whose values differ.
type Difference struct {
	Keys           []string
	Added, Removed bool // in the published manifest
}

// Compare returns the differences of a published manifest from that of the commit, in the order of their keys.
func Compare(published, commit Table) []Difference { return compare(published, commit, maxKeys) }

// maxKeys limits how deep Compare descends into nested tables. A deeper table is compared as one value.
const maxKeys = 6

func compare(published, commit Table, keysLeft int) (all []Difference) {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(published)), maps.Keys(commit))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		theirs, isPublished := published[key]
		ours, isCommitted := commit[key]
		theirTable, ourTable := Sub(published, key), Sub(commit, key)
		switch {
		case isPublished == isCommitted && reflect.DeepEqual(theirs, ours):
		case (theirTable != nil || !isPublished) && (ourTable != nil || !isCommitted) && len(theirTable)+len(ourTable) > 0 && keysLeft > 1:
			for _, d := range compare(theirTable, ourTable, keysLeft-1) {
				d.Keys = slices.Insert(d.Keys, 0, key)
				all = append(all, d)
			}
		default:
			all = append(all, Difference{[]string{key}, !isCommitted, !isPublished})
		}
	}
	return all
}

// Describe names all differences in one sentence.
func Describe(all []Difference) string {
	var parts []string
	for _, d := range all {
		verb := "changes"
		if d.Added {
			verb = "adds"
		} else if d.Removed {
			verb = "lacks"
		}
		parts = append(parts, fmt.Sprintf("%s %q", verb, strings.Join(d.Keys, ".")))
	}
	return "it " + strings.Join(parts, ", ")
}
