package coordinator

import (
	"cmp"

	"gavel/internal/format"
)

// marked lists the node's directories that have a mark. Earlier releases look for that of a shared directory.
func (c *Config) marked() []string {
	return append(format.Coordinator(c.Dir, cmp.Or(c.sharedDir(), c.StoreDir())), c.StoreDir())
}

// checkFormat refuses a node if one of its directories has a newer data format. It writes nothing.
func (c *Config) checkFormat() error {
	dirs := c.marked()
	if c.Farm != "" {
		dirs = append(dirs, c.Farm)
	}
	return format.Check(dirs...)
}

// markFormat writes the data format into the node's directories.
func (n *node) markFormat() error {
	c := &n.config
	if err := format.Mark(c.marked()...); err != nil || c.Farm == "" {
		return err
	}
	if err := format.Mark(c.Farm); err != nil { // the node keeps only farm.json there, and works without it
		n.log.Warn("the farm's directory has no mark of its data format", "why", err)
	}
	return nil
}
