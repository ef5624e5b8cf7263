//go:build linux

package sandbox

import (
	"fmt"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// These constants limit the search for files that a command made instead of a
// declared output.
const (
	maxNamed       = 10     // missing outputs that are named; the others are only counted
	maxLooked      = 20_000 // entries of the build directory that are searched, from the top down
	maxInstead     = 3      // similar files that are named for one output
	maxInsteadPath = 200    // longer paths are not shown
)

// nameMissing returns a sentence for each output that was not made. The sentence names
// files that the command made elsewhere with the same or a similar name.
func (c *collector) nameMissing(base int, missing []string) []string {
	found := c.findSimilarFiles(base, missing[:min(len(missing), maxNamed)])
	var lines []string
	for i, out := range missing {
		if i == maxNamed {
			lines = append(lines, fmt.Sprintf("%d more outputs were not made", len(missing)-i))
			break
		}
		line := fmt.Sprintf("the output %q was not made", out)
		if names := found[out]; len(names) > 0 {
			quoted := make([]string, len(names))
			for i, n := range names {
				quoted[i] = fmt.Sprintf("%q", n)
			}
			line += "; the command made " + strings.Join(quoted, " and ")
		}
		lines = append(lines, line)
	}
	return lines
}

// findSimilarFiles finds files that the command may have made in place of a missing output. It searches the
// build directory, level by level, for new files whose names resemble the output's: the same name in another
// directory, in different letter case, or with a different extension.
func (c *collector) findSimilarFiles(base int, missing []string) map[string][]string {
	exact, alike := map[string][]string{}, map[string][]string{}
	level, left := []string{"."}, maxLooked
	for depth := 0; len(level) > 0 && left > 0 && depth < maxOutputDepth && c.ctx.Err() == nil; depth++ {
		var next []string
		for _, dir := range level {
			entries := entriesOf(base, dir, left)
			left -= len(entries)
			for _, e := range entries {
				p := path.Join(dir, e.Name())
				if e.IsDir() {
					next = append(next, p)
				}
				for _, out := range missing {
					to := likeness(out, p)
					if to == different || len(p) > maxInsteadPath || c.wasInput(p) {
						continue
					}
					if to == same && len(exact[out]) < maxInstead {
						exact[out] = append(exact[out], p)
					} else if to == similar && len(alike[out]) < maxInstead {
						alike[out] = append(alike[out], p)
					}
				}
			}
		}
		level = next
	}
	for out, names := range alike {
		if len(exact[out]) == 0 {
			exact[out] = names
		}
	}
	return exact
}

// likenessKind is how much a file's name resembles that of a missing output.
type likenessKind uint8

const (
	different likenessKind = iota
	similar
	same
)

func likeness(missing, entry string) likenessKind {
	a, b := path.Base(missing), path.Base(entry)
	if a == b {
		return same
	}
	stem := func(name string) string { return strings.ToLower(strings.TrimSuffix(name, path.Ext(name))) }
	if strings.EqualFold(a, b) || stem(a) != "" && stem(a) == stem(b) {
		return similar
	}
	return different
}

// wasInput reports whether p existed before the command started.
func (c *collector) wasInput(p string) bool {
	inputs, err := unix.Open(c.spec.InputDir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(inputs)
	return liesBeneath(inputs, path.Join(c.spec.outputBase(), p)) // a link among the inputs may name a file of this machine
}

// entriesOf lists up to `maximum` entries of a directory. If the directory cannot be
// read, it returns none.
func entriesOf(base int, dir string, maximum int) []os.DirEntry {
	if maximum <= 0 {
		return nil
	}
	fd, err := openBeneath(base, dir, unix.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return nil
	}
	d := os.NewFile(uintptr(fd), dir)
	defer d.Close()
	entries, _ := d.ReadDir(maximum) // use the entries that were read before an error
	return entries
}
