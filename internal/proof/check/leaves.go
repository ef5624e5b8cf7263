package check

import (
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/stepdemands"
	"gavel/verify/attest"
)

// class says where an input came from.
type class uint8

const (
	classMade         class = iota // the output of a step
	classSource                    // a file of the commit
	classRewritten                 // a file of the commit after Git's conversion (CRLF or LFS)
	classPackage                   // a package from a lock file, or a download that the commit's gavel.toml lists
	classGit                       // a file of gavel's minimal .git that matches the clone
	classEmpty                     // an empty file of the build tool, or one that may be a source
	classRunfilesMark              // an empty __init__.py or .runfile that Bazel has written
	classDirectory                 // an empty directory
	classUncompared                // possibly a source, but there is no checkout to compare with
	classTool                      // a file that the build tool wrote, or fetched from a repository
	classRunfile                   // a runfile that equals no source and no step's output; a strict check refuses it
	classUnmade                    // an empty file or a link that neither the commit nor a step explains; a strict check refuses it
	// The remaining classes are failures.
	classDiffers // the commit has a different file at the input's path
	classUnexplained
	classFaulty   // only faulty steps made the input
	classCircular // only steps that depend on this input made it
)

// resolve classifies every input, and returns the steps and the inputs that the file depends on. Each step comes after
// the steps that made its inputs. checkout may be nil. Call locateTrees first.
func (g *graph) resolve(file *content, checkout *Checkout) (steps []*step, inputs []*input) {
	if checkout == nil {
		g.ignorePassers()
	}
	for _, c := range slices.Concat(slices.Collect(maps.Values(g.contents)), slices.Collect(maps.Values(g.wholes)), []*content{file}) {
		for _, s := range c.producers {
			if s.fault == "" {
				c.needs = append(c.needs, &s.node)
			}
		}
	}
	for _, t := range g.trees {
		for _, in := range slices.Concat(t.inputs, t.standIns) {
			in.log = g.logs.Find(in.path) != "" && !in.madeAtItsPath()
			if in.class = in.classify(checkout); in.class == classMade {
				in.needs = []*node{&in.made.node}
			}
		}
	}
	for _, n := range settle(&file.node, func(waiting []*input) []*input { return breakCycle(waiting, checkout) }) {
		if n.step != nil {
			steps = append(steps, n.step)
		} else if n.input != nil {
			inputs = append(inputs, n.input)
		}
	}
	adoptLinks(inputs)
	return steps, inputs
}

// markDownloads marks the inputs that a job of the commit fetches. The action's own list of packages is only the requester's word.
func (q *inquiry) markDownloads() {
	for _, t := range q.graph.trees {
		for _, in := range t.inputs {
			_, amongSources := in.sourcePath()
			in.download = amongSources && t.packages[in.sum] && q.Checkout != nil && q.Checkout.jobs != nil && q.Checkout.jobs.listsDownload(q.at, in.sum)
		}
	}
}

// adoptLinks classifies the links that Bazel creates below bazel-out/, for example to run a script. An unexplained
// input below bazel-out/ gets the class of an input with the same content outside bazel-out/. No input is hidden by
// this, because the report lists that original.
func adoptLinks(inputs []*input) {
	originals := map[identity]class{}
	for _, in := range inputs {
		if !generated(in.path) && (in.class == classUncompared || in.class == classTool) {
			originals[in.identity] = max(originals[in.identity], in.class)
		}
	}
	for _, in := range inputs {
		if c, ok := originals[in.identity]; ok && (in.class == classUnexplained || in.class == classRunfile) && generated(in.path) && !in.log {
			in.class = c
		}
	}
}

func (in *input) classify(checkout *Checkout) class {
	if in.log { // its worker may have left it empty, or copied a source or another step's output
		return classUnexplained
	}
	if c := in.compare(checkout); c != classUnexplained && !in.madeAtItsPath() {
		return c // no step stands in for a file of the commit
	}
	switch {
	case in.matchesDerivedGit():
		return classGit
	case in.tree.packages[in.sum] && strings.HasPrefix(in.path, attest.DependenciesDir+"/"):
		return classPackage
	case in.made == nil:
		return in.classifyAsLeaf(checkout)
	case len(in.made.needs) == 0:
		return classFaulty
	}
	return classMade
}

// madeAtItsPath reports whether an input below bazel-out/ is a step's output there, and so not Bazel's link to a source.
func (in *input) madeAtItsPath() bool {
	if in.made == nil || !generated(in.path) {
		return false
	}
	return in.made.wholePath != "" || in.made.generatedAt[lineage.File{Path: in.path}.AsWhole().Path]
}

// classifyAsLeaf classifies an input as if no step had made it.
func (in *input) classifyAsLeaf(checkout *Checkout) class {
	empty := in.sum == lineage.EmptySum
	compared := in.compare(checkout)
	switch {
	case in.emptyDirectory:
		return classDirectory
	case compared != classUnexplained:
		return compared
	case stepdemands.IsRunfilesMark(in.path, in.sum) && generated(in.path):
		return classRunfilesMark
	case empty && (checkout == nil || in.fromTool(true)):
		return classEmpty
	case in.download:
		return classPackage
	case in.fromTool(checkout != nil):
		return classTool
	case checkout != nil && (empty || in.target != "" && generated(in.path)):
		return classUnmade
	case generated(in.path) && strings.Contains(in.path, runfilesDir):
		return classRunfile
	case checkout != nil || generated(in.path):
		return classUnexplained
	}
	return classUncompared
}

// breakCycle chooses which inputs of a dependency cycle count as leaves. A step that copies a source forms such a
// cycle, because its input equals its output.
//
// It prefers inputs that a faulty step also made, so that a copy cannot hide a fault. Otherwise it picks the inputs
// that are acceptable without a step, such as sources. If there are none of either kind, all waiting inputs become
// failures.
func breakCycle(waiting []*input, checkout *Checkout) (leaves []*input) {
	var faulty, harmless []*input
	for _, in := range waiting {
		if len(in.made.needs) < len(in.made.producers) {
			faulty = append(faulty, in)
		} else if in.classifyAsLeaf(checkout) < classDiffers {
			harmless = append(harmless, in)
		}
	}
	switch {
	case len(faulty) > 0:
		for _, in := range faulty {
			in.class = classFaulty
		}
		return faulty
	case len(harmless) > 0:
		for _, in := range harmless {
			in.class = in.classifyAsLeaf(checkout)
		}
		return harmless
	}
	for _, in := range waiting {
		in.class = classCircular
	}
	return waiting
}

// sourcePath returns an input's path relative to the source directory, and false if the input is outside that directory.
func (in *input) sourcePath() (string, bool) { return in.tree.sourcePath(in.path) }

func (t *tree) sourcePath(path string) (string, bool) {
	if t.beside {
		return strings.CutPrefix(path, attest.SourceDir+"/")
	}
	return strings.CutPrefix(path, t.top)
}

// pathIn returns the path that a source has in the commit. An input below bazel-out/ is looked up by its content. If no file or several
// files of the commit have that content, pathIn returns the input's own path.
func (in *input) pathIn(checkout *Checkout) string {
	name, _ := in.sourcePath()
	if !generated(name) {
		return in.tree.prefix + name
	}
	if own := checkout.paths[in.identity]; len(own) == 1 {
		return own[0]
	}
	return name
}

// compare compares an input with the commit's file, and returns classSource, classRewritten or classDiffers. It returns classUnexplained
// if there is no checkout, or if the commit has no such file. It also sets in.otherMode.
func (in *input) compare(checkout *Checkout) class {
	name, ok := in.sourcePath()
	switch {
	case checkout == nil || !ok || in.emptyDirectory:
		return classUnexplained
	case generated(name) && in.sum == lineage.EmptySum && in.linksEmptySource(checkout):
		return classSource
	case generated(name) && len(checkout.paths[in.identity]) > 0 && in.sum != lineage.EmptySum:
		return classSource // Bazel puts links to headers, scripts and data below bazel-out/
	}
	c, executable := checkout.compare(in.tree.prefix+name, in.identity)
	marked := in.tree.bazel && in.executable // Bazel marks all inputs as executable
	if in.otherMode = (c == classSource || c == classRewritten) && in.executable != executable && !marked; in.otherMode {
		return classDiffers
	}
	return c
}

// linksEmptySource reports whether an empty input below bazel-out/ is Bazel's link to an empty file of the commit.
func (in *input) linksEmptySource(checkout *Checkout) bool {
	_, runfile := splitRunfile(in.path)
	header := strings.Contains(in.path, "/_virtual_includes/")
	return slices.ContainsFunc(checkout.paths[in.identity], func(own string) bool {
		return own == in.tree.prefix+runfile || header && path.Base(own) == path.Base(in.path)
	})
}

// bazelsOwn are the repositories that come with Bazel, or that Bazel generates to describe the machine.
var bazelsOwn = []string{"bazel_tools", "local_config_cc", "local_config_platform", "local_config_sh", "local_config_xcode", "local_jdk"}

// repositoryOf returns the name of the external Bazel repository that a path belongs to, if any.
func repositoryOf(path string) (name string, ok bool) {
	rest, ok := strings.CutPrefix(path, lineage.External)
	if generated(path) {
		// In the sibling layout a repository's outputs are in bazel-out/REPOSITORY/CONFIGURATION/bin.
		if parts := strings.SplitN(path, "/", 5); len(parts) == 5 && parts[3] == "bin" && parts[2] != "bin" && parts[2] != "genfiles" {
			return parts[1], true
		}
		_, rest, ok = strings.Cut(path, "/"+lineage.External)
	}
	name, _, _ = strings.Cut(rest, "/")
	return name, ok
}

// fromTool reports whether an input is at a path where a build tool puts the files that it writes or fetches. compared
// is true if the inputs are being compared with a checkout.
func (in *input) fromTool(compared bool) bool {
	switch {
	case in.tree.beside:
		return strings.HasPrefix(in.path, attest.DependenciesDir+"/") // the indexes that package managers read
	case !generated(in.path):
		return in.tree.bazel && strings.HasPrefix(in.path, lineage.External)
	case strings.Contains(in.path, "/_virtual_includes/"): // links to headers; with a checkout, only external ones count
		_, external := repositoryOf(in.path)
		return !compared || external
	case in.target != "" && !compared:
		return true
	case in.target != "" && !strings.Contains(in.path, runfilesDir):
		_, external := repositoryOf(in.path)
		return external || lineage.WrittenByBazel(in.path)
	case strings.Contains(in.path, runfilesDir):
		return runfileOfTool(in.path)
	}
	return lineage.WrittenByBazel(in.path)
}
