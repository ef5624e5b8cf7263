package diff

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"strings"
	"unicode"

	"gavel/internal/base/lazyregexp"
)

// digestInName matches a complete or abbreviated digest in a file name. It also matches a build id that is split over
// two path elements.
var digestInName = lazyregexp.New(`\b[0-9a-f]{2}/[0-9a-f]{30,126}\b|\b[0-9a-f]{8,128}\b`)

// withoutDigest returns a name without the digests in it. ok is false if it has none.
func withoutDigest(name string) (rest string, ok bool) {
	rest = digestInName.ReplaceAllStringFunc(name, func(found string) string {
		if len(found) < 32 && !mixed(found) {
			return found
		}
		ok = true
		return elided
	})
	return rest, ok
}

// hashNamed is a file or archive member whose name may contain a digest.
type hashNamed struct {
	name string
	open func() (Blob, error)
}

// pairByContent pairs files or members whose names are equal except for the digests in them. It pairs them by the
// similarity of their content, the most similar first.
func (s *session) pairByContent(a, b []hashNamed) (pairs []pair, err error) {
	group := func(of []hashNamed) map[string][]int {
		out := make(map[string][]int)
		for i := range of {
			if key, ok := withoutDigest(of[i].name); ok && of[i].open != nil && len(out[key]) < maxSimilar {
				out[key] = append(out[key], i)
			}
		}
		return out
	}
	left, right := group(a), group(b)
	for key, x := range left {
		y := right[key]
		if len(y) == 0 {
			continue
		}
		found, err := s.mostSimilar(a, b, x, y)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, found...)
	}
	slices.SortFunc(pairs, func(p, q pair) int { return cmp.Compare(p.a, q.a) })
	return pairs, nil
}

// mostSimilar pairs the items of two groups by the similarity of their content. If each group has only one item, these
// two are paired regardless of content.
func (s *session) mostSimilar(a, b []hashNamed, x, y []int) (out []pair, err error) {
	if len(x) == 1 && len(y) == 1 {
		return []pair{{x[0], y[0]}}, nil
	}
	traits := func(of []hashNamed, which []int) (out []map[uint64]bool, err error) {
		for _, i := range which {
			t, err := s.traitsOf(&of[i])
			if err != nil {
				return nil, err
			}
			out = append(out, t)
		}
		return out, nil
	}
	p, err := traits(a, x)
	if err != nil {
		return nil, err
	}
	q, err := traits(b, y)
	if err != nil {
		return nil, err
	}
	type candidate struct {
		i, j int
		like float64
	}
	var all []candidate
	for i := range p {
		if s.compared += len(p[i]) * len(q); s.compared > maxCompared || s.ctx.Err() != nil {
			break // the limit is reached: leave the rest unpaired
		}
		for j := range q {
			if like := similarity(p[i], q[j]); like > 0 {
				all = append(all, candidate{i, j, like})
			}
		}
	}
	slices.SortStableFunc(all, func(p, q candidate) int { return cmp.Compare(q.like, p.like) })
	usedA, usedB := make([]bool, len(x)), make([]bool, len(y))
	for _, c := range all {
		if !usedA[c.i] && !usedB[c.j] {
			usedA[c.i], usedB[c.j] = true, true
			out = append(out, pair{x[c.i], y[c.j]})
		}
	}
	return out, s.ctx.Err()
}

// traitsOf returns the hashes by which a content's similarity is measured (see traits). It returns none if the content
// cannot be read.
func (s *session) traitsOf(of *hashNamed) (map[uint64]bool, error) {
	out := make(map[uint64]bool)
	b, err := s.content(&member{open: of.open})
	if err == nil {
		s.traits(out, b, 0)
		closeBlob(b)
	}
	return out, s.ctx.Err()
}

var traitSeed = maphash.MakeSeed()

// traits adds to out a hash of each characteristic part of b. For an archive, these parts are the names of its members.
// For other content, they are the words in its printable strings.
func (s *session) traits(out map[uint64]bool, b Blob, depth int) {
	add := func(text string) {
		if len(out) < maxTraits {
			out[maphash.String(traitSeed, text)] = true
		}
	}
	f, err := s.detect(b)
	if err != nil {
		return
	}
	if f != nil && depth < maxDepth {
		add(f.name)
		x, err := s.open(f, b)
		defer x.close()
		if err != nil {
			return
		}
		for i := range x.members {
			m := &x.members[i]
			add(m.name)
			if f.packs && m.open != nil {
				if inner, err := s.content(m); err == nil {
					s.traits(out, inner, depth+1)
					closeBlob(inner)
				}
			}
		}
		return
	}
	raw, err := s.slice(b, 0, readBytes)
	if err != nil || dense(raw) {
		return
	}
	for _, w := range words(raw) {
		for _, word := range strings.FieldsFunc(w, func(r rune) bool { return !unicode.IsLetter(r) }) {
			add(word)
		}
	}
}

// similarity returns the fraction of hashes that two sets of traits have in common, from 0 to 1.
func similarity(a, b map[uint64]bool) float64 {
	common := 0
	for t := range a {
		if b[t] {
			common++
		}
	}
	if common == 0 {
		return 0
	}
	return float64(common) / float64(len(a)+len(b)-common)
}

// matchDigests pairs the remaining members of two archives that have digests in their names.
func (s *session) matchDigests(x, y *archive, onlyA, onlyB []int) (pairs []pair, restA, restB []int, err error) {
	list := func(of *archive, which []int) (out []hashNamed) {
		for _, i := range which {
			out = append(out, hashNamed{of.members[i].name, of.members[i].open})
		}
		return out
	}
	found, err := s.pairByContent(list(x, onlyA), list(y, onlyB))
	if err != nil || len(found) == 0 {
		return nil, onlyA, onlyB, err
	}
	for _, p := range found {
		pairs = append(pairs, pair{onlyA[p.a], onlyB[p.b]})
	}
	without := func(only []int, paired func(pair) int) []int {
		taken := make(map[int]bool, len(pairs))
		for _, p := range pairs {
			taken[paired(p)] = true
		}
		return slices.DeleteFunc(slices.Clone(only), func(i int) bool { return taken[i] })
	}
	return pairs, without(onlyA, func(p pair) int { return p.a }), without(onlyB, func(p pair) int { return p.b }), nil
}

// digestsApart reports whether two names differ only in digests.
func digestsApart(a, b string) bool {
	x, okA := withoutDigest(a)
	y, okB := withoutDigest(b)
	return a != b && okA && okB && x == y
}

func calledOtherwise(name string) string {
	return "called " + Quote(name) + " on the second side: the names have digests in them"
}

// pairRenamed pairs files that only one tree has and whose names contain digests.
func (w *treeWalk) pairRenamed(ctx context.Context, x, y []Entry) error {
	only := func(of, without []Entry, tree Tree) (out []hashNamed, at []*Entry) {
		for i := range of {
			e := &of[i]
			_, hashed := withoutDigest(e.Path)
			if !hashed || e.Kind != File {
				continue
			}
			if _, both := slices.BinarySearchFunc(without, e.Path, func(e Entry, path string) int { return strings.Compare(e.Path, path) }); !both {
				out = append(out, hashNamed{e.Path, func() (Blob, error) { return w.open(ctx, tree, e) }})
				at = append(at, e)
			}
		}
		return out, at
	}
	a, atA := only(x, y, w.a)
	b, atB := only(y, x, w.b)
	pairs, err := w.session(ctx).pairByContent(a, b)
	if err != nil {
		return err
	}
	w.renamed, w.taken = make(map[string]*Entry), make(map[string]bool)
	for _, p := range pairs {
		w.renamed[atA[p.a].Path], w.taken[atB[p.b].Path] = atB[p.b], true
	}
	return nil
}

func (w *treeWalk) open(ctx context.Context, tree Tree, e *Entry) (Blob, error) {
	return tree.Open(ctx, e)
}
