package project

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/hostgo"
	"gavel/sandbox"
)

// machinePath returns where builds without an image find programs.
func machinePath() string { return hostgo.Path(sandbox.SearchPath) }

// flagsOfVersion are the arguments by which programs print their version, other than --version.
var flagsOfVersion = map[string][]string{"go": {"version"}, "javac": {"-version"}, "mvn": {"-version"}}

// Lacks is a tool that builds without an image do not have on this machine.
type Lacks struct {
	Tool
	Hidden string // a directory that builds do not see, where this machine has the tool or its settings
	Has    string // the version that builds would get, if that is too old
}

// OnMachine returns which tools a build on this machine lacks if it runs without an image.
func (p *Project) OnMachine(ctx context.Context) (lacking []Lacks) {
	for _, t := range p.Tools {
		l := Lacks{Tool: t}
		at := find(t.Program)
		if at == "" {
			if elsewhere, err := exec.LookPath(t.Program); err == nil {
				l.Hidden = filepath.Dir(elsewhere)
			}
			lacking = append(lacking, l)
			continue
		}
		if _, err := os.Stat(settings[t.Program]); err == nil {
			l.Hidden = settings[t.Program]
		} else if has := versionOf(ctx, t, at); older(has, t.Version) {
			l.Has = has
		}
		if l.Hidden+l.Has != "" {
			lacking = append(lacking, l)
		}
	}
	return lacking
}

// settings are directories without which a program does not start, and which builds do not see.
var settings = map[string]string{"mvn": "/etc/maven"}

// find returns the path of a program that builds see, or "".
func find(program string) string {
	if slices.Contains(modules, program) {
		found, _ := filepath.Glob("/usr/lib/python3/dist-packages/" + program) // a constant pattern
		return strings.Join(found, "")
	}
	for dir := range strings.SplitSeq(machinePath(), ":") {
		at := filepath.Join(dir, program)
		if info, err := os.Stat(at); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return at
		}
	}
	return ""
}

// versionOf asks a program of this machine for its version. It runs outside of the project, whose
// files could otherwise choose another version. If any will do, it is not asked.
func versionOf(ctx context.Context, t Tool, at string) string {
	if t.Version == "" {
		return ""
	}
	if slices.Contains(modules, t.Program) {
		return moduleVersion(at)
	}
	if real, _ := filepath.Glob(at + "-[0-9]"); t.Program == "bazel" && len(real) == 1 { // Debian's prints no version
		return strings.TrimPrefix(real[0], at+"-")
	}
	ctx, cancel := context.WithTimeout(ctx, versionPatience)
	defer cancel()
	args, ok := flagsOfVersion[t.Program]
	if !ok {
		args = []string{"--version"}
	}
	c := exec.CommandContext(ctx, at, args...)
	c.Dir = "/"
	c.Env = []string{"PATH=" + machinePath(), "LC_ALL=C", "HOME=/nonexistent", "GOTOOLCHAIN=local"}
	out, _ := c.CombinedOutput() // a program that fails has no version
	return numbers.FindString(string(out))
}
