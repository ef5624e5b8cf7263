package archive

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// The tar is read here and not by archive/tar, which hides padding, repeated headers and the fields that other programs prefer.

const blockBytes = 512

// header is the block before an entry of a tar.
type header [blockBytes]byte

func (h *header) name() []byte   { return h[:100] }
func (h *header) mode() []byte   { return h[100:108] }
func (h *header) size() []byte   { return h[124:136] }
func (h *header) flag() byte     { return h[156] }
func (h *header) target() []byte { return h[157:257] }
func (h *header) prefix() []byte { return h[345:500] }
func (h *header) isUstar() bool  { return string(h[257:265]) == "ustar\x0000" }
func (h *header) isGNU() bool    { return string(h[257:265]) == "ustar  \x00" }

// isTarHeader reports whether a block contains its own valid tar checksum. The v7 format has no magic number by which
// it could be recognised.
func isTarHeader(block []byte) bool {
	if len(block) < blockBytes {
		return false
	}
	sum := int64(8 * ' ')
	for i, b := range block[:blockBytes] {
		if i < 148 || i >= 156 {
			sum += int64(b)
		}
	}
	stated, ok := octal(block[148:156])
	return ok && stated == sum && block[155] <= ' ' // npm reads on into the type if the number has no end
}

func octal(field []byte) (n int64, ok bool) {
	for _, digit := range bytes.TrimLeft(bytes.TrimRight(field, " \x00"), " ") {
		if digit < '0' || digit > '7' {
			return 0, false
		}
		n = n<<3 | int64(digit-'0')
	}
	return n, true
}

// number reads a field in octal or in GNU's base 256.
func number(field []byte) (n int64, ok bool) {
	if field[0] != 0x80 {
		return octal(field)
	}
	for _, b := range field[1:] {
		if n >= 1<<54 {
			return 0, false
		}
		n = n<<8 | int64(b)
	}
	return n, true
}

// hasNumbers reports whether all numeric fields of the header are valid. Python silently ends an archive at a header
// with an invalid number.
func (h *header) hasNumbers() bool {
	for _, field := range [][]byte{h.mode(), h.size(), h[108:116], h[116:124], h[329:337], h[337:345]} {
		if _, ok := number(field); !ok {
			return false
		}
	}
	_, ok := number(h[136:148])
	return ok || h[136] == 0xff // a time before 1970
}

func (r *reader) tar(in *bufio.Reader) error {
	switch head, err := in.Peek(blockBytes); {
	case isTarHeader(head):
	case err != nil && err != io.EOF:
		return err
	case compressionOf(head) != "":
		return fmt.Errorf("%w: it has more than %d layer of compression", ErrLimit, maxCompressions)
	default:
		return ErrNoArchive
	}
	var h header
	var pending extension
	for at, headers := int64(0), 0; ; headers++ {
		if _, err := io.ReadFull(in, h[:]); err != nil {
			return err
		}
		if isZero(h[:]) {
			return r.tarEnd(in, pending)
		}
		if !isTarHeader(h[:]) || !h.hasNumbers() {
			return fmt.Errorf("the tar header at byte %d is damaged", at)
		}
		size, _ := number(h.size()) // hasNumbers has checked it
		if at += blockBytes + size + padding(size); at > r.allowedBytes {
			return r.errTooLarge()
		}
		if headers > 3*maxEntries { // an entry may have a long name and a long target
			return fmt.Errorf("%w: it has more than %d headers", ErrLimit, 3*maxEntries)
		}
		var err error
		if strings.IndexByte("xgLK", h.flag()) >= 0 {
			err = r.readExtension(in, &h, size, &pending)
		} else {
			err = r.tarEntry(in, &h, size, pending)
			pending = extension{}
		}
		if err != nil {
			return err
		}
		rest := r.buffer[:padding(size)]
		if _, err := io.ReadFull(in, rest); err != nil {
			return err
		}
		if !isZero(rest) {
			r.fault("it has data in the padding after %q", cString(h.name()))
		}
	}
}

func padding(size int64) int64 { return -size & (blockBytes - 1) }

func (r *reader) tarEnd(in io.Reader, pending extension) error {
	if pending.flags != "" {
		r.fault("its last extended header belongs to no entry")
	}
	zeros, err := r.onlyZeros(in)
	if err == nil && !zeros {
		r.fault("it has data after the end of its tar")
	}
	return err
}

func cString(field []byte) string {
	text, _, _ := bytes.Cut(field, []byte{0})
	return string(text)
}

// tarName returns the name in a header.
func (r *reader) tarName(h *header) string {
	name, prefix := cString(h.name()), cString(h.prefix())
	// npm reads on after a zero byte if a line break follows. star and GNU tar keep times at the place of the prefix.
	if !isZero(h.name()[len(name):]) || len(bytes.Trim(h.prefix()[len(prefix):], "\x00 01234567")) > 0 || !isZero(h.target()[len(cString(h.target())):]) {
		r.fault("the header of %q has data after the end of a name", name)
	}
	switch {
	case prefix == "":
		return name
	case h.isUstar():
		return prefix + "/" + name
	}
	r.fault("the header of %q has the prefix %q, which only some programs put before the name", name, prefix)
	return name
}

// resolve chooses between the two forms of a tar entry's name or link target. The argument `short` comes from the plain
// header, and `long` from an extended header. It returns `long` unless that is empty.
//
// It records a fault if the two differ although `long` would have fitted into the plain header.
func (r *reader) resolve(short, long string) string {
	if long == "" {
		return short
	}
	const fieldBytes = 100
	if len(long) < fieldBytes && isASCII(long) && strings.TrimSuffix(long, "/") != strings.TrimSuffix(short, "/") {
		r.fault("an entry has %q in its extended header, and %q in its header", long, short)
	}
	return long
}

func (r *reader) tarEntry(in io.Reader, h *header, size int64, e extension) (err error) {
	short := r.tarName(h)
	name, target := r.resolve(short, e.name), r.resolve(cString(h.target()), e.target)
	if len(target) > maxPathBytes {
		return fmt.Errorf("%w: a link's target has more than %d bytes", ErrLimit, maxPathBytes)
	}
	var m Member
	switch flag := h.flag(); {
	case flag == '5', flag == 0 && strings.HasSuffix(short, "/"):
		m.Kind = Directory
		if flag == 0 && !strings.HasSuffix(name, "/") {
			r.fault("%q is a file for some programs and a directory for others", name)
		}
	case flag == '0', flag == 0:
		m.Kind, m.SizeBytes = File, size
	case flag == '2':
		m.Kind, m.Target = Link, target
	}
	if m.Path, err = r.pathOf(name, m.Kind); err != nil {
		return err
	}
	if e.size != "" && strings.TrimLeft(e.size, "0") != strings.TrimLeft(strconv.FormatInt(size, 10), "0") {
		r.fault("%q has the size %q in its pax header, and %d in its header", name, e.size, size)
	}
	for _, key := range e.unknown {
		r.fault("%q has the pax record %q, which may change what is unpacked", name, key)
	}
	if m.Kind != File && size > 0 && h.flag() != 'S' {
		r.fault("%q is no file but has a size, so programs look for the next entry at different places", name)
	}
	if target != "" && (m.Kind == File || m.Kind == Directory) {
		r.fault("%q is no link but has a target, so npm skips its header", name)
	}
	mode, _ := number(h.mode()) // hasNumbers has checked it
	if m.Kind == 0 {
		r.otherEntry(h, m.Path, target, mode)
	} else {
		r.setMode(&m, mode)
	}
	if m.Kind == File {
		err = r.readContent(&m, in)
	} else {
		_, err = io.CopyN(io.Discard, in, size)
	}
	if m.Kind != 0 {
		r.add(m)
	}
	return err
}

// otherEntry records an entry that is no file, link or directory.
func (r *reader) otherEntry(h *header, name, target string, mode int64) {
	switch h.flag() {
	case '1':
		r.danger("%q is a hard link to %q (mode %o)", name, target, mode&0o7777)
	case '3', '4', '6':
		major, _ := number(h[329:337]) // hasNumbers has checked both
		minor, _ := number(h[337:345])
		r.danger("%q is a device or a pipe (type %c, number %d:%d, mode %o)", name, h.flag(), major, minor, mode&0o7777)
	case 'S':
		r.fault("%q is a sparse file", name)
	default:
		r.fault("%q has the unknown type %q", name, h.flag())
	}
}
