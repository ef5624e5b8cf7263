package compare

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/project/jobfile"
)

// maxFiles limits the published files. GitHub allows a release 1,000.
const maxFiles = 10_000

// File is a published file, with the result of its check.
type File struct {
	// Name is the file's path in the folder that the user named, or its base name if the user named the file itself.
	Name string `json:"name"`
	Job  string `json:"job,omitempty"` // that made a file of that name
	Comparison
	Path string `json:"-"` // on this machine; "" if it is no regular file
	// InFolder is true if the user has named a folder with the file, and not the file itself.
	InFolder bool `json:"-"`

	fit int // of the output that it was compared with
}

// List returns the files that paths name, including all files below the directories among them. Each starts with the
// result NotBuilt.
func List(paths []string) (files []*File, _ error) {
	add := func(name, at string) error {
		f := &File{Name: filepath.ToSlash(name), Comparison: Comparison{Result: NotBuilt}}
		if info, err := os.Stat(at); err == nil && info.Mode().IsRegular() {
			f.Path = at
		}
		if files = append(files, f); len(files) > maxFiles {
			return fmt.Errorf("there are more than %d published files", maxFiles)
		}
		return nil
	}
	for _, given := range paths {
		before := len(files)
		info, err := os.Stat(given)
		switch {
		case err != nil:
		case !info.IsDir():
			err = add(filepath.Base(given), given)
		default:
			err = fs.WalkDir(os.DirFS(given), ".", func(name string, e fs.DirEntry, err error) error {
				if err != nil || e.IsDir() {
					return err
				}
				return add(name, filepath.Join(given, name))
			})
		}
		if err != nil {
			return nil, fmt.Errorf("reading the published files: %w", err)
		}
		for _, f := range files[before:] {
			f.InFolder = info.IsDir()
		}
		if len(files) == before {
			return nil, fmt.Errorf("the folder %s has no published file to compare", given)
		}
	}
	return files, nil
}

// Fit scores how well a job's output matches the file by its path. It returns 0 if the output has a different name.
// placed is the output's path in a release's folder.
//
// Each shared parent directory raises the score, so that the files of two platforms cannot be swapped.
func (f *File) Fit(output, placed string) (fit int) {
	if f.Path == "" || f.Name != placed && !strings.HasSuffix("/"+output, "/"+f.Name) {
		return 0
	}
	return 1 + sharedDirectories(f.Path, output)
}

// sharedDirectories counts how many innermost parent directories of a file and an output have the same names.
func sharedDirectories(file, output string) (shared int) {
	whole, _ := filepath.Abs(file) // without it, fewer directories count
	theirs, ours := path.Dir(filepath.ToSlash(whole)), path.Dir(output)
	for ; ours != "." && path.Base(theirs) == path.Base(ours); theirs, ours = path.Dir(theirs), path.Dir(ours) {
		shared++
	}
	return shared
}

// Take records the result of comparing the file with a job's output, unless an earlier output has a higher fit. If two
// outputs fit equally well, it is unclear which one the file corresponds to, so the worse result is kept.
func (f *File) Take(job string, fit int, c Comparison) {
	if fit == f.fit && c.Result != f.Result {
		worse := slices.MinFunc([]Comparison{c, f.Comparison}, func(a, b Comparison) int { return cmp.Compare(rank(a.Result), rank(b.Result)) })
		both := fmt.Sprintf("the jobs %s and %s both make a file of this name. Put it into the directory that its job has", f.Job, job)
		f.Comparison = Comparison{worse.Result, append([]string{both}, worse.Causes...)}
	} else if fit > f.fit {
		f.Job, f.fit, f.Comparison = job, fit, c
	}
}

func rank(r Result) int {
	return slices.Index([]Result{NotBuilt, Different, SameContents, SameBytes}, r)
}

// Sort puts the worst files first.
func Sort(files []*File) {
	slices.SortStableFunc(files, func(a, b *File) int { return cmp.Compare(rank(a.Result), rank(b.Result)) })
}

// Open reports whether the check of this file is still undecided, because one of the given jobs could change its
// result. The argument `unique` says that no two outputs have the same name. In that case the first output with the
// file's name decides.
func (f *File) Open(jobs []*jobfile.Job, unique bool) bool {
	mayMake := func(j *jobfile.Job) bool {
		if f.Likeness(j.Name) < f.Likeness(f.Job) { // the name tells the file's platform
			return false
		}
		return slices.ContainsFunc(j.Outputs(), func(output string) bool {
			return path.Base(output) == path.Base(f.Name) || path.Ext(output) == "" // a directory may have any file
		})
	}
	return f.Path != "" && (f.Result == NotBuilt || !unique && slices.ContainsFunc(jobs, mayMake))
}

// otherNames translates common platform names in file names, such as x86_64, to Go's names.
var otherNames = strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64", "i386", "386", "macos", "darwin", "armv", "arm-")

var nameParts = lazyregexp.New(`[a-z0-9]+`)

// Likeness counts the matrix values in a job's name that also occur in the file's name. For example, it is 2 for the
// job package/linux/amd64 and the file app_Linux_x86_64.zip.
func (f *File) Likeness(job string) (parts int) {
	has := nameParts.FindAllString(otherNames.Replace(strings.ToLower(f.Name)), -1)
	for _, part := range strings.Split(strings.ToLower(job), "/")[1:] {
		if slices.Contains(has, part) {
			parts++
		}
	}
	return parts
}
