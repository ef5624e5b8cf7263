package archive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// The zip is read here and not by archive/zip, which hides the places of entries and their local headers. PKWARE's APPNOTE.TXT, section
// 4.3, has the layouts.

const (
	localMagic, descriptorMagic, indexMagic = "PK\x03\x04", "PK\x07\x08", "PK\x01\x02"
	endMagic, end64Magic, locatorMagic      = "PK\x05\x06", "PK\x06\x06", "PK\x06\x07"

	localBytes, indexBytes, endBytes, end64Bytes, locatorBytes = 30, 46, 22, 56, 20
)

func u16(b []byte) int64 { return int64(binary.LittleEndian.Uint16(b)) }
func u32(b []byte) int64 { return int64(binary.LittleEndian.Uint32(b)) }

// u64 decodes a little-endian 64-bit number. It caps the result at 2^60, so that sums of such numbers do not overflow.
// The cap is far above all size limits of this package.
func u64(b []byte) int64 { return int64(min(binary.LittleEndian.Uint64(b), 1<<60)) }

// zipEntry has the fields that both the index and a local header have, and the two that only the index has.
type zipEntry struct {
	name                              string
	flags, method                     int64
	crc, packedBytes, sizeBytes       int64
	system, attributes, localHeaderAt int64
}

// zipEnd holds the number of entries, and the size and offset of the index, from the end records of a zip.
type zipEnd struct{ entries, indexSize, indexAt, at int64 }

var errDamagedIndex = errors.New("the index of the zip is damaged")

// lastEndRecord returns the offset of the zip's last end record, and the bytes from there to the end of the file.
// record is nil if there is none.
func (r *reader) lastEndRecord() (at int64, record []byte, _ error) {
	tail := make([]byte, min(r.file.Size(), math.MaxUint16+1+endBytes))
	at = r.file.Size() - int64(len(tail))
	if _, err := r.file.ReadAt(tail, at); err != nil {
		return 0, nil, err
	}
	i := bytes.LastIndex(tail, []byte(endMagic))
	if last := len(tail) - endBytes; last >= 0 && bytes.HasPrefix(tail[last:], []byte(endMagic)) && i > last {
		r.fault("its last bytes can be read as the end of a zip in two ways")
		i = last
	}
	if i < 0 || len(tail)-i < endBytes {
		return 0, nil, nil
	}
	return at + int64(i), tail[i:], nil
}

// recordAt returns size bytes from the offset at if they begin with magic, and otherwise nil.
func (r *reader) recordAt(at, size int64, magic string) []byte {
	record := make([]byte, size)
	if _, err := r.file.ReadAt(record, at); err != nil || !bytes.HasPrefix(record, []byte(magic)) {
		return nil
	}
	return record
}

func (r *reader) readZipEnd() (zipEnd, error) {
	at, record, err := r.lastEndRecord()
	if err != nil {
		return zipEnd{}, err
	}
	if record == nil {
		return zipEnd{}, errors.New("the zip has no index at its end")
	}
	if comment := record[endBytes:]; u16(record[20:]) != int64(len(comment)) {
		r.fault("the zip does not end where its last record says")
	} else if hasZipMagic(comment) {
		r.fault("the comment of the zip has a header in it")
	}
	end := zipEnd{u16(record[10:]), u32(record[12:]), u32(record[16:]), at}
	locator := r.recordAt(at-locatorBytes, locatorBytes, locatorMagic)
	agrees := func(short, long, unset int64) bool { return short == long || short == unset && locator != nil }
	if !agrees(u16(record[4:]), 0, math.MaxUint16) || !agrees(u16(record[6:]), 0, math.MaxUint16) || u16(record[8:]) != end.entries {
		r.fault("the zip says that it is one of several parts")
	}
	if locator == nil {
		return end, nil
	}
	at -= locatorBytes + end64Bytes // Python looks here, and others where the locator says
	long := r.recordAt(at, end64Bytes, end64Magic)
	if long == nil || u64(locator[8:]) != at || u32(locator[4:]) != 0 || u32(locator[16:]) > 1 || u64(long[4:]) != end64Bytes-12 {
		return zipEnd{}, errors.New("the zip64 record at the end of the zip is damaged")
	}
	end64 := zipEnd{u64(long[32:]), u64(long[40:]), u64(long[48:]), at}
	if u64(long[16:]) != 0 || u64(long[24:]) != end64.entries || !agrees(end.entries, end64.entries, math.MaxUint16) ||
		!agrees(end.indexSize, end64.indexSize, math.MaxUint32) || !agrees(end.indexAt, end64.indexAt, math.MaxUint32) {
		r.fault("the two end records of the zip disagree")
	}
	return end64, nil
}

func hasZipMagic(data []byte) bool {
	return slices.ContainsFunc([]string{localMagic, indexMagic, endMagic, end64Magic}, func(magic string) bool { return bytes.Contains(data, []byte(magic)) })
}

func (r *reader) readZipIndex(end zipEnd) (entries []zipEntry, _ error) {
	switch {
	case end.indexAt+end.indexSize != end.at:
		return nil, errors.New("the index of the zip is not where its end record says")
	case end.entries > maxEntries || end.indexSize > maxTextBytes:
		return nil, fmt.Errorf("%w: it has more than %d entries, or an index of more than %d MiB", ErrLimit, maxEntries, maxTextBytes>>20)
	}
	in := bufio.NewReader(r.section(end.indexAt, end.indexSize))
	var h [indexBytes]byte
	var unpackedBytes int64
	for range end.entries {
		if _, err := io.ReadFull(in, h[:]); err != nil || string(h[:4]) != indexMagic {
			return nil, errors.Join(errDamagedIndex, r.ctx.Err())
		}
		nameEnd := u16(h[28:])
		extraEnd := nameEnd + u16(h[30:])
		rest := make([]byte, extraEnd+u16(h[32:]))
		if _, err := io.ReadFull(in, rest); err != nil {
			return nil, errors.Join(errDamagedIndex, r.ctx.Err())
		}
		e := sharedFields(h[8:], rest[:nameEnd])
		e.system, e.attributes, e.localHeaderAt = int64(h[5]), u32(h[38:]), u32(h[42:])
		r.readExtra(&e, rest[nameEnd:extraEnd])
		if u16(h[34:]) != 0 || hasZipMagic(rest[extraEnd:]) {
			r.fault("the index has another part's number or a header in the comment of %q", e.name)
		}
		if unpackedBytes += e.sizeBytes; unpackedBytes > r.allowedBytes {
			return nil, r.errTooLarge()
		}
		entries = append(entries, e)
	}
	if _, err := in.ReadByte(); err != io.EOF {
		r.fault("the index of the zip has more than the %d entries that it counts", end.entries)
	}
	return entries, nil
}

// sharedFields parses the fields that a local header and an index entry share. h must begin at the flags field.
func sharedFields(h, name []byte) zipEntry {
	return zipEntry{name: string(name), flags: u16(h), method: u16(h[2:]), crc: u32(h[8:]), packedBytes: u32(h[12:]), sizeBytes: u32(h[16:])}
}

// harmlessExtras are the extra fields with padding, times, owners, or the mark of a jar.
var harmlessExtras = []int64{0, 0x000a, 0x5455, 0x5855, 0x7855, 0x7875, 0xa11e, 0xa220, 0xcafe, 0xd935}

// readExtra checks the extra fields of a header, and applies that of zip64.
func (r *reader) readExtra(e *zipEntry, extra []byte) (zip64 bool) {
	const zip64Field, unicodePathField = 0x0001, 0x7075
	for !isZero(extra) {
		if len(extra) < 4 || 4+u16(extra[2:]) > int64(len(extra)) {
			r.fault("the extra fields of %q are damaged", e.name)
			break
		}
		id, data := u16(extra), extra[4:4+u16(extra[2:])]
		extra = extra[4+len(data):]
		switch {
		case id == zip64Field && !zip64:
			zip64 = true
			for _, field := range []*int64{&e.sizeBytes, &e.packedBytes, &e.localHeaderAt} {
				if *field == math.MaxUint32 && len(data) >= 8 {
					*field, data = u64(data), data[8:]
				}
			}
		case id == unicodePathField:
			if other := string(data[min(5, len(data)):]); other != e.name {
				r.fault("%q has the second name %q, which only some programs use", e.name, other)
			}
		case !slices.Contains(harmlessExtras, id):
			r.fault("%q has the extra field %#04x, which may change what is unpacked", e.name, id)
		}
	}
	return zip64
}

// checkHiddenZip records a fault if a tar file ends with a zip, because pip and unzip would read the zip instead of the
// tar.
//
// The zip may simply be the last file in the tar, whose bytes the caller checks anyway. That is a fault only if pip
// could install the zip as a Python package.
func (r *reader) checkHiddenZip() error {
	at, record, err := r.lastEndRecord()
	if record == nil {
		return err
	}
	indexAt := at - u32(record[12:])
	if r.recordAt(indexAt, indexBytes, indexMagic) == nil && r.recordAt(at-locatorBytes, locatorBytes, locatorMagic) == nil {
		return nil
	}
	start := max(0, indexAt-u32(record[16:]))
	r.sum.Reset()
	if _, err := io.Copy(r.sum, r.section(start, at+endBytes+u16(record[20:])-start)); err != nil {
		return err
	}
	digest := [32]byte(r.sum.Sum(nil))
	if !slices.ContainsFunc(r.Members, func(m Member) bool { return m.SHA256 == digest }) {
		r.fault("it is both a tar and a zip")
	} else if r.isPythonPackage(indexAt, at) {
		r.fault("it ends with a member that is a Python package in a zip, which pip would install in place of the tar")
	}
	return nil
}

// isPythonPackage reports whether pip could install a zip, because its index mentions setup.py, pyproject.toml or a
// .dist-info folder. To be safe, it also returns true if the index is too large to search or cannot be read.
func (r *reader) isPythonPackage(indexAt, endAt int64) bool {
	if endAt-indexAt > maxTextBytes {
		return true
	}
	index := r.recordAt(indexAt, endAt-indexAt, indexMagic)
	names := []string{"setup.py", "pyproject.toml", ".dist-info/"}
	return index == nil || slices.ContainsFunc(names, func(name string) bool { return bytes.Contains(index, []byte(name)) })
}
