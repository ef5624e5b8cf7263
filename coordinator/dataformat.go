package coordinator

import (
	"cmp"
	"os"
	"path/filepath"

	"gavel/internal/base/dataformat"
	"gavel/internal/base/protecteddirs"
)

// markedDirs lists the directories in which the node writes a marker with its data format version.
// The list includes the shared store directory, because earlier releases look for the marker there.
func (c *Config) markedDirs() []string {
	return append(dataformat.Coordinator(c.Dir, cmp.Or(c.sharedDir(), c.StoreDir())), c.StoreDir())
}

// checkFormat returns an error if one of the node's directories has a newer data format. It writes nothing.
func (c *Config) checkFormat() error {
	dirs := c.markedDirs()
	if c.Farm != "" {
		dirs = append(dirs, c.Farm)
	}
	return dataformat.Check(dirs...)
}

// markFormat writes the data format into the node's directories, and hides them from git.
func (n *node) markFormat() error {
	c := &n.config
	// A new store is private: it has every account's blobs, and its engine leaves modes to the umask. Mark reports a failure.
	if store := filepath.Clean(c.StoreDir()); os.MkdirAll(filepath.Dir(store), 0o755) == nil {
		_ = os.Mkdir(store, 0o700)
	}
	if err := dataformat.Mark(c.markedDirs()...); err != nil {
		return err
	}
	_ = protecteddirs.HideFromGit(c.Dir) // a node with a full disk must start, and the next start tries again
	if c.Farm == "" {
		return nil
	}
	_ = protecteddirs.HideFromGit(c.Farm)           // the directory may be read-only
	if err := dataformat.Mark(c.Farm); err != nil { // the node keeps only farm.json in c.Farm, and works without the mark
		n.log.Warn("the farm's directory has no mark of its data format", "why", err)
	}
	return nil
}
