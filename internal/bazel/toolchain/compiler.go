package toolchain

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/printable"
)

// maxAnswerBytes limits the answer of the probe. A usual answer has 1 KiB.
const maxAnswerBytes = 64 << 10

// errNoCompiler says that the probe has found no compiler at all.
var errNoCompiler = errors.New("none of gcc, clang and cc is in the PATH")

// Compiler describes the C and C++ tools of an image, or of workers. All its texts come from the workers.
type Compiler struct {
	Path    string // absolute
	Version string // the first line that it prints for --version
	HasCXX  bool   // it also compiles and links C++

	family    string // gcc, clang or compiler, as Bazel calls them
	triple    string
	processor processor
	tools     map[string]string // the paths of ar, ld and the like, by their names
	includes  []string          // the directories of system headers
	accepts   []string          // options
}

// processor has the names of one architecture.
type processor struct {
	constraint string // in Bazel's @platforms//cpu, and in a compiler's triple
	cpu        string // in Bazel's --cpu
	gavel      string // in a worker's class, and in the platform property Arch
}

var processors = []processor{{"x86_64", "k8", "amd64"}, {"aarch64", "aarch64", "arm64"}}

// parseAnswer decodes the file that probe.sh writes. It returns an error unless the tools can build a C program.
func parseAnswer(answer string) (*Compiler, error) {
	if answer == "" {
		return nil, errNoCompiler
	}
	c := &Compiler{tools: map[string]string{}}
	linksC := false
	for line := range strings.Lines(answer) {
		line = strings.TrimSuffix(line, "\n")
		if printable.Line(line) != line {
			return nil, fmt.Errorf("the answer has a control character in the line %.200q", line)
		}
		linksC = linksC || line == "language c"
		if err := c.take(line); err != nil {
			return nil, err
		}
	}
	switch {
	case c.Path == "" || c.family == "":
		return nil, errors.New("the answer names no compiler")
	case !linksC:
		return nil, fmt.Errorf("%s cannot compile and link a C program. Debian needs the packages libc6-dev and binutils for that", c.Path)
	case c.Version == "" || len(c.includes) == 0:
		return nil, fmt.Errorf("%s does not print its version and its include directories as gcc and clang do", c.Path)
	case c.tools["ar"] == "":
		return nil, errors.New("ar is not in the PATH. Debian has it in the package binutils")
	}
	i := slices.IndexFunc(processors, func(p processor) bool { return strings.HasPrefix(c.triple, p.constraint+"-") })
	if i < 0 || !strings.Contains(c.triple, "-linux") {
		return nil, fmt.Errorf("%s compiles for %.100q, and gavel writes toolchains only for Linux on x86-64 and arm64", c.Path, c.triple)
	}
	c.processor = processors[i]
	return c, nil
}

// take stores the fact of one line.
func (c *Compiler) take(line string) (err error) {
	key, value, _ := strings.Cut(line, " ")
	switch key {
	case "path":
		c.Path, err = cleanPath(value)
	case "family":
		if slices.Contains([]string{"gcc", "clang", "compiler"}, value) {
			c.family = value
		}
	case "version":
		c.Version = value
	case "triple":
		c.triple = value
	case "language":
		c.HasCXX = c.HasCXX || value == "c++"
	case "accepts":
		c.accepts = append(c.accepts, value)
	case "tool":
		name, at, _ := strings.Cut(value, " ")
		c.tools[name], err = cleanPath(at)
	case "include":
		var dir string
		dir, err = cleanPath(value)
		if !slices.Contains(c.includes, dir) {
			c.includes = append(c.includes, dir)
		}
	default:
		err = fmt.Errorf("the answer has the unknown line %.200q", line)
	}
	return err
}

// cleanPath normalises a worker's path, as Bazel demands. Bazel would look for a relative path in the workspace, and
// would expand a % as a variable.
func cleanPath(name string) (string, error) {
	if !path.IsAbs(name) || strings.Contains(name, "%") {
		return "", fmt.Errorf("the path %.200q cannot stand in a toolchain: it must be absolute, and have no %%", name)
	}
	return path.Clean(name), nil
}

// accepted returns the options that the compiler accepts. So only gavel's own options reach a command line.
func (c *Compiler) accepted(options ...string) []string {
	return slices.DeleteFunc(slices.Clone(options), func(o string) bool { return !slices.Contains(c.accepts, o) })
}

// firstAccepted is like accepted, but returns at most one option.
func (c *Compiler) firstAccepted(options ...string) []string {
	all := c.accepted(options...)
	return all[:min(1, len(all))]
}
