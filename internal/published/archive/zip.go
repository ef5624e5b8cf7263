package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/klauspost/compress/flate"
)

const (
	stored, deflated = 0, 8 // methods

	encryptedFlags, descriptorFlag, utf8Flag = 0x2041, 0x8, 0x800
	// usualFlags are the zip flags that an ordinary entry may have. They include the two bits for deflate's compression
	// level.
	usualFlags = descriptorFlag | utf8Flag | 0x6

	madeOnUnix                   = 3
	dosVolumeLabel, dosDirectory = 0x08, 0x10
)

// zipReader reads the entries of a zip with one buffer and one decoder.
type zipReader struct {
	*reader
	packed   *bufio.Reader
	inflater io.ReadCloser
}

func (r *reader) zip() error {
	end, err := r.readZipEnd()
	if err != nil {
		return err
	}
	entries, err := r.readZipIndex(end)
	if err != nil {
		return err
	}
	slices.SortStableFunc(entries, func(a, b zipEntry) int { return cmp.Compare(a.localHeaderAt, b.localHeaderAt) })
	z := &zipReader{r, bufio.NewReaderSize(nil, bufferBytes), flate.NewReader(strings.NewReader(""))}
	var at int64
	for _, e := range entries {
		if e.localHeaderAt < at {
			r.fault("%q overlaps the entry before it", e.name)
			continue
		}
		r.checkGap(at, e.localHeaderAt)
		if at, err = z.entry(e); err != nil {
			return fmt.Errorf("reading %q: %w", e.name, err)
		}
	}
	if at > end.indexAt {
		r.fault("its last entry overlaps its index")
	}
	r.checkGap(at, end.indexAt)
	return nil
}

// checkGap records a fault if there are bytes between from and to, which belong to no entry in the zip's index. A
// program that reads the zip as a stream could unpack a hidden entry from there.
func (r *reader) checkGap(from, to int64) {
	if from >= to {
		return
	}
	if h := r.recordAt(from, localBytes, localMagic); h != nil {
		r.fault("it has the entry %q, which its index does not list", r.recordAt(from+localBytes, u16(h[26:]), ""))
		return
	}
	r.fault("its %d bytes from byte %d on belong to no entry", to-from, from)
}

// entry reads a zip entry, and returns the file offset of its end.
func (z *zipReader) entry(e zipEntry) (end int64, _ error) {
	at, zip64, err := z.checkLocalHeader(e)
	if err != nil {
		return 0, err
	}
	m, err := z.describe(e)
	if err != nil {
		return 0, err
	}
	switch {
	case e.flags&encryptedFlags != 0:
		z.fault("%q is encrypted", e.name)
	case e.method != stored && e.method != deflated:
		z.fault("%q is compressed by the method %d, which only some programs read", e.name, e.method)
	default:
		if err := z.readData(&m, e, at); err != nil {
			return 0, err
		}
		z.add(m)
	}
	end = at + e.packedBytes
	if e.flags&descriptorFlag != 0 {
		end += z.descriptorBytes(e, end, zip64)
	}
	return end, nil
}

// checkLocalHeader compares an entry's local header with the zip's index, and returns the file offset of its data.
func (z *zipReader) checkLocalHeader(e zipEntry) (dataAt int64, zip64 bool, _ error) {
	h := z.recordAt(e.localHeaderAt, localBytes, localMagic)
	if h == nil {
		return 0, false, errors.New("its header is not where the index says")
	}
	nameEnd := u16(h[26:])
	rest := make([]byte, nameEnd+u16(h[28:]))
	if _, err := z.file.ReadAt(rest, e.localHeaderAt+localBytes); err != nil {
		return 0, false, err
	}
	local := sharedFields(h[6:], rest[:nameEnd])
	zip64 = z.readExtra(&local, rest[nameEnd:])
	agrees := func(own, listed int64) bool { return own == listed || own == 0 && e.flags&descriptorFlag != 0 }
	if local.name != e.name {
		z.fault("%q has the name %q in its local header", e.name, local.name)
	} else if local.flags != e.flags || local.method != e.method || !agrees(local.crc, e.crc) || !agrees(local.packedBytes, e.packedBytes) || !agrees(local.sizeBytes, e.sizeBytes) {
		z.fault("the local header of %q disagrees with the index", e.name)
	}
	return e.localHeaderAt + localBytes + int64(len(rest)), zip64, nil
}

// describe returns the member of an entry, without its content.
func (z *zipReader) describe(e zipEntry) (m Member, err error) {
	mode := e.attributes >> 16 // pip applies it, whatever the system
	m = Member{Kind: File, SizeBytes: e.sizeBytes}
	if strings.HasSuffix(e.name, "/") {
		m.Kind = Directory
	} else if mode&typeBits == linkType && e.system == madeOnUnix {
		m.Kind = Link
	}
	if m.Path, err = z.pathOf(e.name, m.Kind); err != nil {
		return m, err
	}
	if mode != 0 {
		z.setMode(&m, mode)
		m.WorldWritable = m.WorldWritable && e.system == madeOnUnix // Python on Windows writes 666 for each file
	}
	if !isASCII(e.name) && (e.flags&utf8Flag == 0 || !utf8.ValidString(e.name)) {
		z.fault("the name %q is not in UTF-8 or not marked so, and programs decode it differently", e.name)
	}
	if e.flags&^(usualFlags|encryptedFlags) != 0 {
		z.fault("%q has the unusual flags %#x", e.name, e.flags)
	}
	if e.attributes&dosVolumeLabel != 0 || e.attributes&dosDirectory != 0 && m.Kind != Directory {
		z.fault("%q has the attributes of a directory or a disk", e.name)
	}
	if m.Kind == Directory && e.sizeBytes > 0 {
		z.fault("%q is no file but has a size", e.name)
	}
	if m.Kind == Link && e.sizeBytes > maxPathBytes {
		return m, fmt.Errorf("%w: a link's target has more than %d bytes", ErrLimit, maxPathBytes)
	}
	return m, nil
}

func (z *zipReader) readData(m *Member, e zipEntry, at int64) error {
	if at+e.packedBytes > z.file.Size() {
		return io.ErrUnexpectedEOF
	}
	z.packed.Reset(z.section(at, e.packedBytes))
	var plain io.Reader = z.packed
	if e.method == deflated {
		if err := z.inflater.(flate.Resetter).Reset(z.packed, nil); err != nil {
			return err
		}
		plain = z.inflater
	}
	data := &checkedData{in: plain, searches: e.method == stored && e.flags&descriptorFlag != 0}
	if m.Kind == Link {
		m.Content = []byte{}
	}
	if err := z.readContent(m, data); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		z.fault("%q has fewer bytes than the index says", e.name)
		return nil
	} else if err != nil {
		return err
	}
	if m.Kind != File {
		m.Target, m.Content, m.SizeBytes, m.SHA256 = string(m.Content), nil, 0, [32]byte{}
	}
	switch more, err := io.ReadFull(plain, z.buffer[:1]); {
	case more > 0:
		z.fault("%q has more bytes than the index says", e.name)
	case err != io.EOF:
		return err
	case int64(data.crc) != e.crc:
		z.fault("%q has another checksum than the index says", e.name)
	case data.hasDescriptor:
		z.fault("%q has the mark of its own end in it, where a program that reads a stream ends it", e.name)
	default:
		if _, err := z.packed.ReadByte(); err != io.EOF {
			z.fault("%q has data after the end of its deflate stream", e.name)
		}
	}
	return nil
}

// checkedData is a reader that computes the CRC of a zip entry's data.
//
// Some entries state no size in advance, and their end is marked only by a trailing record (a data descriptor). For
// such an entry, checkedData also searches the data for a fake descriptor, at which another program could end the entry
// early.
type checkedData struct {
	in                      io.Reader
	crc                     uint32
	searches, hasDescriptor bool
	tail                    []byte // the last bytes, in which a mark may begin
}

func (c *checkedData) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	c.crc = crc32.Update(c.crc, crc32.IEEETable, p[:n])
	if c.searches {
		c.tail = append(c.tail, p[:n]...)
		c.hasDescriptor = c.hasDescriptor || bytes.Contains(c.tail, []byte(descriptorMagic))
		c.tail = slices.Delete(c.tail, 0, max(0, len(c.tail)-len(descriptorMagic)))
	}
	return n, err
}

// descriptorBytes checks the record that repeats the checksum and the sizes after an entry's data, and returns its length.
func (z *zipReader) descriptorBytes(e zipEntry, at int64, zip64 bool) (length int64) {
	if z.recordAt(at, 4, descriptorMagic) != nil { // the mark is optional
		length = 4
	}
	d := z.recordAt(at+length, 20, "") // the index follows, so that there are enough bytes for both forms
	switch {
	case d == nil || u32(d) != e.crc:
	case zip64 && u64(d[4:]) == e.packedBytes && u64(d[12:]) == e.sizeBytes:
		return length + 20
	case !zip64 && u32(d[4:]) == e.packedBytes && u32(d[8:]) == e.sizeBytes:
		return length + 12
	}
	z.fault("the data descriptor of %q disagrees with the index", e.name)
	return length + 12
}
