package storage

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"gavel/coordinator/members"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// keeperFarm is coordinators that differ only in "retain".
type keeperFarm struct {
	*testing.T
	dir     string
	ruled   bool
	agreed  build.Retention
	engines map[build.ID]*kv.DB // of the members
	running map[build.ID]*Keeper
}

func newKeeperFarm(t *testing.T, founders ...byte) *keeperFarm {
	f := &keeperFarm{T: t, dir: t.TempDir(), engines: map[build.ID]*kv.DB{}, running: map[build.ID]*Keeper{}}
	for _, n := range founders {
		f.engines[build.ID{n}] = kvtest.Open(t)
	}
	return f
}

func (f *keeperFarm) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *keeperFarm) members() (all []members.Member) {
	for _, id := range slices.SortedFunc(maps.Keys(f.engines), wire.Compare32) {
		all = append(all, members.Member{ID: id, Standing: members.Counting})
	}
	return all
}

// start starts a coordinator, which joins if it is no member.
func (f *keeperFarm) start(n byte, retain string) {
	id := build.ID{n}
	newcomer := f.engines[id] == nil
	if newcomer {
		f.engines[id] = kvtest.Open(f)
	}
	keys, err := ParseKeys(retain, "", "", "")
	f.check(err)
	f.running[id] = NewKeeper(id, keys, f.members)
	f.check(f.running[id].Load(f.engines[id], f.file(n), newcomer))
}

func (f *keeperFarm) file(n byte) string { return filepath.Join(f.dir, fmt.Sprint(n)) }

func (f *keeperFarm) remove(n byte) {
	delete(f.engines, build.ID{n})
	delete(f.running, build.ID{n})
}

// then lets all exchange what they know, and wants one period at all of them.
func (f *keeperFarm) then(what, want string) {
	f.Helper()
	for range 2 {
		for id, k := range f.running {
			if !f.ruled {
				records := map[build.ID][]byte{}
				for other, k := range f.running {
					records[other] = k.Record()
				}
				f.check(k.Hear(records))
			} else if m, err := k.Follow(f.agreed); m != nil {
				f.agreed.State(id, m, func(id build.ID) bool { return f.engines[id] != nil })
			} else {
				f.check(err)
			}
		}
	}
	for id, k := range f.running {
		if got := k.Now().Texts()["retain"]; got != want {
			f.Fatalf("%s: coordinator %d keeps blobs for %s, want %s", what, id[0], got, want)
		}
	}
}

func TestTheRetentionOutlastsItsFounder(t *testing.T) {
	for _, ruled := range []bool{false, true} {
		f := newKeeperFarm(t, 1)
		f.ruled = ruled
		f.start(1, "36h")
		f.start(2, "")
		f.then("a newcomer has no default", "36h")
		f.start(1, "900d")
		f.then("one lengthens", "900d")
		f.start(3, "2d")
		f.remove(1)
		f.then("a join and a removal", "900d")
		f.remove(3)
		f.start(2, "")
		if p := f.running[build.ID{2}].Now(); p.Blobs != 900*keeperDay || p.Proofs != 365*keeperDay || p.Logs != 0 || p.Lease != 3*time.Hour {
			t.Errorf("the last coordinator starts with %+v", p)
		}
		f.ruled = true
		f.then("the newest rules", "900d")
		began := time.Now().Truncate(time.Millisecond)
		f.start(2, "90m")
		f.then("a changed key", "1h30m")
		f.start(2, "90m")
		if f.running[build.ID{2}].Now().Shortened.Before(began) {
			t.Error("a start forgets that the period got shorter")
		}
	}
}

// A coordinator without keys took the default of 30 days when its engine was replaced, and swept a farm that keeps everything.
func TestTheRetentionOutlastsTheEngine(t *testing.T) {
	f, last := newKeeperFarm(t, 1), build.ID{2}
	f.start(1, "forever")
	f.start(2, "")
	f.then("a join", "forever")
	f.remove(1)
	f.check(os.WriteFile(f.file(2), []byte("damaged"), 0o600))
	if err := NewKeeper(last, build.Periods{}, f.members).Load(kvtest.Open(t), f.file(2), false); err == nil {
		t.Error("it starts without any record")
	}
	f.start(2, "") // mends the copy
	f.engines[last] = kvtest.Open(t)
	f.start(2, "")
	f.then("an empty engine", "forever")
}

// The message called the copy damaged, and told the admin to delete it.
func TestALackOfDescriptorsIsNoDamagedCopy(t *testing.T) {
	f, db := newKeeperFarm(t, 1), kvtest.Open(t)
	faults.WithoutDescriptors(t, func() {
		if err := NewKeeper(build.ID{1}, build.Periods{}, f.members).Load(db, f.file(1), false); !errors.Is(err, syscall.EMFILE) {
			t.Error(err)
		}
	})
}

// The first coordinator to state its keys under the newest rules forgot the others', and kept everything until they had too.
func TestASwitchOfRulesKeepsThePeriods(t *testing.T) {
	f := newKeeperFarm(t, 1, 2)
	f.start(1, "900d")
	f.start(2, "90d")
	f.then("the older rules", "900d")
	delete(f.running, build.ID{2})
	f.ruled = true
	f.then("2 has not stated its keys yet", "900d")
	f.start(1, "36h")
	f.then("the key of 2 still counts", "90d")
	f.start(2, "90d")
	f.then("2 has stated them, and what it has kept", "900d")
}

func TestNothingGoesBesideAnEarlierRelease(t *testing.T) {
	f := newKeeperFarm(t, 1, 2)
	f.start(2, "36h")
	f.then("1 runs an earlier release", "forever")
	f.start(1, "")
	f.then("1 has kept blobs for the default time", "30d")

	f = newKeeperFarm(t, 1)
	f.start(2, "")
	f.remove(1)
	f.then("nobody has told the newcomer", "forever")
}

// The oracle is the rule as the manual has it.
func TestRandomOperatorsAgreeWithTheOracle(t *testing.T) {
	texts := []string{"", "2d", "30d", "900d", "forever"} // ascending
	for seed := range uint64(3) {
		r, f := rand.New(rand.NewPCG(seed, 47)), newKeeperFarm(t, 1)
		keys, inForce, last := map[byte]int{1: 2}, 2, byte(1)
		f.start(1, texts[2])
		f.then("the start", texts[2])
		for step := range 30 {
			f.ruled = step >= 15*int(seed)
			f.then("the rules", texts[inForce])
			n, key := slices.Sorted(maps.Keys(keys))[r.IntN(len(keys))], r.IntN(len(texts))
			switch what := r.IntN(6); {
			case what == 0 && len(keys) > 1:
				f.remove(n)
				delete(keys, n)
			case what == 1:
				last++
				keys[last], inForce = key, max(inForce, key)
				f.start(last, texts[key])
			default:
				changed := key != 0 && key != keys[n]
				keys[n] = key
				if changed {
					inForce = slices.Max(slices.Collect(maps.Values(keys)))
				}
				f.start(n, texts[key])
			}
			f.then("a step", texts[inForce])
		}
	}
}

func FuzzHear(f *testing.F) {
	var r build.Retention
	r.State(build.ID{2}, &build.Retain{Keys: defaults}, func(build.ID) bool { return true })
	f.Add(wire.Encode(&r))
	f.Fuzz(func(t *testing.T, raw []byte) {
		farm := newKeeperFarm(t, 1, 2)
		farm.start(1, "90d")
		k := farm.running[build.ID{1}]
		farm.check(k.Hear(map[build.ID][]byte{{2}: raw}))
		if k.Now().Blobs != 0 && k.Now().Blobs < 90*keeperDay {
			t.Errorf("a peer has shortened the period to %v, below this coordinator's key", k.Now().Blobs)
		}
	})
}
