// Package boltcheck checks the structure of a bbolt file before bbolt opens it. bbolt trusts its pages, so a damaged
// page makes it panic, fault or loop, even in its own Tx.Check. Pages have no checksums, so damage within a value is
// not detected. In a file without a free list, a page number that wrongly points to another well-formed page may also
// go undetected.
package boltcheck

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"os"
	"slices"

	"gavel/internal/base/hostos"
)

// The layout of version 2 of bbolt's format, from its package internal/common.
const (
	headerBytes, elementBytes, bucketBytes, metaBytes = 16, 16, 16, 64
	branchPage, leafPage, freelistPage                = 0x01, 0x02, 0x10
)

var u16, u32, u64 = binary.NativeEndian.Uint16, binary.NativeEndian.Uint32, binary.NativeEndian.Uint64

// File returns an error if the bbolt file at path is damaged. A missing or empty file counts as damaged only if
// mustExist is set. A file that cannot be opened or locked is not checked, because bbolt will report that problem
// itself.
func File(path string, mustExist bool) error {
	var why error
	if info, err := os.Stat(path); errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		if mustExist {
			why = errors.New("it is missing or empty")
		}
	} else if f, err := os.Open(path); err == nil {
		defer f.Close()
		if info != nil && hostos.TryLock(f) == nil {
			why = check(f, uint64(info.Size()))
		}
	}
	if why != nil {
		return fmt.Errorf("the file %s is damaged: %w", path, why)
	}
	return nil
}

type checker struct {
	file      io.ReaderAt
	pageBytes uint64
	seen      []bool // for each page
}

// check verifies the structure of a bbolt file. It requires both meta pages to be valid, because with only one, bbolt
// may silently undo the last transaction.
func check(file io.ReaderAt, size uint64) error {
	c, meta := checker{file: file}, make([]byte, metaBytes)
	for page := range uint64(2) {
		m, sum := make([]byte, metaBytes), fnv.New64a()
		_, err := file.ReadAt(m, int64(page*c.pageBytes+headerBytes))
		_, _ = sum.Write(m[:56])
		if err != nil || sum.Sum64() != u64(m[56:]) || u32(m[8:]) < 1024 {
			return fmt.Errorf("its meta page %d cannot be read", page)
		}
		c.pageBytes = uint64(u32(m[8:]))
		if u64(m[48:]) >= u64(meta[48:]) { // the transaction's number
			meta = m
		}
	}
	root, freelist, pages := u64(meta[16:]), u64(meta[32:]), u64(meta[40:])
	if pages > size/c.pageBytes {
		return fmt.Errorf("it ends after %d of its %d pages", size/c.pageBytes, pages)
	}
	c.seen = make([]bool, pages)
	if err := c.tree(root, nil, nil, true); err != nil || freelist == math.MaxUint64 {
		return err
	}
	return c.freelist(freelist)
}

// claim marks a page as in use. It returns false if the page does not exist or is already in use.
func (c *checker) claim(id uint64) bool {
	if id < 2 || id >= uint64(len(c.seen)) || c.seen[id] {
		return false
	}
	c.seen[id] = true
	return true
}

// read returns a page together with its overflow pages.
func (c *checker) read(id uint64) (page []byte, err error) {
	for n := uint64(0); n == 0 || n <= uint64(u32(page[12:])); n++ {
		if !c.claim(id + n) {
			return nil, fmt.Errorf("page %d does not exist, or has two uses", id+n)
		}
		page = append(page, make([]byte, c.pageBytes)...)
		if _, err := c.file.ReadAt(page[n*c.pageBytes:], int64((id+n)*c.pageBytes)); err != nil {
			return nil, err
		}
		if u64(page) != id {
			return nil, fmt.Errorf("page %d has a wrong number", id)
		}
	}
	return page, nil
}

func (c *checker) tree(id uint64, low, high []byte, top bool) error {
	page, err := c.read(id)
	if err != nil {
		return err
	}
	return c.node(id, page, low, high, top)
}

// node checks a page and all pages below it. Its keys must be ascending, at least low, and less than high. A nil high
// means no upper bound. top is true in the file's root bucket, which holds only buckets.
func (c *checker) node(id uint64, page, low, high []byte, top bool) error {
	wrong := fmt.Errorf("page %d is malformed", id)
	kind, count := u16(page[8:]), uint64(u16(page[10:]))
	end := headerBytes + count*elementBytes // keys and values follow the elements without a gap
	if kind != leafPage && (kind != branchPage || count == 0) || end > uint64(len(page)) {
		return wrong
	}
	if count == 0 && len(bytes.Trim(page[headerBytes:], "\x00")) > 0 { // bbolt clears a page before it fills it
		return wrong
	}
	var keys [][]byte
	for at := uint64(headerBytes); uint64(len(keys)) < count; at += elementBytes {
		e := page[at:]
		flags, position, keyBytes, valueBytes := u32(e), uint64(u32(e[4:])), uint64(u32(e[8:])), uint64(u32(e[12:]))
		if kind == branchPage {
			flags, position, keyBytes, valueBytes = 0, uint64(flags), position, 0
		}
		if flags > 1 || top && kind == leafPage && flags == 0 || at+position != end || keyBytes == 0 || end+keyBytes+valueBytes > uint64(len(page)) {
			return wrong
		}
		key, value := page[end:][:keyBytes], page[end+keyBytes:][:valueBytes]
		if order := bytes.Compare(low, key); order > 0 || order == 0 && len(keys) > 0 || high != nil && bytes.Compare(key, high) >= 0 {
			return wrong
		}
		var err error
		switch { // flags is 1 for a bucket: its root page, or 0 if that follows
		case flags == 0:
		case len(value) >= bucketBytes && u64(value) != 0:
			err = c.tree(u64(value), nil, nil, false)
		case len(value) >= bucketBytes+headerBytes && u16(value[bucketBytes+8:]) == leafPage:
			err = c.node(id, value[bucketBytes:], nil, nil, false)
		default:
			err = wrong
		}
		if err != nil {
			return err
		}
		keys, low, end = append(keys, key), key, end+keyBytes+valueBytes
	}
	for i, bounds := 0, append(keys, high); kind == branchPage && i < len(keys); i++ {
		if err := c.tree(u64(page[headerBytes+i*elementBytes+8:]), bounds[i], bounds[i+1], top); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) freelist(id uint64) error {
	page, err := c.read(id)
	if err != nil {
		return err
	}
	count, ids := uint64(u16(page[10:])), page[headerBytes:]
	if count == math.MaxUint16 {
		count, ids = u64(ids), ids[8:]
	}
	ok := u16(page[8:]) == freelistPage && count <= uint64(len(ids)/8)
	for i := uint64(0); ok && i < count; i++ {
		ok = c.claim(u64(ids[8*i:]))
	}
	if !ok {
		return fmt.Errorf("page %d, which lists the free pages, is malformed", id)
	}
	if lost := slices.Index(c.seen[2:], false); lost >= 0 { // a page number skips a part of its tree
		return fmt.Errorf("page %d is neither in use nor free", 2+lost)
	}
	return nil
}
