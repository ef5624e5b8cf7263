//go:build linux

package commands

import (
	"strings"
	"testing"
)

func TestEverydayFlagsExist(t *testing.T) {
	root := Root()
	for path, names := range everydayFlags {
		c, _, err := root.Find(strings.Fields(path))
		if err != nil || c.CommandPath() != "gavel "+path {
			t.Fatalf("there is no command gavel %s: %v", path, err)
		}
		for _, name := range names {
			if c.Flag(name) == nil {
				t.Errorf("gavel %s has no flag --%s", path, name)
			}
		}
	}
}
