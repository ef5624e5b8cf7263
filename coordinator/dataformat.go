package coordinator

import "gavel/internal/format"

// checkFormat refuses a node if one of its directories has a newer data format. It writes nothing.
func (c *Config) checkFormat() error {
	dirs := format.Coordinator(c.Dir, c.StoreDir())
	if c.Farm != "" {
		dirs = append(dirs, c.Farm)
	}
	return format.Check(dirs...)
}

// markFormat writes the data format into the node's directories.
func (n *node) markFormat() error {
	c := &n.config
	if err := format.Mark(format.Coordinator(c.Dir, c.StoreDir())...); err != nil || c.Farm == "" {
		return err
	}
	if err := format.Mark(c.Farm); err != nil { // the node keeps only farm.json there, and works without it
		n.log.Warn("the farm's directory has no mark of its data format", "why", err)
	}
	return nil
}
