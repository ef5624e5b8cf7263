package receivedresults

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/bbolt"

	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// bucketRows records cache hits on other accounts' builds. It maps account ‖ build ‖ row to the wall time of the
// last hit. Numbers have 8 bytes, big-endian. A recorded hit lets the account prove the result later.
var bucketRows = []byte("rows")

// Row identifies one action of a build. Its index is -1 unless the build is a shift, which has many actions.
type Row struct {
	Build build.ID
	Row   int
}

type rowKey [32 + 32 + 8]byte

func (r Row) key(account build.ID) rowKey {
	return rowKey(binary.BigEndian.AppendUint64(slices.Concat(account[:], r.Build[:]), uint64(r.Row)))
}

// noteRow records that the cache has served an account the result of another account's action. The record is written
// within a second.
func (b *Book) noteRow(account build.ID, r Row, wallMillis int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rows[r.key(account)] = wallMillis
	b.flushSoon()
}

// noteHit adds the action that was hit to the account's record for that build (see Note). The record is written within
// a second.
func (b *Book) noteHit(account build.ID, hit Row, wallMillis int64) {
	r, bit := record{millis: wallMillis, how: Cached}, min(max(hit.Row+1, 0), build.MaxRows)
	r.rows[bit/8] = 1 << (bit % 8)
	b.mu.Lock()
	defer b.mu.Unlock()
	k := keyOf(account, hit.Build, wallMillis)
	b.pending[k] = b.pending[k].merge(r)
	b.flushSoon()
}

// hitsSince returns the actions whose results a cache has served to an account since the given wall time. Records are
// kept per build and hour. So the list may include earlier hits from the same hour, and may repeat an action once per
// hour.
func (b *Book) hitsSince(account build.ID, wallMillis int64) (hits []lineage.Step, _ error) {
	err := b.scan(account, wallMillis, func(id build.ID, r record) {
		for bit := range 8 * len(r.rows) {
			if r.rows[bit/8]&(1<<(bit%8)) != 0 {
				hits = append(hits, lineage.Step{Build: id, Row: bit - 1})
			}
		}
	})
	return hits, err
}

// putRows stores the time of the last hit for each row. It skips a row that already has a hit on the same day, so that
// most builds cause no write.
func putRows(in *bbolt.Bucket, rows map[rowKey]int64) error {
	keys := make([]rowKey, 0, len(rows))
	for k, millis := range rows {
		if old := in.Get(k[:]); len(old) != 8 || int64(binary.BigEndian.Uint64(old))/(24*hourMillis) < millis/(24*hourMillis) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b rowKey) int { return slices.Compare(a[:], b[:]) })
	for _, k := range keys {
		if err := in.Put(k[:], binary.BigEndian.AppendUint64(nil, uint64(rows[k]))); err != nil {
			return err
		}
	}
	return nil
}

// GivenRows returns those of the given rows whose results the cache has served to the account. It knows only rows of
// other accounts' builds.
func (b *Book) GivenRows(account build.ID, rows []Row) (given []Row, err error) {
	if len(rows) == 0 {
		return nil, nil
	}
	if err := b.flush(); err != nil {
		return nil, err
	}
	err = b.db.View(func(tx *bbolt.Tx) error {
		for _, r := range rows {
			if k := r.key(account); tx.Bucket(bucketRows).Get(k[:]) != nil {
				given = append(given, r)
			}
		}
		return nil
	})
	return given, err
}

// ForgetRows deletes old records of the hits that GivenRows reports. It works in small transactions, so that new
// answers need not wait.
func (b *Book) ForgetRows(old func(account build.ID, wallMillis int64) bool) error {
	for from := []byte{0}; from != nil; {
		err := b.db.Update(func(tx *bbolt.Tx) error {
			var stale [][]byte
			c := tx.Bucket(bucketRows).Cursor()
			k, millis := c.Seek(from)
			for n := 0; k != nil && n < forgetRows; n++ {
				if len(k) != len(rowKey{}) || len(millis) != 8 || old(build.ID(k), int64(binary.BigEndian.Uint64(millis))) {
					stale = append(stale, slices.Clone(k))
				}
				k, millis = c.Next()
			}
			from = slices.Clone(k)
			for _, k := range stale {
				if err := tx.Bucket(bucketRows).Delete(k); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// forgetRows is how many records ForgetRows looks at in one transaction.
const forgetRows = 10_000

// Answer is a served result that has no verdict yet, or a direct answer that the farm did not confirm.
type Answer struct {
	Account   build.ID
	Action    cas.Digest // as the farm builds it
	Manifest  *build.Manifest
	Worker    build.ID // of a direct answer
	Signature []byte
	Fallen    bool
	Instead   Row // that has another result; its build is zero if the farm could not build the action
}

// Provisional returns, for all accounts, the answers that have no verdict yet and the direct answers that were not
// confirmed. The caller must not modify them.
func (b *Book) Provisional() (out []Answer) {
	add := func(e *entry) {
		a := Answer{Account: e.account, Action: e.action, Manifest: &e.manifest, Worker: e.worker, Signature: e.signature, Fallen: e.fallen, Instead: Row{Row: int(e.row)}}
		copy(a.Instead.Build[:], e.build)
		out = append(out, a)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.open {
		add(e)
	}
	for _, e := range b.fallen {
		add(e)
	}
	return out
}
