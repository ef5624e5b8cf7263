package gate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// A program such as a py_binary is only a launcher, and its code is in its runfiles. So a shipped program brings its runfiles. Their
// directory must have the links that its manifest lists, and nothing else.

const (
	runfilesSuffix = ".runfiles"
	manifestSuffix = ".runfiles_manifest"
)

// runfilesOf returns the artifacts among a program's runfiles. It returns nil for any other file.
func (g *Graph) runfilesOf(program *artifact) []*artifact {
	for _, suffix := range []string{manifestSuffix, runfilesSuffix, ".repo_mapping"} {
		mark := g.artifacts[program.path+suffix]
		if mark == nil || mark.maker == nil {
			continue
		}
		gatherers := slices.DeleteFunc(slices.Clone(g.runfiles[mark.maker.target]), func(a *action) bool {
			gathered := a.outputs[0].path // Bazel 4 also gathers a target's headers
			return configurationOf(gathered) != configurationOf(program.path) || !strings.HasSuffix(gathered, "runfiles")
		})
		return allInputs(gatherers...)
	}
	return nil
}

// addRunfiles adds the generated runfiles of a program. A test of the run needs none, because its own step has read them.
func (s *Shipment) addRunfiles(program *artifact) error {
	runfiles := s.graph.runfilesOf(program)
	if runfiles == nil || s.tested[program.maker.target] || s.added[program.path+runfilesSuffix] {
		return nil
	}
	s.added[program.path+runfilesSuffix] = true
	for _, a := range runfiles {
		switch {
		case a.maker == nil && lineage.Generated(a.path) && !lineage.WrittenByBazel(a.path):
			s.omit("the graph lacks the action that makes %s: query with deps(), as in 'deps(//...)'", a.path)
		case a.maker == nil, a.maker.gathers(), a.maker.is(writesOther) && !a.maker.linksPath():
		default:
			if err := s.addIfOnDisk(a); err != nil {
				return err
			}
		}
	}
	s.compareRunfiles(program, runfiles)
	return nil
}

// compareRunfiles compares a program's directory of runfiles with its manifest. With --nobuild_runfile_links there is no such directory.
func (s *Shipment) compareRunfiles(program *artifact, runfiles []*artifact) {
	name := program.path + runfilesSuffix
	dir := s.disk.local(name)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return
	}
	differs := func(why string) {
		s.flaws = append(s.flaws, Finding{Kind: Outdated, Target: program.maker.target, Outputs: []string{name}, Why: why})
		s.remake = append(s.remake, name, program.path+manifestSuffix)
	}
	manifest := s.disk.text(program.path + manifestSuffix)
	if a, c := s.graph.artifacts[program.path+manifestSuffix], s.disk.content(program.path+manifestSuffix); a != nil && c != nil && s.otherText(a, *c) {
		differs("its manifest differs from the graph's")
		return
	}
	links := readManifest(manifest)
	if why := s.strayTarget(links, runfiles); why != "" {
		differs(why)
	} else if why := compareLinks(dir, links, manifest); why != "" {
		differs(why)
	}
}

// manifestEscapes undoes the escapes of a manifest's line that begins with a space.
var manifestEscapes = strings.NewReplacer(`\s`, " ", `\n`, "\n", `\b`, `\`)

// readManifest maps each path among the runfiles to its target. An empty file has no target.
func readManifest(text string) map[string]string {
	links := map[string]string{}
	for line := range strings.Lines(text) {
		line, escaped := strings.CutPrefix(strings.TrimSuffix(line, "\n"), " ")
		name, target, _ := strings.Cut(line, " ")
		if escaped {
			name = manifestEscapes.Replace(name)
			target = manifestEscapes.Replace(target)
		}
		links[name] = target
	}
	return links
}

// strayTarget says which target of a manifest is none of the program's runfiles, or returns "". Bazel 4's graph lacks the manifest's text.
func (s *Shipment) strayTarget(links map[string]string, runfiles []*artifact) string {
	known := map[string]bool{}
	hasPathLinks := false // a manifest has the target of such a link, which may be any path
	for _, a := range runfiles {
		known[a.path] = true
		hasPathLinks = hasPathLinks || a.maker != nil && a.maker.linksPath()
	}
	for _, name := range sortedKeys(links) {
		target := links[name]
		if target == "" || hasPathLinks {
			continue
		}
		if inOutputs, generated := generatedPart(target); generated {
			if a := s.graph.holding(inOutputs); a != nil && known[a.path] {
				continue
			}
		} else if real, err := filepath.EvalSymlinks(target); err == nil && s.isRunfileSource(real) {
			continue
		}
		return "its manifest leads " + name + " to " + target + ", which is none of the program's runfiles"
	}
	return ""
}

// compareLinks says how a directory of runfiles differs from its manifest, or returns "".
func compareLinks(dir string, links map[string]string, manifest string) (why string) {
	found := map[string]bool{}
	err := filepath.WalkDir(dir, func(at string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		name := filepath.ToSlash(strings.TrimPrefix(at, dir+string(filepath.Separator)))
		found[name] = true
		switch target, listed := links[name]; {
		case name == "MANIFEST" && hasText(at, manifest):
		case !listed:
			why = "it has the file " + name + ", which its manifest lacks"
		case !leadsTo(at, target):
			why = "its file " + name + " is not the one that its manifest names"
		}
		return nil
	})
	if err != nil {
		return "it cannot be read: " + err.Error()
	}
	linked := len(found) > 1 || !found["MANIFEST"] // with --noenable_runfiles the directory has only the manifest
	for _, name := range sortedKeys(links) {
		if why == "" && linked && !found[name] {
			why = "it lacks the file " + name
		}
	}
	return why
}

func hasText(name, text string) bool {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() != int64(len(text)) {
		return false
	}
	raw, err := os.ReadFile(name)
	return err == nil && string(raw) == text
}

// leadsTo reports whether a runfile is a link to a target. Without a target it must be an empty file.
func leadsTo(runfile, target string) bool {
	if target == "" {
		return hasText(runfile, "")
	}
	found, err := os.Readlink(runfile)
	return err == nil && filepath.Clean(found) == filepath.Clean(target)
}
