package account

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

const (
	// racePause is how long to wait after changing an operator's key list before reading it back. The farm accepts only
	// whole lists, so another admin who read the list before the change would overwrite it. Such a competing list normally
	// arrives well within this time.
	racePause = time.Second
	// maxSends limits how often one change is sent while other admins overwrite it.
	maxSends = 8
)

const unchanged = "nothing was changed"

// admit changes the list of keys that may act for an operator, and prints the consequences for each account that is
// added or dropped. It needs the admin's key.
func admit(ctx context.Context, f *client.Farm, term *cli.Terminal, c *change) error {
	var held *holdings
	if c.Replace || len(c.Drop) > 0 {
		held = readHoldings(ctx, f, true) // before the list, so that the list is fresh when it is sent
	}
	before, err := readSnapshot(ctx, f)
	if err != nil {
		return cli.NotDone(unchanged, err)
	}
	e, err := before.plan(c)
	if err != nil {
		return cli.Refused(fmt.Errorf("%s: %w", unchanged, err))
	}
	remote := operatorList{
		read: func() (*snapshot, error) { return readSnapshot(ctx, f) },
		write: func(list *build.Admit) error {
			_, err := f.Do(ctx, build.TypeAdmit, list)
			if err == nil && !c.Replace {
				retry.Pause(ctx, racePause+rand.N(racePause/2)) // the random part keeps two admins from meeting again
			}
			return err
		},
	}
	list, after, err := remote.apply(c, e, before)
	if err != nil {
		return err
	}
	term.Say("operator %s: %s", c.Operator, words.Count(len(list.Members), "key"))
	sayAdded(ctx, f, term, c, e, after)
	lines := slices.Concat(e.notes, replacedLines(c, e, before))
	if len(e.drop) > 0 {
		lines = append(lines, reportAfterDrop(ctx, f, held, after).droppedLines(c.Operator, e.drop)...)
	}
	for _, w := range after.admissions.GetUnlistedWorkers() {
		if w.Operator == c.Operator {
			lines = append(lines, "warning: "+unlistedWorker(w))
		}
	}
	say(term, lines)
	return nil
}

func say(term *cli.Terminal, lines []string) {
	for _, line := range lines {
		term.Say("%s", line)
	}
}

// operatorList reads and writes an operator's key list in the farm.
type operatorList struct {
	read  func() (*snapshot, error)
	write func(*build.Admit) error
}

// apply sends an operator's edited key list to the farm. It returns that list, and the farm's state as last read.
//
// Another admin may overwrite the list at the same time. So apply reads the list back, and repeats the edit until the
// farm has it, at most maxSends times. A change that replaces the whole list is sent only once, because the last
// replacement should win.
func (o operatorList) apply(c *change, e *edit, r *snapshot) (*build.Admit, *snapshot, error) {
	for sends := 0; ; sends++ {
		list, err := r.edited(c, e)
		switch {
		case err != nil:
			return nil, nil, cli.Refused(fmt.Errorf("%s: %w", unchanged, err))
		case r.has(list):
			return list, r, nil
		case sends == maxSends:
			return nil, nil, fmt.Errorf("somebody else keeps changing the keys of %s, and has undone this change %d times: run the command again later", c.Operator, sends)
		}
		if err := o.write(list); err != nil {
			return nil, nil, cli.NotDone(unchanged, err)
		}
		r, err = o.read()
		if err != nil {
			return nil, nil, fmt.Errorf("the keys of %s were changed, but could not be read again: %w", c.Operator, err)
		}
		if c.Replace {
			return list, r, nil
		}
	}
}

// sayAdded prints the accounts that --add has admitted, each with its key's fingerprint. Anybody can open an account
// under a free name, so the admin should compare the fingerprint with the newcomer's.
func sayAdded(ctx context.Context, f *client.Farm, term *cli.Terminal, c *change, e *edit, r *snapshot) {
	if c.Replace {
		return
	}
	for _, m := range e.add {
		a := r.accounts[m.Account]
		if a == nil {
			term.Say("the key %s is admitted, and has no account yet", keys.Fingerprint(m.Account))
			continue
		}
		answer, _ := f.Farm().Keys(ctx, &gavelv1.KeysRequest{Name: a.Name}) // an error costs only the fingerprint
		if found := answer.GetKeys(); len(found) == 1 {
			term.Say("%s is admitted, with the key %s", a.Name, keys.Fingerprint(keys.ID(found[0].Key)))
		} else {
			term.Say("%s is admitted", a.Name)
		}
	}
}

// replacedLines returns messages about the effects of replacing an operator's whole key list, such as the workers that
// stay.
func replacedLines(c *change, e *edit, before *snapshot) (lines []string) {
	if !c.Replace {
		return nil
	}
	if len(e.kept) > 0 {
		lines = append(lines, fmt.Sprintf("%s keeps its workers: %s", c.Operator, firstNames(before.names(e.kept), len(e.kept), shownWorkers)))
	} else {
		lines = append(lines, fmt.Sprintf("this list replaces all keys that %s had before", c.Operator))
	}
	return lines
}
