package detect

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"gavel/internal/base/hostgo"
	"gavel/sandbox"
)

// machinePath returns the search path (PATH) in which builds without an image find programs.
func machinePath() string { return hostgo.Path(sandbox.SearchPath) }

// flagsOfVersion maps the programs that do not support --version to the arguments that make them print their version.
var flagsOfVersion = map[string][]string{"go": {"version"}, "javac": {"-version"}, "mvn": {"-version"}}

// Lacks describes a tool that builds on this machine cannot use unless they run in an image.
type Lacks struct {
	Tool
	Hidden string // a directory that builds do not see, where this machine has the tool or its settings
	Has    string // the version that builds would get, if that is too old
}

// OnMachine returns the project's tools that a build on this machine would lack if it ran without an image.
func (p *Project) OnMachine(ctx context.Context) (lacking []Lacks) {
	for _, t := range p.Tools {
		l := Lacks{Tool: t}
		at := findProgram(t.Program)
		if at == "" {
			if elsewhere, err := exec.LookPath(t.Program); err == nil {
				l.Hidden = filepath.Dir(elsewhere)
			}
			lacking = append(lacking, l)
			continue
		}
		if _, err := os.Stat(hiddenConfigDirs[t.Program]); err == nil {
			l.Hidden = hiddenConfigDirs[t.Program]
		} else if has := versionOf(ctx, t, at); older(has, t.Version) {
			l.Has = has
		}
		if l.Hidden+l.Has != "" {
			lacking = append(lacking, l)
		}
	}
	return lacking
}

// hiddenConfigDirs maps programs to configuration directories that they need in order to start, but that builds cannot see.
var hiddenConfigDirs = map[string]string{"mvn": "/etc/maven"}

// findProgram returns the path at which a build without an image finds a program, or "".
func findProgram(program string) string {
	for dir := range strings.SplitSeq(machinePath(), ":") {
		at := filepath.Join(dir, program)
		if info, err := os.Stat(at); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return at
		}
	}
	return ""
}

// versionOf runs a program of this machine to get its version. It runs the program outside the project, whose files
// could otherwise select another version. It returns "" without running the program if t accepts any version.
func versionOf(ctx context.Context, t Tool, at string) string {
	if t.Version == "" {
		return ""
	}
	if real, _ := filepath.Glob(at + "-[0-9]"); t.Program == "bazel" && len(real) == 1 { // Debian's prints no version
		return strings.TrimPrefix(real[0], at+"-")
	}
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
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
