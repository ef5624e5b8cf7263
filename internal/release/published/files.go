package published

import (
	"cmp"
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

	fit int // of the output that it was compared with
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
		if len(files) == before {
			return nil, fmt.Errorf("the folder %s has no published file to compare", given)
		}
	}
	return files, nil
}

// Fit returns how well a job's output fits the file, or 0 if it has another name. placed is the output's path in a release's
// folder. The more of the file's directories the output has too, the better it fits. So the files of two platforms cannot
// change places.
func (f *File) Fit(output, placed string) (fit int) {
	if f.Path == "" || f.Name != placed && !strings.HasSuffix("/"+output, "/"+f.Name) {
		return 0
	}
	return 1 + sharedDirectories(f.Path, output)
}

// sharedDirectories counts the equal names at the end of the directories of a file and an output.
func sharedDirectories(file, output string) (shared int) {
	whole, _ := filepath.Abs(file) // without it, fewer directories count
	theirs, ours := path.Dir(filepath.ToSlash(whole)), path.Dir(output)
	for ; ours != "." && path.Base(theirs) == path.Base(ours); theirs, ours = path.Dir(theirs), path.Dir(ours) {
		shared++
	}
	return shared
}

// Take keeps the result of a comparison with an output, unless an earlier output fits better. If two fit alike, the name does not
// say which one the file is meant to be, and the worse result stays.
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

// Open reports whether one of some jobs may still change a file's result. unique says that no two outputs have the same name.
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

// otherNames are the usual names of Go's systems and processors in the names of files.
var otherNames = strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64", "i386", "386", "macos", "darwin", "armv", "arm-")

var nameParts = regexp.MustCompile(`[a-z0-9]+`)

// Likeness counts the parts of a job's name that the file's name has too, as package/linux/amd64 has two of app_Linux_x86_64.zip.
func (f *File) Likeness(job string) (parts int) {
	has := nameParts.FindAllString(otherNames.Replace(strings.ToLower(f.Name)), -1)
	for _, part := range strings.Split(strings.ToLower(job), "/")[1:] {
		if slices.Contains(has, part) {
			parts++
		}
	}
	return parts
}
