package diff

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

const tarBlock = 512

// isTar recognises a tar by its header's checksum, which old formats have too, or by its magic if
// the checksum is wrong.
func isTar(head []byte) bool {
	if len(head) < tarBlock {
		return false
	}
	if string(head[257:262]) == "ustar" {
		return true
	}
	text := strings.Trim(string(head[148:156]), " \x00")
	want, err := strconv.ParseUint(text, 8, 32)
	if err != nil {
		return false
	}
	sum := uint64(8 * ' ')
	for i, c := range head[:tarBlock] {
		if i < 148 || i >= 156 {
			sum += uint64(c)
		}
	}
	return sum == want && head[0] != 0
}

// offsetReader counts the bytes read. It does not implement io.Seeker, so that the count is always
// the offset.
type offsetReader struct {
	r  io.Reader
	at int64
}

func (o *offsetReader) Read(p []byte) (int, error) {
	n, err := o.r.Read(p)
	o.at += int64(n)
	return n, err
}

// readTar lists a tar's members. Their contents are read directly from the tar.
func readTar(s *session, b Blob) (*archive, error) {
	place := &offsetReader{r: s.reader(b)}
	tr := tar.NewReader(place)
	out := &archive{kind: "tar member"}
	var hidden padding
	for {
		h, err := tr.Next()
		switch {
		case err == io.EOF:
			return out, hidden.add(s, b, place.at, out)
		case s.ctx.Err() != nil:
			return nil, s.ctx.Err()
		case errors.Is(err, tar.ErrInsecurePath): // nothing is written to disk, so the name is harmless
		case err != nil && len(out.members) == 0:
			return nil, err
		case err != nil:
			out.broken = fmt.Sprintf("after %s, at byte %d: %s", Quote(out.members[len(out.members)-1].name), place.at, Quote(err.Error()))
			return out, nil
		}
		if err := s.chargeMembers(1); err != nil {
			return nil, err
		}
		records, kept := paxFields(h), withoutRecords(h)
		m := member{name: kept.Name, fields: func() []field { return append(tarFields(kept), records...) }}
		if h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeGNUSparse {
			content, err := tarContent(s, b, tr, h, place.at)
			if err != nil {
				return nil, err
			}
			m.stored, m.open = content, func() (Blob, error) { return content, nil }
			if c, ok := content.(io.Closer); ok {
				out.closers = append(out.closers, c)
				m.open = func() (Blob, error) { return struct{ Blob }{content}, nil }
			}
		}
		out.members = append(out.members, m)
		hidden.after(place.at, h)
	}
}

// withoutRecords returns a copy of a tar header without its PAX records, which may be long. Long names are shortened.
func withoutRecords(h *tar.Header) *tar.Header {
	return &tar.Header{
		Typeflag: h.Typeflag, Name: clip(h.Name), Linkname: clip(h.Linkname), Mode: h.Mode, Uid: h.Uid, Gid: h.Gid, Uname: clip(h.Uname), Gname: clip(h.Gname),
		ModTime: h.ModTime, AccessTime: h.AccessTime, ChangeTime: h.ChangeTime, Devmajor: h.Devmajor, Devminor: h.Devminor, Format: h.Format,
	}
}

// padding lists the gaps of a tar archive, which should contain only zeros.
type padding struct{ gaps []gap }

// after records the padding that follows the member whose content begins at the offset `at`.
func (p *padding) after(at int64, h *tar.Header) {
	// A size near the largest number would overflow. Such a member is incomplete anyway.
	if rest := h.Size % tarBlock; h.Typeflag == tar.TypeReg && rest != 0 && h.Size < 1<<60 {
		p.gaps = append(p.gaps, gap{at + h.Size, at + h.Size + tarBlock - rest})
	}
}

// add appends a synthetic member to out. The member contains the non-zero bytes in the tar's padding and after the
// tar's end.
func (p *padding) add(s *session, b Blob, end int64, out *archive) error {
	content, err := gapsBlob(s, b, append(p.gaps, gap{end, b.Size()}))
	if err != nil {
		return err
	}
	out.members = append(out.members, member{name: "padding", made: true, open: func() (Blob, error) { return content, nil },
		means: Forged, note: "padding between the members, where tar writes zeros"})
	return nil
}

// tarContent returns a member's content. Only a sparse file, which a tar stores without its holes,
// must be reconstructed.
func tarContent(s *session, b Blob, tr *tar.Reader, h *tar.Header, at int64) (Blob, error) {
	sparse := h.Typeflag == tar.TypeGNUSparse
	for k := range h.PAXRecords {
		sparse = sparse || strings.HasPrefix(k, "GNU.sparse.")
	}
	if sparse {
		return s.spool(tr)
	}
	return io.NewSectionReader(b, at, max(0, min(h.Size, b.Size()-at))), nil
}

func tarFields(h *tar.Header) []field {
	out := []field{
		{name: "type in the tar header", value: strconv.Quote(string(rune(h.Typeflag))), cause: Unknown},
		{name: linkTarget + " in the tar header", value: clip(h.Linkname)},
		{name: "mtime in the tar header", value: showTime(h.ModTime), cause: Timestamp, seconds: true},
		{name: "mode in the tar header", value: fmt.Sprintf("%04o", h.Mode), cause: Permission, mode: true},
		{name: "uid in the tar header", value: decimal(int64(h.Uid)), cause: Owner},
		{name: "gid in the tar header", value: decimal(int64(h.Gid)), cause: Owner},
		{name: "user in the tar header", value: clip(h.Uname), cause: Owner},
		{name: "group in the tar header", value: clip(h.Gname), cause: Owner},
		{name: "device in the tar header", value: fmt.Sprintf("%d:%d", h.Devmajor, h.Devminor), cause: Unknown},
		{name: "form of the tar header", value: h.Format.String(), cause: Toolchain, derived: true},
	}
	if !h.AccessTime.IsZero() {
		out = append(out, field{name: "atime in the tar header", value: showTime(h.AccessTime), cause: Timestamp})
	}
	if !h.ChangeTime.IsZero() {
		out = append(out, field{name: "ctime in the tar header", value: showTime(h.ChangeTime), cause: Timestamp})
	}
	return out
}

// paxFields returns a tar header's PAX records as fields. Their number and length are limited, because they stay in
// memory with the list of members.
func paxFields(h *tar.Header) (out []field) {
	keys := make([]string, 0, len(h.PAXRecords))
	for k := range h.PAXRecords {
		switch k {
		case "path", "linkpath", "mtime", "atime", "ctime", "uid", "gid", "uname", "gname", "size":
			continue // compared elsewhere, or used to match members
		}
		keys = append(keys, k)
	}
	slices.Sort(keys)
	for _, k := range keys[:min(len(keys), maxRecords)] {
		out = append(out, commitField("pax record "+Quote(k), clip(h.PAXRecords[k])))
	}
	return out
}

// commitField returns the field for a comment, which may be the id of the archived commit.
func commitField(name, value string) field {
	f := field{name: name, value: value}
	if isCommit(value) {
		f.cause, f.note = Commit, "the commit that was archived"
	}
	return f
}

// clip limits the length of a text from a header. A digest replaces the rest, so that differences
// there still count. The result does not keep the original text in memory.
func clip(s string) string {
	if len(s) > maxNameBytes {
		return fmt.Sprintf("%s…%x", s[:maxNameBytes], sha256.Sum256([]byte(s)))
	}
	return strings.Clone(s)
}

// showTime formats a time from a header.
func showTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	if t.Unix() == 0 && t.Nanosecond() == 0 {
		return "1970-01-01 00:00:00 UTC (Unix time 0)"
	}
	return t.UTC().Format("2006-01-02 15:04:05.999999999 UTC")
}

// allZero reports whether b has only zeros.
func allZero(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }
