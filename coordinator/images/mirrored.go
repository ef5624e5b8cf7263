package images

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/coordinator/mirror"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/ociimage"
)

const (
	// maxRevisionBytes limits the size of a revision. It is enough for the record of an image with thousands of layers.
	maxRevisionBytes = 512 << 10
	// useEvery is how often an image's last-use time is sent to the other coordinators.
	useEvery = admission / 4
)

// revision is the latest change to one file of the registry. Revisions are stored in revisions/, and stay there after
// the file is removed, so that a coordinator that missed the removal does not bring the file back.
type revision struct {
	// Version is higher than the version of every change that completed earlier. It follows the wall clock where possible,
	// so the later of two concurrent changes wins.
	Version        uint64          `json:"version"`
	Content        json.RawMessage `json:"content,omitempty"` // empty if the file is removed
	UsedWallMillis int64           `json:"used_wall_millis,omitempty"`
}

// storedRevision is a revision's file. Earlier releases wrote no checksum.
type storedRevision struct {
	revision
	Sum uint32 `json:"crc32,omitempty"`
}

func (v revision) sum() uint32 {
	raw, _ := json.Marshal(v) // it fails only if writing does too
	return crc32.ChecksumIEEE(raw)
}

// mirrored is the registry as a mirror.Local. Its keys are the paths of files in the registry.
type mirrored struct {
	registry *Registry
	mirrored *mirror.Store
	changed  []string // keys that the running change has written; guarded by registry.changing

	mu        sync.Mutex // guards revisions and their files; never held during a call of a peer
	revisions map[string]revision
}

var fileKeys = lazyregexp.New(`^(records/[0-9a-f]{64}|(names|allowed)/[0-9a-f]{2,240})\.json$`)

// Mirror registers the registry with a mirror, which copies its changes between the coordinators. Call it before the
// registry is used.
func (r *Registry) Mirror(ctx context.Context, with *mirror.Mirror) error {
	m := &mirrored{registry: r, revisions: map[string]revision{}}
	for _, kind := range []string{"records", "names", "allowed"} {
		if err := m.load(ctx, kind); err != nil {
			return fmt.Errorf("opening the image registry: %w", err)
		}
	}
	m.mirrored, r.mirrored = with.Add("images", m, 0), m
	return errors.Join(disk.SyncDir(m.revisionFile("")), disk.SyncDir(r.dir))
}

func (m *mirrored) file(key string) string         { return filepath.Join(m.registry.dir, key) }
func (m *mirrored) revisionFile(key string) string { return m.file("revisions/" + key) }

func keyOf(file string) string { return filepath.Base(filepath.Dir(file)) + "/" + filepath.Base(file) }

// load reads the revisions of one directory, and finishes a change that a crash has interrupted.
// A file from before mirroring has version 1.
func (m *mirrored) load(ctx context.Context, kind string) error {
	each := func(dir string, do func(key string) error) error {
		return disk.Walk(ctx, dir, func(_ string, info fs.FileInfo) error {
			if key := kind + "/" + info.Name(); fileKeys.MatchString(key) {
				return do(key)
			}
			return nil
		})
	}
	return errors.Join(os.MkdirAll(m.revisionFile(kind), 0o755), each(m.file(kind), func(key string) error {
		content, err := os.ReadFile(m.file(key))
		m.revisions[key] = revision{Version: 1, Content: content}
		return err
	}), each(m.revisionFile(kind), func(key string) error {
		raw, err := os.ReadFile(m.revisionFile(key))
		if err != nil {
			return err
		}
		var v storedRevision
		if json.Unmarshal(raw, &v) == nil && v.Version > 0 && (v.Sum == 0 || v.Sum == v.sum()) {
			return m.apply(key, v.revision)
		}
		// The file itself stands for its revision, and a peer's revision replaces it.
		m.registry.Damaged = append(m.registry.Damaged, fmt.Errorf("the file %s is damaged", m.revisionFile(key)))
		return os.Remove(m.revisionFile(key))
	}))
}

// apply writes or removes a file of the registry, so that the file matches the revision.
func (m *mirrored) apply(key string, v revision) error {
	file := m.file(key)
	if len(v.Content) == 0 {
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	} else {
		if !bytes.Equal(v.Content, m.revisions[key].Content) {
			if err := m.registry.write(file, v.Content); err != nil {
				return err
			}
		}
		used := time.UnixMilli(v.UsedWallMillis)
		if err := os.Chtimes(file, used, used); err != nil {
			return err
		}
	}
	m.revisions[key] = v
	return nil
}

// store saves and applies a revision, unless a newer one is known. The caller must hold m.mu.
func (m *mirrored) store(key string, v revision) error {
	if v.Version <= m.revisions[key].Version {
		return nil
	}
	if err := m.registry.write(m.revisionFile(key), storedRevision{v, v.sum()}); err != nil {
		return err
	}
	return m.apply(key, v)
}

// revise creates and applies a new revision of a file on this machine. A nil content removes the file.
func (m *mirrored) revise(file string, content any, usedWallMillis int64) (err error) {
	key, v := keyOf(file), revision{UsedWallMillis: usedWallMillis}
	if content != nil {
		if v.Content, err = json.Marshal(content); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	v.Version = max(m.revisions[key].Version+1, uint64(time.Now().UnixNano()))
	if err := m.store(key, v); err != nil {
		return err
	}
	m.changed = append(m.changed, key)
	return nil
}

// set writes a file of the registry. Call it only inside Registry.change.
func (r *Registry) set(file string, content any) error {
	if r.mirrored == nil {
		return r.write(file, content)
	}
	return r.mirrored.revise(file, content, 0)
}

// remove removes a file of the registry. Call it only inside Registry.change.
func (r *Registry) remove(file string) error {
	if r.mirrored == nil {
		return os.Remove(file)
	}
	return r.mirrored.revise(file, nil, 0)
}

// recordUse sets an image's last-use time to now. Call it only inside Registry.change.
func (r *Registry) recordUse(img *Image) error {
	now, file := time.Now(), r.recordFile(img.Config.Hash)
	if r.mirrored == nil {
		return os.Chtimes(file, now, now)
	}
	if due, err := r.unusedFor(img, useEvery); err != nil || !due {
		return err
	}
	img, err := r.record(img.Config.Hash) // with its newest digests
	if err != nil {
		return err
	}
	return r.mirrored.revise(file, img, now.UnixMilli())
}

// replicate copies the files that the current change has written to the other coordinators. It returns once a majority has
// them.
func (r *Registry) replicate(ctx context.Context) error {
	if r.mirrored == nil {
		return nil
	}
	err := r.mirrored.mirrored.Spread(ctx, r.mirrored.changed...)
	if err == nil {
		r.mirrored.changed = nil
	}
	return err
}

// Refresh fetches the changes that were made at other coordinators. Call it before Find, NamesOf or List if their
// result must include those changes.
func (r *Registry) Refresh(ctx context.Context) error {
	if r.mirrored == nil {
		return nil
	}
	return r.mirrored.mirrored.FetchAll(ctx)
}

// Fetch gets the latest record of one image from the other coordinators, and returns that image. root is the image's
// digest.
func (r *Registry) Fetch(ctx context.Context, root string) (*Image, error) {
	if key := "records/" + strings.TrimPrefix(root, "sha256:") + ".json"; r.mirrored != nil && fileKeys.MatchString(key) {
		if err := r.mirrored.mirrored.Fetch(ctx, key); err != nil {
			return nil, err
		}
	}
	return r.Find(root)
}

// Needed returns the hashes of the blobs of all images.
func (r *Registry) Needed() (map[string]bool, error) {
	all, err := r.records()
	needed := map[string]bool{}
	for _, img := range all {
		for _, d := range img.Blobs() {
			needed[d.Hash] = true
		}
	}
	return needed, err
}

func (m *mirrored) Version(key string, _ time.Time) (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.revisions[key].Version, nil
}

func (m *mirrored) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := m.revisions[key]
	if !ok {
		return nil, 0, cas.ErrNotFound
	}
	raw, err := json.Marshal(v)
	if err != nil {
		return nil, 0, err
	}
	return mirror.Bytes(raw)
}

func (m *mirrored) Put(ctx context.Context, items []mirror.Item) error {
	collected := map[string]time.Time{} // when the image of a blob was removed
	for _, item := range items {
		raw, err := item.ReadAll(maxRevisionBytes)
		if err != nil {
			return err
		}
		v, ok := decodeRevision(item.Key, raw)
		if !ok {
			return fmt.Errorf("the update of %.80q in the image registry is malformed", item.Key)
		}
		m.mu.Lock()
		old := m.revisions[item.Key]
		err = m.store(item.Key, v)
		m.mu.Unlock()
		if err != nil {
			return err
		}
		var gone Image
		if len(v.Content) == 0 && v.Version > old.Version && strings.HasPrefix(item.Key, "records/") && json.Unmarshal(old.Content, &gone) == nil {
			for _, d := range gone.Blobs() {
				collected[d.Hash] = time.Unix(0, int64(v.Version))
			}
		}
	}
	if len(collected) == 0 || m.registry.Collected == nil {
		return nil
	}
	needed, err := m.registry.Needed()
	if err != nil {
		return err
	}
	// A blob that was used after the collection may belong to an image that is being uploaded.
	return m.registry.Collected(ctx, func(hash string, used time.Time) bool { return !needed[hash] && used.Before(collected[hash]) })
}

// decodeRevision reads another coordinator's revision, and checks that it belongs to its key.
func decodeRevision(key string, raw []byte) (v revision, ok bool) {
	if !fileKeys.MatchString(key) || json.Unmarshal(raw, &v) != nil {
		return v, false
	}
	if len(v.Content) == 0 {
		return v, true
	}
	if strings.HasPrefix(key, "names/") {
		var x name
		return v, json.Unmarshal(v.Content, &x) == nil && (ociimage.CheckName(x.Name) == nil || isPulled(x.Name)) && key == "names/"+fileOf(x.Name)
	}
	if strings.HasPrefix(key, "allowed/") {
		var a allowance
		ok = json.Unmarshal(v.Content, &a) == nil
		usual, err := ociimage.ParsePrefix(a.Prefix)
		return v, ok && err == nil && usual == a.Prefix && key == "allowed/"+fileOf(usual)
	}
	var img Image
	ok = json.Unmarshal(v.Content, &img) == nil && key == "records/"+img.Config.Hash+".json"
	for _, d := range img.Blobs() {
		ok = ok && d.Validate() == nil
	}
	return v, ok
}

func (m *mirrored) List(_ context.Context, visit func(mirror.Stamp) error) error {
	m.mu.Lock()
	all := maps.Clone(m.revisions)
	m.mu.Unlock()
	for key, v := range all {
		if err := visit(mirror.Stamp{Key: key, Version: v.Version}); err != nil {
			return err
		}
	}
	return nil
}
