package archive

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// extension holds the values that pax headers and GNU long names set for the next tar entry.
type extension struct {
	flags              string // of the headers so far
	name, target, size string
	unknown            []string // keys of pax records
}

// harmlessRecords lists the pax records that change no name, content or permission. Records that begin with NODETAR,
// which old versions of npm write, are harmless too.
var harmlessRecords = []string{
	"comment", "mtime", "atime", "ctime", "uid", "gid", "uname", "gname", "hdrcharset",
	"SCHILY.dev", "SCHILY.ino", "SCHILY.nlink", "LIBARCHIVE.creationtime",
}

func (r *reader) readExtension(in io.Reader, h *header, size int64, e *extension) error {
	if size > maxHeaderBytes {
		return fmt.Errorf("%w: an extended header has more than %d KiB", ErrLimit, maxHeaderBytes>>10)
	}
	if _, err := io.ReadFull(in, r.buffer[:size]); err != nil {
		return err
	}
	text, flag := string(r.buffer[:size]), string(h.flag())
	if size == 0 || h.name()[0] == 0 || h.target()[0] != 0 || !h.isUstar() && !h.isGNU() {
		r.fault("the extended header %q has a form that some programs skip", cString(h.name()))
	}
	if both := e.flags + flag; e.flags != "" && both != "LK" && both != "KL" {
		r.fault("an entry has several extended headers, of which programs prefer different ones")
		*e = extension{}
	}
	if flag != "g" {
		e.flags += flag
	}
	var err error
	switch flag {
	case "L":
		e.name = r.longName(text)
	case "K":
		e.target = r.longName(text)
	default:
		err = r.readRecords(text, flag == "g", e)
	}
	return errors.Join(err, r.checkLimits())
}

func (r *reader) longName(text string) string {
	name := strings.TrimRight(text, "\x00")
	if name == "" {
		r.fault("an entry has an empty long name")
	}
	return name
}

// readRecords reads the lines "LENGTH KEY=VALUE" of a pax header.
func (r *reader) readRecords(text string, global bool, e *extension) error {
	seen := map[string]bool{}
	for text != "" {
		digits, _, _ := strings.Cut(text, " ")
		length, err := strconv.Atoi(digits)
		if err != nil || digits[0] < '1' || length < len(digits)+3 || length > len(text) || text[length-1] != '\n' {
			return errors.New("a pax header is damaged")
		}
		key, value, hasValue := strings.Cut(text[len(digits)+1:length-1], "=")
		key, value, text = strings.Clone(key), strings.Clone(value), text[length:]
		decides := key == "path" || key == "linkpath" || key == "size"
		if !hasValue || seen[key] || strings.Contains(key+value, "\n") || decides && value == "" { // npm splits the records at line breaks
			r.fault("the pax record %q is repeated, is empty or has a line break", key)
		}
		seen[key] = true
		switch {
		case global && key != "comment": // git writes the commit there
			r.fault("it has the global pax record %q, which only some programs apply", key)
		case key == "path":
			e.name = value
		case key == "linkpath":
			e.target = value
		case key == "size":
			e.size = value
		case !slices.Contains(harmlessRecords, key) && !strings.HasPrefix(key, "NODETAR."):
			e.unknown = append(e.unknown, key)
		}
	}
	return nil
}
