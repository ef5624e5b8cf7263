//go:build linux

package scope

import (
	"errors"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"gavel/cas/small"
)

// markers creates the empty files of grants. Those of one moment are hard links to one file, which takes
// less time than a file each. So the time of a grant may be early by markerShared.
type markers struct{ last atomic.Pointer[markerFile] }

// markerFile is a marker that is no link to an earlier one.
type markerFile struct {
	path string
	made time.Time
}

// create creates an empty file. The error wraps fs.ErrExist if there is one.
func (m *markers) create(path string) error {
	if last := m.last.Load(); last != nil && time.Since(last.made) < markerShared {
		// Any other error says that the file is gone or can have no more links.
		if err := os.Link(last.path, path); err == nil || errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	made := time.Now()
	err := small.Create(path, 0o444, nil, nil)
	if err == nil {
		m.last.Store(&markerFile{path, made})
	}
	return err
}
