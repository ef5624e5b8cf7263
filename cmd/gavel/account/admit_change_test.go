package account

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// In these tests a key is its own name.
func key(name string) build.ID { return build.AccountID([]byte(name)) }

func rawKey(name string) []byte { return new(key(name))[:] }

// listOf takes entries as KEY or KEY=MACHINE.
func listOf(operator string, entries ...string) *build.Admit {
	list := &build.Admit{Operator: operator}
	for _, entry := range entries {
		name, machine, _ := strings.Cut(entry, "=")
		list, _ = list.With(build.Member{Account: key(name), Machine: machine})
	}
	return list
}

// parties takes words as the command does: NAME or KEY.pub, with or without =MACHINE.
func parties(words string) (all []party) {
	for word := range strings.FieldsSeq(words) {
		word, machine, _ := strings.Cut(word, "=")
		if name, isFile := strings.CutSuffix(word, ".pub"); isFile {
			all = append(all, party{Key: key(name), Machine: machine})
		} else {
			all = append(all, party{Name: word, Machine: machine})
		}
	}
	return all
}

// sampleRoll has the operators acme, with these entries, and beta. Ben's key is now ben-2. The workers rack, first and
// stolen are registered, joined is not, and gone was removed.
func sampleRoll(t *testing.T, acme *build.Admit) *snapshot {
	t.Helper()
	accounts := new(gavelv1.AccountsResponse)
	add := func(role, operator string, names ...string) {
		for _, name := range names {
			id, _, _ := strings.Cut(name, ".")
			accounts.Accounts = append(accounts.Accounts, &gavelv1.Account{Id: rawKey(id), Name: name, Role: role, Operator: operator, Founder: name == "first"})
		}
	}
	add("requester", "acme", "ann", "ben")
	add("requester", "beta", "bea")
	add("requester", "", "eve")
	add("worker", "acme", "rack", "first", "stolen", "joined", "gone.1234")
	var workers []*gavelv1.Worker
	for _, name := range []string{"rack", "first", "stolen", "gone"} {
		workers = append(workers, &gavelv1.Worker{Id: rawKey(name), Name: name, Operator: "acme", Machine: "m-" + name})
	}
	changed := []*gavelv1.KeyHistory{
		{Account: rawKey("ben"), Key: []byte("ben-2"), Events: []*gavelv1.KeyEvent{{OldKey: []byte("ben")}}},
		{Account: rawKey("stolen"), Key: []byte("stolen"), Revoked: true},
	}
	accounts.Admissions = &gavelv1.Admissions{Operators: [][]byte{wire.Encode(acme), wire.Encode(listOf("beta", "bea"))}}
	r, err := newSnapshot(accounts, workers, changed)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAChangeGivesAList(t *testing.T) {
	for name, c := range map[string]struct {
		before, add, drop string
		replace           bool
		want, refusal     string
	}{
		"a name and a file":              {before: "ann rack=m-rack", add: "eve new.pub w.pub=m-w", want: "ann rack=m-rack eve new w=m-w"},
		"a key twice":                    {before: "ann", add: "ann.pub eve eve.pub", want: "ann eve"},
		"a rotated key":                  {add: "ben-2.pub", want: "ben"},
		"a key listed before a rotation": {before: "ben-2", add: "ben", want: "ben"},
		"a listed key keeps its machine": {before: "w=m-w", add: "w.pub", want: "w=m-w"},
		"a worker that was half out":     {before: "ann", add: "rack", want: "ann rack=m-rack"},
		"a worker on another machine":    {before: "rack=m-rack", add: "rack.pub=other", want: "rack=m-rack"},
		"a worker without a machine":     {add: "joined", refusal: "joined=MACHINE"},
		"an unknown name":                {add: "zoe", refusal: "there is no account zoe"},
		"another operator's account":     {add: "bea", refusal: "gavel account admit beta --drop bea"},
		"two machines":                   {add: "w.pub=a w.pub=b", refusal: "named twice"},

		"the last key":              {before: "ann", drop: "ann"},
		"all keys of an account":    {before: "ann ben ben-2", drop: "ben-2.pub", want: "ann"},
		"a key without its file":    {before: "ann new", drop: shortid.Of(key("new")), want: "ann"},
		"a revoked worker":          {before: "stolen=m-stolen", drop: "stolen"},
		"a worker that never ran":   {before: "joined=m", drop: "joined"},
		"a registered worker":       {before: "rack=m-rack", drop: "rack.pub", refusal: "gavel worker remove rack"},
		"a worker of the genesis":   {before: "first=m-first", drop: "first", refusal: "gavel keys revoke first"},
		"an account of another":     {before: "ann", drop: "bea", refusal: "belongs to operator beta"},
		"a key that is not listed":  {before: "ann new", drop: "eve", refusal: shortid.Of(key("new"))},
		"both at once":              {before: "ann", add: "eve", drop: "ann", want: "eve"},
		"one account in both":       {before: "ann", add: "ann", drop: "ann.pub", refusal: "both --add and --drop"},
		"a new list keeps workers":  {before: "ann rack=m-rack joined=m", replace: true, add: "ann.pub eve.pub", want: "rack=m-rack joined=m ann eve"},
		"a new list lacks a user":   {before: "ann ben rack=m-rack", replace: true, add: "eve.pub", refusal: "gavel account admit acme --drop ann ben"},
		"a new list names a worker": {before: "rack=m-rack joined=m", replace: true, add: "rack.pub joined.pub", want: "rack=m-rack joined=m"},
	} {
		t.Run(name, func(t *testing.T) {
			before := listOf("acme", strings.Fields(c.before)...)
			before.Outside = true
			r, wanted := sampleRoll(t, before), &change{Operator: "acme", Replace: c.replace, Add: parties(c.add), Drop: parties(c.drop)}
			e, err := r.plan(wanted)
			if err != nil || c.refusal != "" {
				if c.refusal == "" || !strings.Contains(fmt.Sprint(err), c.refusal) {
					t.Fatalf("the error is %v, want %q", err, c.refusal)
				}
				return
			}
			got, err := r.edited(wanted, e)
			if want := listOf("acme", strings.Fields(c.want)...); err != nil || !got.Outside || !slices.Equal(got.Members, want.Members) {
				t.Errorf("got %+v and %v, want %+v", got, err, want)
			}
		})
	}
}

// The manual once put users and workers under one operator, and the users' builds found no machine.
func TestAUserBesideWorkersIsWarnedOf(t *testing.T) {
	for _, c := range []struct {
		before, add string
		warns       bool
	}{{"rack=m-rack", "eve", true}, {"rack=m-rack", "new.pub", true}, {"rack=m-rack", "w.pub=m-w", false}, {"ann", "eve", false}} {
		e, err := sampleRoll(t, listOf("acme", c.before)).plan(&change{Operator: "acme", Add: parties(c.add)})
		if err != nil || strings.Contains(fmt.Sprint(e.notes), "never builds") != c.warns {
			t.Errorf("%+v: got %+v and %v", c, e, err)
		}
	}
}

func TestAFullListTakesNoMore(t *testing.T) {
	var entries []string
	for i := range 512 {
		entries = append(entries, fmt.Sprint("key-", i))
	}
	r, c := sampleRoll(t, listOf("acme", entries...)), &change{Operator: "acme", Add: parties("eve")}
	e, err := r.plan(c)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.edited(c, e); !strings.Contains(fmt.Sprint(err), "513 keys") {
		t.Errorf("the error is %v", err)
	}
}

// Another admin has read the list before Ann was dropped, and sends it with Eve afterwards.
func TestAChangeThatWasOverwrittenIsSentAgain(t *testing.T) {
	for overwrites, fails := range map[int]bool{0: false, 1: false, maxSends: true} {
		stored, sends := listOf("acme", "ann", "ben"), 0
		remote := operatorList{
			read: func() (*snapshot, error) { return sampleRoll(t, stored), nil },
			write: func(list *build.Admit) error {
				stored = list
				if sends++; sends <= overwrites {
					stored = listOf("acme", "ann", "ben", "eve")
				}
				return nil
			},
		}
		r, c := sampleRoll(t, stored), &change{Operator: "acme", Drop: parties("ann")}
		e, err := r.plan(c)
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = remote.apply(c, e, r)
		_, hasAnn := stored.Member(key("ann"))
		_, hasEve := stored.Member(key("eve"))
		if (err != nil) != fails || hasAnn != fails || hasEve != (overwrites > 0) {
			t.Errorf("after %d overwrites: %v; Ann is listed: %v, Eve: %v", overwrites, err, hasAnn, hasEve)
		}
	}
}

// Without the lists, --add would send a list that has only the new keys.
func TestAnAnswerWithoutTheListsIsRefused(t *testing.T) {
	if _, err := newSnapshot(new(gavelv1.AccountsResponse), nil, nil); !strings.Contains(fmt.Sprint(err), "does not report") {
		t.Errorf("the error is %v", err)
	}
}
