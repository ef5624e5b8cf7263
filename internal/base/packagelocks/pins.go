package packagelocks

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// Pins is what a job's lock files prove about its packages without a network.
//
// The exact packages also depend on the registry, the workers' processor and the version of Python. So Pins has two bounds:
// the packages that every run gets, and the files that some run may get. If a text is unclear, the bounds widen.
type Pins struct {
	// Open says that the job may get packages that Compare cannot demand, such as those with a marker for a platform.
	Open bool

	commit   Commit
	families map[string]bool // of the lock files
	sums     map[string]bool // each SHA-256 in the lock files, in hex
	unhashed map[string]bool // the families whose packages may be pinned by something other than sums
	demands  []demand
	read     map[lockFile]bool
}

// lockFile is a file that a job may use. sure says that it does, and that the job gets the file's packages.
type lockFile struct {
	name, family string
	sure         bool
}

// demand is a package that every run gets.
type demand struct {
	lockFile
	label string   // empty if the demand is for any package of the lock file
	sums  []string // the package's file has one of these; if there are none, any file of the family counts
}

// PinsOf reads a job's lock files. Those are the files and directories in `named`, or else the files that Find chooses.
// toolchain says that the job may fetch a release of Go.
func PinsOf(c Commit, named, command []string, toolchain bool) *Pins {
	p := &Pins{commit: c, families: map[string]bool{"go": toolchain}, sums: map[string]bool{}, unhashed: map[string]bool{}, read: map[lockFile]bool{}}
	var found Found
	if len(named) == 0 {
		found = Find(c, command)
	}
	for _, name := range named {
		if in := LocksIn(c, name); len(in) > 0 {
			found.Locks = append(found.Locks, in...)
		} else if FamilyOf(name) != "" {
			found.Locks = append(found.Locks, name)
		} else { // such as a link to a directory, which may have any lock file
			for _, t := range All {
				p.add(lockFile{name, t.Family, false})
			}
		}
	}
	for _, name := range slices.Concat(found.Locks, found.Wraps, found.Unread) {
		p.add(lockFile{name, FamilyOf(name), !slices.Contains(found.Unread, name)})
	}
	return p
}

// OnlyGo reports whether the job uses no other package manager than Go.
func (p *Pins) OnlyGo() bool { return len(p.families) == 1 }

// archive matches the files among a build's packages whose SHA-256 stands in a lock file.
var archive = lazyregexp.New(`^python/(\d+/)?[^/]+$|^cargo/.*\.crate$|^` + ProjectDir + `/(.*/)?packagecache/[^/]+$`)

// Compare returns an error if no run of the job can have these packages. `had` has the SHA-256 in hex of each file below
// Root, by its path there. The error is a clause about the step that had them.
func (p *Pins) Compare(had map[string]string) error {
	present, unhashed := map[string]bool{}, maps.Clone(p.unhashed)
	for _, name := range slices.Sorted(maps.Keys(had)) {
		family, _, _ := strings.Cut(name, "/")
		shared := family == "git" || family == ProjectDir // all tools but Go may put files there
		if shared && p.OnlyGo() || !shared && !p.families[family] {
			return fmt.Errorf("it has %.200q among its packages, but the job has no lock file for that", name)
		}
		if family == ProjectDir {
			family = "meson"
		}
		if archive.MatchString(name) && !p.unhashed[family] && !p.sums[had[name]] {
			return fmt.Errorf("it has the package %.200q (sha256:%s), which no lock file of the job pins", name, had[name])
		}
		present[family], present[had[name]] = true, true
		if path.Base(name) == ".cargo-checksum.json" { // the requester's cargo settings name a directory of unpacked crates
			unhashed[family] = true
		}
	}
	for _, d := range p.demands {
		if !present[d.family] {
			return fmt.Errorf("it ran without the packages that %q pins", d.name)
		}
		if len(d.sums) > 0 && !unhashed[d.family] && !slices.ContainsFunc(d.sums, func(sum string) bool { return present[sum] }) {
			return fmt.Errorf("it lacks the package %.200q, which %q pins", d.label, d.name)
		}
	}
	return nil
}
