package python

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"gavel/internal/deps/fetch"
	"gavel/internal/display/words"
)

// choice holds the files that a build gets for one requirement.
type choice struct {
	*requirement
	files []*offer
	// narrowed says that files for other versions of Python were left out.
	narrowed bool
}

// choose returns the files for a requirement that pip may install on Linux: its wheels, or the
// source archive if there is none.
func (f *finder) choose(ctx context.Context, q *requirement, c *scope) (*choice, error) {
	there := f.find(ctx, q, c)
	out := &choice{requirement: q}
	wanted := c.formats.formatOf(q.name)
	var failed error
	for _, kind := range []format{wheel, source} {
		for _, o := range there.offers {
			if o.format() != kind || wanted != either && wanted != kind {
				continue
			}
			if o.can&q.needed == 0 {
				out.narrowed = out.narrowed || o.can != 0 && o.can&q.made == 0 && o.matchesHash(q.sums) != no
				continue
			}
			switch known, err := f.hasRequiredHash(ctx, q, o); {
			case ctx.Err() != nil:
				return nil, ctx.Err()
			case err != nil && failed == nil:
				failed = fmt.Errorf("the package's file %s cannot be fetched: %w", o.file.name, err)
			case known:
				out.addOffer(o)
			}
		}
		if len(out.files) > 0 {
			return out, nil
		}
	}
	if failed == nil {
		failed = q.explainNoFile(there, wanted, f.on)
	}
	return nil, fmt.Errorf("%s names %s, but %w", q.place(), q.label(), failed)
}

func (o *offer) format() format {
	if o.file.tags != nil {
		return wheel
	}
	return source
}

// matchesHash reports whether the offered file has one of the given hashes. The result is maybe if the index gives no hash
// of the same kind.
func (o *offer) matchesHash(sums []fetch.Sum) verdict {
	answer := maybe
	for _, has := range o.sums {
		if slices.Contains(sums, has) {
			o.sum = has
			return yes
		}
		if slices.ContainsFunc(sums, func(s fetch.Sum) bool { return s.Kind == has.Kind }) {
			answer = no
		}
	}
	return answer
}

// addOffer adds a file to the choice. If the choice already has the same file, the offer only adds download sources. A file
// with the same name but another hash is dropped, because pip accepts either.
func (c *choice) addOffer(o *offer) {
	for _, known := range c.files {
		if known.file.name == o.file.name {
			if known.sum == o.sum {
				known.places = append(known.places, o.places...)
			}
			return
		}
	}
	c.files = append(c.files, o)
}

// explainNoFile returns an error that explains why no file was found for a requirement.
func (q *requirement) explainNoFile(there *searchResult, wanted format, on machine) error {
	where := words.Paths(there.looked)
	var named, hashed []string
	for _, o := range there.offers {
		named = append(named, o.file.name)
		if o.matchesHash(q.sums) == yes {
			hashed = append(hashed, o.file.name)
		}
	}
	switch {
	case len(hashed) > 0 && wanted != either:
		return fmt.Errorf("the options --no-binary and --only-binary exclude all its files: %s", words.Paths(hashed))
	case len(hashed) > 0:
		return fmt.Errorf("none of its files suits this build's Python version on Linux/%s: %s", on, words.Paths(hashed))
	case there.err != nil:
		return there.err
	case len(named) > 0:
		return replaced{fmt.Errorf("no file on %s has a hash from the lock file. The index now has %s: the files were replaced or removed after the lock file was written", where, words.Paths(named))}
	case len(there.looked) == 0:
		return errors.New("your pip settings specify no index to search (no-index)")
	case there.absent == len(there.looked):
		return fmt.Errorf("%s does not list this package: check whether the package comes from an index that is missing in your pip settings", where)
	}
	return fmt.Errorf("%s has no file of this version: the version was removed after the lock file was written, or comes from another index", where)
}

// replaced is the error for locked files that an index has stopped serving. It matches fetch.ErrReplaced.
type replaced struct{ error }

func (replaced) Is(target error) bool { return target == fetch.ErrReplaced }
