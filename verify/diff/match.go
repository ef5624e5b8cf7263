package diff

import (
	"fmt"
	"path"
	"strings"
)

// pair has the indexes of two corresponding members.
type pair struct{ a, b int }

// matchMembers pairs the members of two archives by name. If a name repeats, its nth occurrences are paired. order is a
// finding if the common members are in a different order, and otherwise nil.
func matchMembers(x, y *archive) (pairs []pair, onlyA, onlyB []int, order *Finding) {
	type key struct {
		name string
		nth  int
	}
	count := make(map[string]int)
	index := make(map[key]int, len(y.members))
	for i := range y.members {
		n := y.members[i].name
		index[key{n, count[n]}] = i
		count[n]++
	}
	clear(count)
	used := make([]bool, len(y.members))
	last := -1
	for i := range x.members {
		n := x.members[i].name
		j, ok := index[key{n, count[n]}]
		count[n]++
		if !ok {
			onlyA = append(onlyA, i)
			continue
		}
		used[j] = true
		if j < last && order == nil {
			order = &Finding{Cause: Ordering, Where: "order of " + x.kind + "s",
				Note: fmt.Sprintf("the same names in another order: %s comes before %s on the second side only", Quote(n), Quote(y.members[last].name))}
		}
		last = max(last, j)
		pairs = append(pairs, pair{i, j})
	}
	for j := range y.members {
		if !used[j] {
			onlyB = append(onlyB, j)
		}
	}
	if order != nil {
		namesA, namesB := make([]string, len(pairs)), make([]string, 0, len(pairs))
		for i, p := range pairs {
			namesA[i] = x.members[p.a].name
		}
		for j := range y.members {
			if used[j] {
				namesB = append(namesB, y.members[j].name)
			}
		}
		if note := collation(namesA, namesB); note != "" {
			order.Cause, order.Note = Locale, order.Note+"; "+note
		}
	}
	return pairs, onlyA, onlyB, order
}

// matchRepacked pairs remaining members whose names differ only in the compression, such as
// data.tar.xz and data.tar.zst of two packages.
func matchRepacked(x, y *archive, onlyA, onlyB []int) (pairs []pair, restA, restB []int) {
	of := make(map[string]int)
	for _, j := range onlyB {
		if stem, ok := packedName(y.members[j].name); ok {
			of[stem] = j
		}
	}
	used := make(map[int]bool)
	for _, i := range onlyA {
		stem, ok := packedName(x.members[i].name)
		j, other := of[stem]
		if !ok || !other || used[j] {
			restA = append(restA, i)
			continue
		}
		used[j] = true
		pairs = append(pairs, pair{i, j})
	}
	for _, j := range onlyB {
		if !used[j] {
			restB = append(restB, j)
		}
	}
	return pairs, restA, restB
}

// packedName returns a name without the suffix of a compressed file, if it has one.
func packedName(name string) (string, bool) {
	switch ext := path.Ext(name); ext {
	case ".gz", ".xz", ".zst", ".bz2":
		return strings.TrimSuffix(name, ext), true
	}
	return "", false
}
