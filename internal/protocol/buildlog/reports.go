package buildlog

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ReportsID returns the id under which the farm keeps the reports of a run, given the id of its log. The reports are
// encrypted, stored and removed as a log is.
func ReportsID(log build.ID) build.ID { return wire.NewHasher("reports").Fixed(log).Sum() }

// Reports holds the report files of one run.
type Reports struct {
	Files []File // sorted by path
	// LeftOut counts the files that found no room.
	LeftOut uint32
}

// File is a regular file. Reports never has a link, so writing it cannot lead out of a directory.
type File struct {
	Path    string
	Content []byte
}

// Pack reads a run's report files, as far as their encoding fits into room bytes. XML files come first, because they
// name the tests.
func Pack(files []build.Output, room int64, read func(build.Output) ([]byte, error)) (*Reports, error) {
	const lengthsBytes = 8 // of a file's path and content, or the two counts of Reports
	files = slices.DeleteFunc(slices.Clone(files), func(f build.Output) bool { return f.Type != build.OutputFile })
	slices.SortStableFunc(files, func(a, b build.Output) int { return cmp.Compare(turnOf(a), turnOf(b)) })
	room = min(room, MaxReportBytes) - lengthsBytes
	r := new(Reports)
	for _, f := range files {
		size := int64(min(f.Size, MaxReportBytes)) + int64(len(f.Path)) + lengthsBytes
		if size > room || len(r.Files) == maxReportFiles {
			r.LeftOut++
			continue
		}
		content, err := read(f)
		if err != nil {
			return nil, err
		}
		r.Files = append(r.Files, File{f.Path, content})
		room -= size
	}
	slices.SortFunc(r.Files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return r, nil
}

func turnOf(f build.Output) int {
	if strings.EqualFold(path.Ext(f.Path), ".xml") {
		return 0
	}
	return 1
}

// Unpack decodes the reports that a worker has sent. It refuses paths that could not be written into one directory.
func Unpack(raw []byte) (*Reports, error) {
	r := new(Reports)
	if err := wire.Decode(raw, r); err != nil {
		return nil, fmt.Errorf("reading a run's reports: %w", err)
	}
	seen := map[string]bool{}
	for i, f := range r.Files {
		if !build.CleanPath(f.Path) || i > 0 && r.Files[i-1].Path >= f.Path {
			return nil, fmt.Errorf("reading a run's reports: the path %.200q is invalid or out of order", f.Path)
		}
		for dir := path.Dir(f.Path); dir != "."; dir = path.Dir(dir) {
			if seen[dir] {
				return nil, fmt.Errorf("reading a run's reports: %.200q is both a file and a directory", dir)
			}
		}
		seen[f.Path] = true
	}
	return r, nil
}

// Code encodes or decodes the reports in the canonical wire format.
func (r *Reports) Code(c *wire.Coder) {
	wire.Records(c, &r.Files, maxReportFiles)
	c.U32(&r.LeftOut)
}

// Code encodes or decodes the file in the canonical wire format.
func (f *File) Code(c *wire.Coder) {
	c.String(&f.Path, build.MaxPathBytes)
	c.View(&f.Content, MaxReportBytes)
}
