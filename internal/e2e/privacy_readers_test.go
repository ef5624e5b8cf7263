package e2e

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/cas"
)

// searchAs returns the canaries in all that a reader can get.
func (m *machine) searchAs(r reader) findings {
	v := &view{t: m.t, searcher: m.searcher, found: findings{}}
	switch r {
	case anyWorker:
		m.readWorkers(v)
	case builds:
		m.readSeen(v, "Bazel's console", m.console)
		m.readLogs(v, m.owner, m.ownerKey())
		m.readLogs(v, m.customer, m.customerKey())
	case otherAccount:
		m.readLogs(v, m.customer, m.customerKey())
		m.readAsAccount(v)
		m.readPages(v, m.logIn())
	case localUser:
		m.readFilesAs(v, m.stranger)
		m.readPorts(v)
		m.readPages(v, nil)
	case public:
		m.readPublished(v)
		m.readPages(v, nil)
	}
	return v.found
}

// readWorkers searches the directory of each worker. A worker's key lies elsewhere, so no key may be found here.
func (m *machine) readWorkers(v *view) {
	for _, dir := range must(filepath.Glob(m.farm.Dir + "/worker-*"))(m.t) {
		v.readTree(dir)
	}
	for d, content := range m.workersBlobs() {
		v.read("a worker's blob "+d.String(), content)
	}
}

// workersBlobs returns the small blobs that the workers have fetched. An entry of a pack's list is a SHA-256, an offset and
// a size, as in package cas/pack.
func (m *machine) workersBlobs() map[cas.Digest][]byte {
	blobs := map[cas.Digest][]byte{}
	for _, list := range must(filepath.Glob(m.farm.Dir + "/worker-*/cache/packs/*.list"))(m.t) {
		entries := must(os.ReadFile(list))(m.t)
		pack := must(os.ReadFile(strings.TrimSuffix(list, "list") + "pack"))(m.t)
		for entry := range slices.Chunk(entries, 40) {
			content := pack[binary.LittleEndian.Uint32(entry[32:]):][:binary.LittleEndian.Uint32(entry[36:])]
			d := cas.Of(content)
			if d.Sum() != [32]byte(entry) {
				m.t.Fatalf("cannot read %s: its entry %x is for other bytes", list, entry)
			}
			blobs[d] = content
		}
	}
	if len(blobs) == 0 {
		m.t.Fatal("the workers have no packs")
	}
	return blobs
}

// readLogs searches what a user's own builds have seen. Bazel's builds have no log, but print to its console.
func (m *machine) readLogs(v *view, u *user, key string) {
	for _, b := range m.buildsOf(key) {
		if id := hex.EncodeToString(b.Id); !m.bazelBuilds[id] {
			m.readSeen(v, "the log of "+id[:8], u.gavel("gavel logs "+id))
		}
	}
}

var seenBlock = regexp.MustCompile(`(?m)^seen:\n([A-Za-z0-9+/=\n]+):end$`)

// readSeen searches a text that must have the whole output of lookScript.
func (m *machine) readSeen(v *view, place, text string) {
	blocks := seenBlock.FindAllStringSubmatch(text, -1)
	if len(blocks) != strings.Count(lookScript, "seen:") {
		m.t.Errorf("cannot search %s: it has %d blocks: %.1000s", place, len(blocks), text)
	}
	for _, block := range blocks {
		v.read(place, must(base64.StdEncoding.DecodeString(block[1]))(m.t))
	}
	v.read(place, []byte(seenBlock.ReplaceAllString(text, "")))
}

// readFilesAs searches each file of the machine that a user can open, also in a directory that she cannot list.
func (m *machine) readFilesAs(v *view, u *user) {
	kinds := map[string]fs.FileMode{}
	walk(m.t, m.root, func(name string, kind fs.FileMode) { kinds[name] = kind })
	check(m.t, u.as(func() error {
		for name, kind := range kinds {
			_, err := os.Lstat(name)
			if err == nil && kind.IsRegular() {
				err = unix.Access(name, unix.R_OK)
			}
			if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
				delete(kinds, name)
			} else if err != nil {
				return err
			}
		}
		return nil
	}))
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		v.readEntry(name, kinds[name])
	}
}

// readPublished searches the release, the proofs, and the bundles of all builds but the other project's. The owner keeps
// withheld.json, as gavel submit tells her to.
func (m *machine) readPublished(v *view) {
	v.readTree(m.owner.home + "/published")
	for _, bundle := range m.bundles() {
		if slices.Contains(m.unpublished, bundle) {
			continue
		}
		walk(m.t, bundle, func(name string, kind fs.FileMode) {
			if filepath.Base(name) != "withheld.json" {
				v.readEntry(name, kind)
			}
		})
	}
}
