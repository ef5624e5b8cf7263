package published

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gavel/internal/release/jobfile"
)

// maxFiles limits the published files. GitHub allows a release 1,000.
const maxFiles = 10_000

// File is a published file, with the result of its check.
type File struct {
	// Name is its path in the folder that the reader named, or its own name.
	Name string `json:"name"`
	Job  string `json:"job,omitempty"` // that made a file of that name
	Comparison
	Path string `json:"-"` // on this machine; "" if it is no regular file
}

// List returns the files that some paths name, and all files in the folders among them. None is built yet.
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
	}
	if len(files) == 0 {
		return nil, errors.New("there is no published file to compare: " + strings.Join(paths, ", ") + " has none")
	}
	return files, nil
}

// IsNamedLike reports whether a job's output has the file's name. placed is the output's path in a release's folder.
// A file in a subdirectory needs an output in such a directory, so that the files of two platforms cannot change places.
func (f *File) IsNamedLike(output, placed string) bool {
	return f.Path != "" && (f.Name == placed || strings.HasSuffix("/"+output, "/"+f.Name))
}

// Take keeps the result of a comparison, unless an earlier one was better.
func (f *File) Take(job string, c Comparison) {
	if rank(c.Result) > rank(f.Result) {
		f.Job, f.Comparison = job, c
	}
}

func rank(r Result) int {
	return slices.Index([]Result{NotBuilt, Different, SameContents, SameBytes}, r)
}

// Sort puts the worst files first.
func Sort(files []*File) {
	slices.SortStableFunc(files, func(a, b *File) int { return cmp.Compare(rank(a.Result), rank(b.Result)) })
}

// Open reports whether one of some jobs may still change a file's result.
func (f *File) Open(jobs []*jobfile.Job) bool {
	declares := func(j *jobfile.Job) bool {
		return slices.ContainsFunc(j.Outputs(), func(output string) bool { return path.Base(output) == path.Base(f.Name) })
	}
	return f.Path != "" && (f.Result == NotBuilt || f.Result != SameBytes && slices.ContainsFunc(jobs, declares))
}

// otherNames are the usual names of Go's systems and processors in the names of files.
var otherNames = strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64", "i386", "386", "macos", "darwin", "armv", "arm-")

var nameParts = regexp.MustCompile(`[a-z0-9]+`)

// Likeness counts the parts of a job's name that the file's name has too, as package/linux/amd64 has two of app_Linux_x86_64.zip.
func (f *File) Likeness(j *jobfile.Job) (parts int) {
	has := nameParts.FindAllString(otherNames.Replace(strings.ToLower(f.Name)), -1)
	for _, part := range strings.Split(strings.ToLower(j.Name), "/")[1:] {
		if slices.Contains(has, part) {
			parts++
		}
	}
	return parts
}
