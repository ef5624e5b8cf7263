// Package catalog has the released names of the catalog of data format 9. No store writes one any more.
// The names work as they did, and read the same files.
package catalog

import (
	"gavel/cas"
	"gavel/internal/store/oldstore/oldcatalog"
)

// Deprecated: no store writes a catalog.
type (
	Catalog = oldcatalog.Catalog
	Change  = oldcatalog.Change
	Entry   = oldcatalog.Entry
	Key     = oldcatalog.Key
)

// New returns the catalog in a file, which need not exist. It is empty until Follow or Update is called.
//
// Deprecated: no store writes a catalog.
func New(path string) *Catalog { return oldcatalog.New(path) }

// KeyOf returns the key of a valid digest.
//
// Deprecated: no store writes a catalog.
func KeyOf(d cas.Digest) Key { return oldcatalog.KeyOf(d) }
