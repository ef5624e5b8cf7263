package lineageindex

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// knownWorker is a worker's name and the time of its last build. The index stores them because the farm state forgets closed workers.
type knownWorker struct {
	id         build.ID // not encoded
	Name       string
	WallMillis int64 // the time of the worker's last build; zero if it has had none
}

// Code implements wire.Record.
func (w *knownWorker) Code(c *wire.Coder) { c.String(&w.Name, math.MaxUint16); c.I64(&w.WallMillis) }

// matches reports whether text is the worker's name, its name after expiry (NAME.ID, with 8 hex digits), or at least 8 leading digits of its id.
func (w *knownWorker) matches(text string) bool {
	id := hex.EncodeToString(w.id[:])
	return text == w.Name || text == w.Name+"."+id[:8] || len(text) >= 8 && strings.HasPrefix(id, strings.ToLower(text))
}

func (b *batch) addWorkers(t *build.Transcript) {
	for i := range t.Build.Attempts {
		if p, ok := t.Party(t.Build.Attempts[i].Worker); ok {
			b.put(bucketWorkers, wire.Encode(&knownWorker{Name: p.Name, WallMillis: t.WallMillis}), p.ID[:])
		}
	}
}

// worker returns the id of the one worker that text names. It searches the index and `accounts`, and fails if none or several match.
func (x *Index) worker(text string, accounts []knownWorker) (build.ID, error) {
	found := map[build.ID]knownWorker{}
	for _, w := range accounts {
		if w.matches(text) {
			found[w.id] = w
		}
	}
	err := x.read(func(r reading) error {
		return r.in(bucketWorkers).ForEach(func(id, raw []byte) error {
			var w knownWorker
			copy(w.id[:], id)
			err := wire.Decode(raw, &w)
			if err == nil && w.matches(text) {
				found[w.id] = w
			}
			return err
		})
	})
	all := slices.SortedFunc(maps.Values(found), func(a, b knownWorker) int {
		return cmp.Or(cmp.Compare(b.WallMillis, a.WallMillis), wire.Compare32(a.id, b.id))
	})
	switch {
	case err != nil:
		return build.ID{}, err
	case len(all) == 0:
		return build.ID{}, status.Errorf(codes.NotFound, "this farm has no worker %.80q, and no earlier worker with that name has built here. To see the current workers, run gavel worker list", text)
	case len(all) == 1:
		return all[0].id, nil
	}
	var list []string
	for _, w := range all[:min(len(all), maxNamesakes)] {
		last := "no build"
		if w.WallMillis != 0 {
			last = "last build " + time.UnixMilli(w.WallMillis).UTC().Format(time.RFC3339)
		}
		list = append(list, fmt.Sprintf("%x (%s)", w.id[:8], last))
	}
	if more := len(all) - len(list); more > 0 {
		list = append(list, fmt.Sprintf("and %d earlier ones", more))
	}
	return build.ID{}, status.Errorf(codes.FailedPrecondition, "%d workers have had the name %.80q, so give the id of one: %s", len(all), text, strings.Join(list, ", "))
}

// workerNamed returns the worker that a user names. The worker may have left the farm.
func (q *question) workerNamed(text string) (build.ID, error) {
	if err := q.catchUp(); err != nil {
		return build.ID{}, err
	}
	var accounts []knownWorker
	q.Farm.FSM.Read(func(st *raftfsm.State) {
		for _, a := range st.Accounts() {
			if a.Role == escrow.Worker {
				accounts = append(accounts, knownWorker{id: a.ID, Name: a.Name})
			}
		}
	})
	return q.Index.worker(text, accounts)
}
