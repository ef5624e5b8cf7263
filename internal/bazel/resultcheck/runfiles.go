package resultcheck

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/stepdemands"
)

// A program such as a py_binary is only a launcher, and its code is in its runfiles. So a shipped program brings its runfiles. Their
// directory must have the links that its manifest lists, and nothing else.

const (
	runfilesSuffix = ".runfiles"
	manifestSuffix = ".runfiles_manifest"
)

// gathersHeaders reports whether a gathering action is about a target's headers, as in Bazel 4, and not about its runfiles.
func (a *action) gathersHeaders() bool { return !strings.HasSuffix(a.outputs[0].path, "runfiles") }

// runfilesOf returns the artifacts among a program's runfiles. It returns nil for any other file.
func (g *Graph) runfilesOf(program *artifact) []*artifact {
	for _, suffix := range []string{manifestSuffix, runfilesSuffix, ".repo_mapping"} {
		mark := g.artifacts[program.path+suffix]
		if mark == nil || mark.maker == nil {
			continue
		}
		gatherers := slices.DeleteFunc(slices.Clone(g.runfiles[mark.maker.target]), func(a *action) bool {
			return configurationOf(a.outputs[0].path) != configurationOf(program.path) || a.gathersHeaders()
		})
		return allInputs(gatherers...)
	}
	return nil
}

// addRunfiles adds the generated runfiles of a program to the shipment. It skips a test of the run, because the test's
// own step has those files as inputs.
func (s *Shipment) addRunfiles(program *artifact) error {
	runfiles := s.graph.runfilesOf(program)
	if runfiles == nil || s.tested[program.maker.target] || s.added[program.path+runfilesSuffix] {
		return nil
	}
	s.added[program.path+runfilesSuffix] = true
	if err := s.addEachRunfile(runfiles); err != nil {
		return err
	}
	s.compareRunfiles(program, runfiles)
	return nil
}

func (s *Shipment) addEachRunfile(runfiles []*artifact) error {
	for _, a := range runfiles {
		switch {
		case a.maker == nil && needsStep(a.path):
			s.omit("%w", lacksAction(a.path))
		case a.maker == nil, a.maker.gathers(), a.maker.is(writesOther) && !a.maker.linksPath():
		default:
			if err := s.addIfOnDisk(a); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareRunfiles compares a program's manifest with the graph, and its directory of runfiles with that manifest.
func (s *Shipment) compareRunfiles(program *artifact, runfiles []*artifact) {
	if why := s.runfilesDiffer(program, runfiles); why != "" {
		name := program.path + runfilesSuffix
		s.flaws = append(s.flaws, Finding{Kind: Outdated, Target: program.maker.target, Outputs: []string{name}, Why: why})
		s.wrongOwnFiles = append(s.wrongOwnFiles, name, program.path+manifestSuffix)
	}
}

// runfilesDiffer says how a program's runfiles differ from the graph's, or returns "".
func (s *Shipment) runfilesDiffer(program *artifact, runfiles []*artifact) string {
	name := program.path + manifestSuffix
	manifest := s.disk.text(name)
	links := readManifest(manifest)
	switch a, c := s.graph.artifacts[name], s.disk.content(name); {
	case a == nil || c == nil:
	case s.otherText(a, *c):
		return "its manifest differs from the graph's"
	case !s.comparesText(a):
		if why := s.compareTargets(program, links, runfiles); why != "" {
			return why
		}
	}
	dir := s.disk.local(program.path + runfilesSuffix)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) { // as with --nobuild_runfile_links
		return ""
	}
	return compareLinks(dir, links, manifest)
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

// compareTargets says how the link targets in a runfiles manifest differ from a program's runfiles, or returns "". It
// is used if the graph lacks the manifest's text. It does not check at which path each target appears, because a rule
// may choose any path.
func (s *Shipment) compareTargets(program *artifact, links map[string]string, runfiles []*artifact) string {
	listed := map[*artifact]bool{}
	ofPathLinks := map[string]bool{} // a manifest may have the target of such a link, which is any path
	for _, a := range runfiles {
		listed[a] = false
		if a.maker != nil && a.maker.linksPath() {
			target, _ := os.Readlink(s.disk.local(a.path)) // addLink reports a missing link
			ofPathLinks[target] = true
		}
	}
	for _, name := range sortedKeys(links) {
		target := links[name]
		inOutputs, generated := generatedPart(target)
		a := s.graph.artifactAt(inOutputs)
		switch _, isRunfile := listed[a]; {
		case generated && isRunfile:
			listed[a] = true
		case target == "":
			if exemptionOf(program.path+runfilesSuffix+"/"+name, lineage.EmptySum) != stepdemands.RunfilesMark {
				return "its manifest makes " + name + " an empty file, which no action of the graph writes"
			}
		case ofPathLinks[target], !generated && s.resolvesToRunfileSource(target):
		default:
			return "its manifest leads " + name + " to " + target + ", which is none of the program's runfiles"
		}
	}
	shortPaths := map[string]int{}
	for _, a := range runfiles {
		shortPaths[shortPath(a.path)]++
	}
	for _, a := range runfiles {
		hidden := shortPaths[shortPath(a.path)] > 1 // Bazel keeps one of several runfiles with the same path
		if a.maker != nil && a.maker.command() && !a.tree && !hidden && !listed[a] {
			return "its manifest lacks " + a.path
		}
	}
	return ""
}

// resolvesToRunfileSource resolves the links in a path, and reports whether the result is a source among some program's
// runfiles. It caches its answers, because many programs share their sources.
func (s *Shipment) resolvesToRunfileSource(local string) bool {
	leads, known := s.sourceTargets[local]
	if !known {
		real, err := filepath.EvalSymlinks(local)
		leads = err == nil && s.isRunfileSource(real)
		s.sourceTargets[local] = leads
	}
	return leads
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
		case !linksTo(at, target):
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

// linksTo reports whether a runfile is a link to target. If target is empty, the runfile must be an empty file.
func linksTo(runfile, target string) bool {
	if target == "" {
		return hasText(runfile, "")
	}
	found, err := os.Readlink(runfile)
	return err == nil && filepath.Clean(found) == filepath.Clean(target)
}
