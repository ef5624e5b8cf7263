// Package jobfile reads and writes gavel.toml, in which a project defines its jobs. It turns each job into a command
// and options for gavel submit. It does not validate the options' values, and never contacts a farm. The jobs that it
// returns have unique names and no dependency cycle, and their results have distinct paths inside the project.
package jobfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas/tree/ignore"
	"gavel/internal/base/userinput"
)

// Name is the name of the job file. The file lies at the top of a project, or in the subdirectory .ci.
const (
	Name  = "gavel.toml"
	aside = ".ci"
)

// Aside is the alternative path of the job file, relative to the top of a project.
const Aside = aside + "/" + Name

// Top returns the top directory of the project that a job file belongs to. All paths in the file are relative to it.
func Top(file string) string {
	dir := filepath.Dir(file)
	if abs, err := filepath.Abs(dir); err == nil && filepath.Base(abs) == aside {
		return filepath.Join(dir, "..")
	}
	return dir
}

// Job is one job of gavel.toml, which corresponds to one gavel submit. A job with a matrix gives one Job for each
// combination of values.
type Job struct {
	Name    string   // with the values of its matrix, as in cross/linux/arm64
	Dir     string   // that is uploaded, relative to Top
	Command []string // as the file has it; see GuardedCommand
	Options []Option
	Needs   []*Job // whose outputs it gets
	Manual  bool   // it runs only if it is named or needed
	// OwnVersion says that a release may publish the job's packages although their versions are not the tag's.
	OwnVersion bool
	// Inputs selects the files of Dir that the job gets, and is nil for all. NoGit leaves out everything that names the
	// commit. A release ignores both.
	Inputs *ignore.Selection
	NoGit  bool

	at       place
	dirAt    place // zero if the job has no dir
	needs    []Option
	patterns []Option // of Inputs
}

// Option is one use of a flag of gavel submit.
type Option struct {
	Flag, Value string
	place             // of the value
	key         place // of the field, which is on another line if a list has several
}

// place is the position of a field in gavel.toml: its line and its dotted name.
type place struct {
	line  int
	field string // such as jobs.test.command
}

// Wrong returns the error for a mistake in the field. The text follows the field's name.
func (p place) Wrong(format string, args ...any) error {
	return &userinput.Problem{Line: p.line, Field: p.field, What: fmt.Sprintf(format, args...)}
}

// WrongDir returns the error for a mistake in the job's dir.
func (j *Job) WrongDir(format string, args ...any) error {
	return cmp.Or(j.dirAt, j.at).Wrong(format, args...)
}

// Wrong returns the error for a mistake in the job as a whole.
func (j *Job) Wrong(format string, args ...any) error { return j.at.Wrong(format, args...) }

// Locate returns an error with the message text, at the line of gavel.toml that has the refused option's value, or else
// the option's key. It returns nil if the job does not set that option.
func (j *Job) Locate(flag, value, text string) error {
	var at *place
	for _, o := range j.Options {
		if o.Flag == flag {
			at = &o.key
			if o.Value == value {
				at = &o.place
				break
			}
		}
	}
	if at == nil {
		return nil
	}
	return at.Wrong("is wrong: %s", SpellFields(strings.TrimPrefix(text, "--"+flag+" ")))
}

// Outputs returns the paths of the job's outputs, relative to its Dir.
func (j *Job) Outputs() []string { return j.values("output") }

// Reports returns the paths of the job's reports, relative to its Dir.
func (j *Job) Reports() []string { return j.values("report") }

func (j *Job) values(flag string) (all []string) {
	for _, o := range j.Options {
		if o.Flag == flag {
			all = append(all, o.Value)
		}
	}
	return all
}

// Sees converts p, a path relative to the directory of the job other, into a path relative to j's directory. It returns
// false if the path is outside j's directory.
func (j *Job) Sees(other *Job, p string) (string, bool) {
	p = path.Join(other.Dir, p)
	if j.Dir == "." {
		return p, true
	}
	return strings.CutPrefix(p, j.Dir+"/")
}

// Find returns the path of the gavel.toml in dir or in the nearest directory above it. It does not search above the top
// of a git checkout.
func Find(dir string) (string, error) {
	for {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return "", fmt.Errorf("looking for %s: %w", Name, err)
		}
		var similar string
		var top bool
		for _, e := range entries {
			switch name := e.Name(); {
			case name == Name:
				return filepath.Join(dir, Name), nil
			case strings.Trim(strings.TrimSuffix(strings.ToLower(name), ".txt"), ". ") == Name:
				similar = name
			case name == ".git":
				top = true
			}
		}
		if _, err := os.Lstat(filepath.Join(dir, aside, Name)); err == nil {
			return filepath.Join(dir, aside, Name), nil
		}
		if similar != "" {
			return "", fmt.Errorf("found %q, but the job file must be named %s: rename it", filepath.Join(dir, similar), Name)
		}
		if abs, err := filepath.Abs(dir); err != nil || top || abs == filepath.Dir(abs) {
			return "", fmt.Errorf("there is no %s here: `gavel init --write` creates one", Name)
		}
		dir = filepath.Join(dir, "..")
	}
}

// Load reads the jobs of a file, and its table [release] or nil.
func Load(name string, source ImageSource) ([]*Job, *Release, error) {
	raw, err := Content(name)
	if err != nil {
		return nil, nil, err
	}
	jobs, release, err := ReadRelease(raw, source)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", name, err)
	}
	return jobs, release, nil
}

// Content returns the content of a job file. It reads only slightly more than the size limit, so that Read can detect a
// file that is too large.
func Content(name string) ([]byte, error) {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a file", name)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, 2*MaxBytes+3)) // UTF-16 with its mark, and one more
}

// Select returns the named jobs and those that they need, in the file's order. Without names it takes all that are not
// manual.
func Select(jobs []*Job, names []string) ([]*Job, error) {
	chosen := map[*Job]bool{}
	var choose func(*Job)
	choose = func(j *Job) {
		if !chosen[j] {
			chosen[j] = true
			for _, need := range j.Needs {
				choose(need)
			}
		}
	}
	for _, j := range jobs {
		if len(names) == 0 && !j.Manual {
			choose(j)
		}
	}
	found, err := Named(jobs, names)
	if err != nil {
		return nil, err
	}
	for _, j := range found {
		choose(j)
	}
	if len(chosen) == 0 {
		return nil, errors.New("all jobs are manual: name the job to run")
	}
	return slices.DeleteFunc(slices.Clone(jobs), func(j *Job) bool { return !chosen[j] }), nil
}

// Named returns the jobs with the given names, without their dependencies.
func Named(jobs []*Job, names []string) (all []*Job, _ error) {
	for _, name := range names {
		found, err := named(jobs, name)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// named returns the jobs that a name selects. That is the job with exactly this name, and all jobs whose names continue
// with a slash. For example, cross/linux selects the matrix job cross/linux/arm64. It returns an error if there is
// none.
func named(jobs []*Job, name string) (found []*Job, err error) {
	for _, j := range jobs {
		if rest, ok := strings.CutPrefix(j.Name, name); ok && (rest == "" || rest[0] == '/') {
			found = append(found, j)
		}
	}
	if len(found) > 0 {
		return found, nil
	}
	var known []string
	for _, j := range jobs {
		if group, _, _ := strings.Cut(j.Name, "/"); strings.HasPrefix(name, group+"/") {
			known = append(known, j.Name)
		} else if !slices.Contains(known, group) {
			known = append(known, group)
		}
	}
	return nil, fmt.Errorf("there is no job %.100q%s", name, advice(name, known))
}

// advice returns a hint for an unknown word: the known word that was probably meant, or else a list of the known words.
func advice(word string, known []string) string {
	const shown = 30
	if len(word) <= maxNameBytes {
		if meant := userinput.Meant(word, known); meant != "" {
			return meant
		}
	}
	if len(known) > shown {
		known = append(known[:shown:shown], "another")
	}
	return ": want " + userinput.Choice(known)
}
