package jobrun

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"gavel/internal/base/hostos"
)

// lastDir is the subdirectory of the notes directory that stores each job's last build. The cleanup of old notes does
// not enter it.
const lastDir = "jobs"

// Last is the newest build that any run has submitted or reused for a job.
type Last struct {
	Build [32]byte
	// Run is the invocation id of the run.
	Run string
	// Date is when the run got the build. LastBuilds.Write ignores it.
	Date time.Time
}

// lastEntry is the content of a job's file.
type lastEntry struct {
	Build string `json:"build"`
	Run   string `json:"run"`
}

// LastBuilds stores the last build of each job of one project on one farm, in one file per job. Unlike a Note, such a
// file outlasts its run and is never locked, so another process can read it while the job runs.
type LastBuilds struct{ place *Notes }

// OpenLast returns the last builds of the project whose top directory is top.
func OpenLast(ctx context.Context, top string, cluster [32]byte) *LastBuilds {
	return &LastBuilds{OpenNotes(ctx, top, cluster)}
}

// paths returns the places at which a job's file may be.
func (l *LastBuilds) paths(job string) (paths []string) {
	for _, dir := range l.place.dirs {
		paths = append(paths, filepath.Join(dir, lastDir, l.place.stem(job)+"last"))
	}
	return paths
}

// Write replaces the last build of a job.
func (l *LastBuilds) Write(job string, last Last) error {
	content, err := json.Marshal(lastEntry{hex.EncodeToString(last.Build[:]), last.Run})
	if err != nil {
		return err
	}
	err = errNoPlace
	for _, path := range l.paths(job) {
		if err = replace(path, content); err == nil {
			break
		}
	}
	return err
}

// replace writes a file in one step, so that a reader gets the old content or the new one.
func replace(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	draft := path + "." + rand.Text()
	defer os.Remove(draft)
	if err := os.WriteFile(draft, content, 0o666); err != nil {
		return err
	}
	return os.Rename(draft, path)
}

// Read returns the last build of a job. A file that cannot be read counts as none.
func (l *LastBuilds) Read(job string) (newest Last, found bool) {
	for _, path := range l.paths(job) {
		last, err := readLast(path)
		if err == nil && last.Date.After(newest.Date) {
			newest, found = last, true
		}
	}
	return newest, found
}

func readLast(path string) (Last, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|hostos.NoFollow, 0)
	if err != nil {
		return Last{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return Last{}, err
	}
	content, err := io.ReadAll(io.LimitReader(f, tailBytes))
	if err != nil {
		return Last{}, err
	}
	last, err := parseLast(content)
	last.Date = info.ModTime()
	return last, err
}

func parseLast(content []byte) (Last, error) {
	var e lastEntry
	if err := json.Unmarshal(content, &e); err != nil {
		return Last{}, err
	}
	build, err := hex.DecodeString(e.Build)
	if err != nil || len(build) != len(Last{}.Build) {
		return Last{}, errors.New("the file names no build")
	}
	return Last{Build: [32]byte(build), Run: e.Run}, nil
}
