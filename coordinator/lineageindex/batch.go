package lineageindex

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/bbolt"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// batch collects the index entries of several builds in memory, so that no bbolt transaction is open while blobs are read from the store.
type batch struct {
	*Index
	store  cas.Opener
	writes map[bucket]map[string][]byte
	count  int
}

func (x *Index) begin(store cas.Opener) *batch {
	b := &batch{Index: x, store: store, writes: map[bucket]map[string][]byte{}}
	for _, name := range buckets {
		b.writes[name] = map[string][]byte{}
	}
	return b
}

func (b *batch) put(in bucket, value []byte, key ...[]byte) {
	b.writes[in][string(slices.Concat(key...))] = value
	b.count++
}

// commit writes the batch, and the number of the next log item to index. After a crash, indexing resumes at that item.
func (b *batch) commit(next uint64) error {
	return b.db.Update(func(tx *bbolt.Tx) error {
		for name, writes := range b.writes {
			in := tx.Bucket([]byte(name))
			if name == bucketRuns || name == bucketResults {
				in.FillPercent = 1 // these buckets grow only at the end
			}
			for _, k := range slices.Sorted(maps.Keys(writes)) { // sorted, because bbolt takes quadratic time for any other order
				if err := in.Put([]byte(k), writes[k]); err != nil {
					return err
				}
			}
		}
		return tx.Bucket([]byte(bucketLayout)).SetSequence(next)
	})
}

// indexedRun holds a run together with its workers, action and manifests. batch.add derives the run's index entries from it.
type indexedRun struct {
	run
	worker []build.ID      // the workers that produced the result
	action *action.Action  // nil if the action is no longer in the store
	result *build.Manifest // the step's result; in a shift, only this row's part
	upheld *build.Manifest // for a refuted run: the delivered result, or nil
}

func (b *batch) add(ctx context.Context, r *indexedRun) error {
	b.put(bucketRuns, wire.Encode(&r.run), r.key[:])
	b.put(bucketResults, r.result.Bytes(), r.key[:])
	upheld, newestFirst := namesOf(r.upheld), r.key.inverted()
	for file, path := range namesOf(r.result) {
		if upheld[file] == "" {
			b.put(bucketMade, []byte(path), file[:], r.Account[:8], []byte{r.rank()}, newestFirst[:])
		}
	}
	b.addLogs(r)
	var uses []node
	for _, id := range r.worker {
		uses = append(uses, workerNode(id))
	}
	if r.Assurance.Image != "" {
		uses = append(uses, imageNode(r.Assurance.Image))
	}
	if r.action != nil && r.Assurance.Meets(assurance.Confirmed()) == nil {
		uses = append(uses, actionNode(r.Action.SHA256))
	}
	inputs, err := b.addInputs(ctx, r)
	for _, n := range append(uses, inputs...) {
		b.put(bucketUses, nil, n[:], []byte{toRun}, r.key[:])
	}
	if errors.Is(err, errGone) {
		b.put(bucketGone, wire.Encode(&r.owner), r.key[:])
		return nil
	}
	return err
}

// addInputs indexes a run's input tree and packages. It returns the nodes of the input root and, if there is one, of the package list.
func (b *batch) addInputs(ctx context.Context, r *indexedRun) ([]node, error) {
	if r.action == nil {
		return nil, errGone
	}
	day := dayOf(r.WallMillis)
	nodes := []node{blobNode(r.action.InputRoot.Sum())}
	if len(r.action.Dependencies) > 0 {
		list, err := b.addPackages(r.action.Dependencies, day)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, list)
	}
	return nodes, b.addDirectory(ctx, r.action.InputRoot, day, map[cas.Digest]bool{})
}

// addPackages indexes a list of packages, unless an earlier run had the same list. It also records the list's day of last use.
func (b *batch) addPackages(list []attest.Dependency, day uint32) (node, error) {
	h := wire.NewHasher("lineage packages")
	for _, d := range list {
		h = h.Text(d.URL)
	}
	sum := h.Sum()
	holder := blobNode(sum)
	known, err := b.markOf(sum)
	if err != nil || known.whole && known.day >= day {
		return holder, err
	}
	for i := 0; !known.whole && i < len(list); i++ {
		exact, anyVersion := packageNodes(list[i].URL)
		b.hold(holder, exact)
		b.hold(holder, anyVersion)
	}
	b.put(bucketBlobs, mark{day, true}.bytes(), sum[:])
	return holder, nil
}

func (b *batch) hold(holder, part node) { b.put(bucketUses, nil, part[:], []byte{toNode}, holder[:]) }

// addDirectory indexes the entries of a directory once, and updates the directory's day of last use. If a subdirectory is
// missing from the store, addDirectory adds it to the map `lacking`, indexes the rest, and returns errGone.
func (b *batch) addDirectory(ctx context.Context, d cas.Digest, day uint32, lacking map[cas.Digest]bool) error {
	sum := d.Sum()
	known, err := b.markOf(sum)
	switch {
	case err != nil || d.Size == 0 || known.whole && known.day >= day:
		return err
	case lacking[d]:
		return errGone
	}
	lacking[d] = true // set in advance; a fully indexed directory returns above, before the map is read
	raw, err := readBlob(ctx, b.store, d)
	if err != nil {
		return err
	}
	dir, err := tree.ParseDirectory(raw)
	if err != nil {
		return fmt.Errorf("%w: %w", errGone, err)
	}
	for i := 0; !known.whole && i < len(dir.Files); i++ {
		b.hold(blobNode(sum), blobNode(dir.Files[i].Digest.Sum()))
	}
	var gone error
	for _, sub := range dir.Directories {
		if !known.whole && sub.Digest.Size > 0 {
			b.hold(blobNode(sum), blobNode(sub.Digest.Sum()))
		}
		if err := b.addDirectory(ctx, sub.Digest, day, lacking); errors.Is(err, errGone) {
			gone = err
		} else if err != nil {
			return err
		}
	}
	b.put(bucketBlobs, mark{max(day, known.day), gone == nil}.bytes(), sum[:])
	return gone
}

// keep marks a blob as evidence of a build that settled on the given day, so that sweeps keep the blob.
func (b *batch) keep(d cas.Digest, day uint32) error {
	sum := d.Sum()
	known, err := b.markOf(sum)
	if err == nil && known.day < day {
		b.put(bucketBlobs, mark{day: day}.bytes(), sum[:]) // if the blob is also a directory, the marks of its contents are not renewed
	}
	return err
}

// mark is the entry in bucketBlobs for a blob that proofs need. Sweeps keep recently marked blobs. Other blobs have the zero mark.
type mark struct {
	day   uint32 // the settlement day of the newest build that used the blob
	whole bool   // the blob is a directory, and its whole tree is indexed
}

// dayOf converts a wall time to a day number. Days count from 1, because day 0 means that a blob has no mark.
func dayOf(wallMillis int64) uint32 { return uint32(max(0, wallMillis)/dayMillis) + 1 }

func (m mark) bytes() []byte {
	raw := binary.BigEndian.AppendUint32(nil, m.day)
	if m.whole {
		return append(raw, 1)
	}
	return raw
}

func readMark(raw []byte) mark {
	if len(raw) < 4 {
		return mark{}
	}
	return mark{binary.BigEndian.Uint32(raw), len(raw) > 4}
}

func (x *Index) storedMark(sum lineage.Sum) (m mark, err error) {
	err = x.read(func(r reading) error {
		m = readMark(r.in(bucketBlobs).Get(sum[:]))
		return nil
	})
	return m, err
}

func (b *batch) markOf(sum lineage.Sum) (mark, error) {
	if raw, ok := b.writes[bucketBlobs][string(sum[:])]; ok {
		return readMark(raw), nil
	}
	return b.storedMark(sum)
}

// errGone says that a blob is missing from the store, or is unusable. Any other read error may be temporary.
var errGone = errors.New("gone from the store")

func readBlob(ctx context.Context, store cas.Opener, d cas.Digest) ([]byte, error) {
	if d.Size == 0 {
		return nil, nil
	}
	if d.Size < 0 || d.Size > maxDirectoryBytes {
		return nil, fmt.Errorf("blob %s is %w", d, errGone)
	}
	raw, err := cas.ReadAll(ctx, store, d)
	if !cas.StoreFailed(err) && (errors.Is(err, cas.ErrNotFound) || errors.Is(err, cas.ErrDigestMismatch)) {
		return nil, fmt.Errorf("blob %s is %w", d, errGone)
	}
	return raw, err
}
