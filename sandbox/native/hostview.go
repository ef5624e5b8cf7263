package native

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/internal/base/protecteddirs"
)

// HostView describes which parts of the machine are visible to commands in HostRoot.
type HostView struct {
	// Trees lists the host directories that commands see with their current content. Some of them may not exist.
	Trees []string
	// Goroot is the machine's directory of Go, or "". It is in one of Trees.
	Goroot string
	// Etc is a digest of the files of /etc that the runner copied when it started.
	Etc string
}

// HostView returns the parts of the machine that are visible to commands in HostRoot.
func (r *Runner) HostView() (HostView, error) {
	v := HostView{Goroot: r.goroot.outside}
	for _, d := range protecteddirs.ToolDirs {
		v.Trees = append(v.Trees, "/"+d)
	}
	for _, d := range protecteddirs.EtcBound {
		v.Trees = append(v.Trees, "/etc/"+d)
	}
	if r.goroot.inside == shownGoroot {
		v.Trees = append(v.Trees, r.goroot.outside)
	}
	digest, etc := sha256.New(), r.etcDir()
	err := filepath.WalkDir(etc, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		var content []byte
		if e.Type().IsRegular() {
			content, err = os.ReadFile(path)
		} else {
			var target string
			target, err = os.Readlink(path)
			content = []byte(target)
		}
		fmt.Fprintf(digest, "%q %v %x\n", path[len(etc):], e.Type(), sha256.Sum256(content))
		return err
	})
	if err != nil {
		return v, fmt.Errorf("reading the copy of /etc: %w", err)
	}
	v.Etc = fmt.Sprintf("%x", digest.Sum(nil))
	return v, nil
}
