package webreport

import (
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
	"gavel/verify/dossier"
)

// folder arranges the user's files as the folder of a release, and implements comparefolder.Files. The user may have
// dropped the folder itself, or have chosen some files without their directories.
type folder struct {
	drop     *Drop
	names    map[string]string // the name in the drop, by the path in the folder
	separate []string          // the files that were chosen without a directory, and have no path yet
	sums     []byte            // the content of SHA256SUMS
	entries  map[string][]comparefolder.Entry

	moved           []string // the paths of the outputs that were chosen without their directories
	inputsMisplaced bool     // the same holds for a package
}

// newFolder returns the folder of a proof. Files outside the proof's directory keep their paths.
func newFolder(d *Drop, proof string, files []string) (_ *folder, err error) {
	f := &folder{drop: d, names: map[string]string{}}
	var outside []string
	for _, name := range files {
		switch p, inside := strings.CutPrefix(name, path.Dir(proof)+"/"); {
		case path.Dir(name) == ".":
			f.separate = append(f.separate, name)
		case inside:
			f.names[p] = name
		default:
			outside = append(outside, name)
		}
	}
	for _, name := range outside {
		f.put(name, name)
	}
	f.placeSeparate(comparefolder.SumsName, anyFile)
	if name, found := f.names[comparefolder.SumsName]; found {
		f.sums, err = d.read(name, comparefolder.MaxSumsBytes)
	}
	return f, err
}

// put gives a dropped file the path p. If another file has that path, the new one gets the prefix "./", and so is not part
// of the release.
func (f *folder) put(p, name string) {
	for f.names[p] != "" {
		p = "./" + p
	}
	f.names[p] = name
}

func anyFile(string) bool { return true }

// placeSeparate gives the path p, if it is free, to a separate file that has p's base name and fits.
func (f *folder) placeSeparate(p string, fits func(name string) bool) {
	at := slices.IndexFunc(f.separate, func(name string) bool { return path.Base(name) == path.Base(p) && fits(name) })
	if at < 0 || f.names[p] != "" {
		return
	}
	f.names[p] = f.separate[at]
	f.separate = slices.Delete(f.separate, at, at+1)
	if path.Dir(p) != "." {
		f.moved = append(f.moved, p)
	}
}

// takeStatus takes the user's status list out of the folder, and returns it in the form of dossier.Given.Parts. It returns
// nil if the release has an output with the status list's name.
func (f *folder) takeStatus() map[string]io.ReaderAt {
	listed, _ := comparefolder.ParseSums(string(f.sums)) // the comparison reports a damaged list
	if slices.ContainsFunc(listed, func(o comparefolder.Output) bool { return path.Base(o.Path) == dossier.FileStatus }) {
		return nil
	}
	f.placeSeparate(dossier.FileStatus, anyFile)
	name := f.names[dossier.FileStatus]
	delete(f.names, dossier.FileStatus)
	return map[string]io.ReaderAt{dossier.FileStatus: f.drop.Files[name]}
}

// compare compares every file with the release. r is the report on the jobs of the proof p. An error means that a file
// cannot be read.
func (f *folder) compare(p *lineage.Proof, r *check.Report) (_ *compared, err error) {
	names := maps.Clone(f.names)
	for _, name := range f.separate {
		names[name] = name
	}
	sums := map[string]lineage.Sum{}
	for p, name := range names {
		if sums[p], err = f.drop.sum(name); err != nil {
			return nil, err
		}
	}
	layout := comparefolder.Infer(p, r, sums, f.sums)
	f.arrange(layout, sums)
	found, err := comparefolder.Compare(f, comparefolder.Evidence{Proof: p, Report: r, Layout: layout, LinksHidden: true, InputsMisplaced: f.inputsMisplaced})
	return &compared{Findings: found, layout: layout, moved: f.moved}, err
}

// arrange gives each separate file a path, and lists the directories. sums has the separate files' digests by their names.
func (f *folder) arrange(layout *comparefolder.Layout, sums map[string]lineage.Sum) {
	for _, anyContent := range []bool{false, true} { // equal content comes first, because several released files may have one base name
		for _, o := range layout.Outputs {
			if o.Kind == comparefolder.File {
				f.placeSeparate(o.Path, func(name string) bool { return anyContent || sums[name] == o.Sum })
			}
		}
	}
	for _, name := range f.separate {
		p := comparefolder.PlaceOfPackage(name)
		if p == "" {
			p = path.Base(name)
		} else {
			f.inputsMisplaced = true
		}
		f.put(p, name)
	}
	f.entries = map[string][]comparefolder.Entry{}
	for p := range f.names {
		f.addEntry(p, comparefolder.File)
	}
	for _, entries := range f.entries {
		slices.SortFunc(entries, func(a, b comparefolder.Entry) int { return strings.Compare(a.Path, b.Path) })
	}
}

// addEntry lists an entry in its directory, and a new directory in its own parent.
func (f *folder) addEntry(p string, kind comparefolder.Kind) {
	dir := path.Dir(p)
	if dir == "/" { // every entry must be reachable from "."
		dir = "."
	}
	if dir != "." && f.entries[dir] == nil {
		f.addEntry(dir, comparefolder.Dir)
	}
	f.entries[dir] = append(f.entries[dir], comparefolder.Entry{Path: p, Kind: kind})
}

func (f *folder) List(dir string) ([]comparefolder.Entry, error) { return f.entries[dir], nil }

func (f *folder) Sum(p string) (lineage.Sum, error) { return f.drop.sum(f.names[p]) }

func (f *folder) Read(p string, limit int64) ([]byte, error) { return f.drop.read(f.names[p], limit) }
