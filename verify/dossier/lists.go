package dossier

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"gavel/verify/logleaves"
)

// With returns a Farm for the newest status list, chosen from f's list and the given lists. Each list must be valid. The newest
// list must contain the entries of all other lists, except entries that were lost in a recovery.
func (f *Farm) With(lists ...[]byte) (*Farm, error) {
	for _, raw := range lists {
		given, err := OpenFarm(f.opened.trust, raw)
		if err != nil {
			return nil, fmt.Errorf("the status list that you gave or fetched is not usable: %w", err)
		}
		had, has := f.Status, given.Status
		newer := has.Size > had.Size || has.Size == had.Size && !given.SignedAt.Before(f.SignedAt)
		switch {
		case newer && continues(has.Events, had.Events), has.Size >= had.Size && given.Recovery != nil && f.Recovery == nil:
			given.replaced = cmp.Or(f.replaced, f)
			f = given
		case !continues(had.Events, has.Events), has.Size > had.Size && f.Recovery == nil: // a list from before a recovery may be longer than a later list
			if why := explainContradiction(f, given); why != nil {
				return nil, why
			}
			return nil, errors.New("the status lists contradict each other: the newer list lacks some entries of the older list")
		}
	}
	return f, nil
}

func continues(later, earlier []logleaves.Event) bool {
	return len(later) >= len(earlier) && slices.EqualFunc(later[:len(earlier)], earlier, sameEvent)
}

func sameEvent(a, b logleaves.Event) bool { return a.Leaf == b.Leaf && bytes.Equal(a.Entry, b.Entry) }

// newest returns the newest of the status lists. With only one list or no genesis, it returns the first list, and leaves its verification to Check.
func newest(t *Trust, lists [][]byte) ([]byte, error) {
	if len(lists) == 1 || t.Genesis == nil {
		return lists[0], nil
	}
	f, err := OpenFarm(t, lists[0])
	if err == nil {
		f, err = f.With(lists[1:]...)
	}
	if err != nil {
		return nil, err
	}
	return f.opened.files.Status, nil
}
