package oldstore

import (
	"path/filepath"

	"gavel/cas"
	"gavel/cas/catalog"
	"gavel/internal/smallblobs"
)

// Packs finds single blobs in the packs of an old store, to which other processes may add.
type Packs struct {
	dir     string
	catalog *catalog.Catalog
}

// OpenPacks returns the packs of the old store in dir. It need not have any.
func OpenPacks(dir string) *Packs {
	dir = filepath.Join(dir, packedBlobs)
	return &Packs{dir, catalog.New(filepath.Join(dir, "catalog"))}
}

// Close frees the catalog.
func (p *Packs) Close() error { return p.catalog.Close() }

// Get returns a blob, or nil if it is absent or damaged.
func (p *Packs) Get(d cas.Digest) ([]byte, error) {
	err := p.catalog.Follow()
	at := catalog.Change{Key: catalog.KeyOf(d)}
	var ok bool
	if at.Entry, ok = p.catalog.Get(at.Key); err != nil || !ok || !smallblobs.Takes(d.Size) {
		return nil, err
	}
	content, err := readPacked(p.dir, at)
	if err != nil || cas.Of(content) != d {
		return nil, ignoreAbsent(err)
	}
	return content, nil
}
