package upload

import (
	"bytes"
	"context"
	"path/filepath"
	"runtime"
	"strings"

	"gavel/cas/tree"
	"gavel/internal/farmdir"
)

// scanDir is like tree.Scan, but gives the files the modes that they would have on Linux.
func (s *selection) scanDir(ctx context.Context, o tree.Options) ([]tree.Entry, error) {
	entries, err := tree.Scan(ctx, s.dir, o)
	if err == nil && (runtime.GOOS == "windows" || s.byGit && s.checkout.Modeless) {
		restoreModes(s.dir, entries)
	}
	return entries, err
}

// restoreModes corrects the entries from a file system without executable bits, on which git may also check out a
// symlink as a plain file. Tracked files get their mode from git's index. Any other file is executable if it begins
// like a script or a Linux program.
func restoreModes(dir string, entries []tree.Entry) {
	index, _ := askGit(dir, "ls-files", "-z", "--stage", "--recurse-submodules") // without git nothing is tracked
	modes := map[string]string{}
	for line := range strings.SplitSeq(string(index), "\x00") {
		about, p, _ := strings.Cut(line, "\t")
		modes[p], _, _ = strings.Cut(about, " ")
	}
	for i, e := range entries {
		if e.Type != tree.File {
			continue
		}
		local := filepath.Join(dir, e.Path)
		switch modes[e.Path] {
		case "":
			head := farmdir.Head(local)
			entries[i].Executable = bytes.HasPrefix(head, []byte("#!")) || bytes.HasPrefix(head, []byte("\x7fELF"))
		case "100644", "100755":
			entries[i].Executable = modes[e.Path] == "100755"
		case "120000":
			if target, err := farmdir.ReadFile(local, tree.MaxTargetBytes); err == nil && tree.CheckLink(e.Path, string(target)) == nil {
				entries[i] = tree.Entry{Path: e.Path, Type: tree.Symlink, Target: string(target)}
			}
		}
	}
}
