package sim

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
)

const (
	binDir  = "bazel-out/k8-fastbuild/bin/"
	logsDir = "bazel-out/k8-fastbuild/testlogs/"
)

func generated(file string) bool { return strings.HasPrefix(file, "bazel-out/") }

// The mnemonics that the model tells apart. Any other is a command.
const (
	fileWrite      = "FileWrite"
	templateExpand = "TemplateExpand"
	symlink        = "Symlink"
	middleman      = "Middleman"
	testRunner     = "TestRunner"
	pathLink       = "UnresolvedSymlink" // from declare_symlink
	runfilesList   = "SourceSymlinkManifest"
	runfilesTree   = "SymlinkTree"
	copyFile       = "CopyFile" // Bazel runs this command locally
)

// rule is an action of Bazel's graph.
type rule struct {
	name, mnemonic, output string
	inputs                 []string
	properties             []*repb.Platform_Property
	// local has Bazel run the command itself. It then uploads the result or not, and its machine is poisoned or not.
	local, uploads, poisoned bool
	// leaves, unless empty, is what a local command or a copy writes in place of the right content.
	leaves string
	// mode is the value of the command's variable MODE, and parameter is the argument in its parameter file. Both may be empty.
	mode, parameter string
	// target is the output to which a pathLink leads. It is no input.
	target string
}

// label returns the rule's target. A program's target also has its runfiles, and a test's also has its program.
func (r *rule) label() string {
	program, _, _ := strings.Cut(r.name, ".runfiles")
	return "//:" + strings.TrimSuffix(program, "-runfiles")
}

func (r *rule) parameterFile() string { return r.output + "-0.params" }

// own reports whether the action needs no step of the farm. Bazel carries it out without a command, or it is a copy.
func (r *rule) own() bool {
	return slices.Contains([]string{fileWrite, templateExpand, symlink, middleman, pathLink, runfilesList, runfilesTree, copyFile}, r.mnemonic)
}

// project is a workspace's graph and sources.
type project struct {
	salt    string  // makes its contents differ from those of all other projects
	rules   []*rule // each comes after those that make its inputs
	sources map[string]string
	edits   int
	shipped string
	// fronts are launchers, links and copies. If there are any, the user names them to the gate in place of the shipped file.
	fronts []*rule
	// templates says that the shipped file depends on a file that Bazel expanded. Only the graph explains such a file.
	templates bool
	// data is the output among the runfiles of a tool that the shipped file depends on, or empty.
	data string
	// sourceRunfile says that a source is among those runfiles. Only a reader who has the sources can explain it.
	sourceRunfile bool
}

// usersPath returns the path by which a user names an output.
func usersPath(output string) string { return "bazel-bin/" + strings.TrimPrefix(output, binDir) }

func (p *project) shippedPath() string { return usersPath(p.shipped) }

// add adds an action, and the sources that it reads. It returns the output.
func (p *project) add(mnemonic, name string, inputs ...string) string {
	r := &rule{name: name, mnemonic: mnemonic, output: binDir + name, inputs: inputs}
	switch mnemonic {
	case testRunner:
		r.output = logsDir + name + "/test.xml"
	case middleman:
		r.output = "bazel-out/k8-fastbuild/internal/_middlemen/" + name
	}
	p.rules = append(p.rules, r)
	for _, in := range inputs {
		if !generated(in) {
			p.edit(in, "")
		}
	}
	return r.output
}

// edit gives a source a content that it never had.
func (p *project) edit(source, remark string) {
	p.edits++
	p.sources[source] = fmt.Sprintf("%s@%s.%d%s", source, p.salt, p.edits, remark)
}

func (p *project) maker(file string) *rule {
	return p.rules[slices.IndexFunc(p.rules, func(r *rule) bool { return r.output == file })]
}

func (p *project) commands() []*rule { return slices.DeleteFunc(slices.Clone(p.rules), (*rule).own) }

// newProject makes up a program of a few objects, and a test.
func (w *world) newProject(templates, runfiles bool) *project {
	p := &project{salt: fmt.Sprint(w.accounts), sources: map[string]string{}, templates: templates}
	generator := []string{"gen.in"}
	if runfiles {
		tool := p.add("CppLink", "gen", "gen.c")
		p.data = p.add("Genrule", "gen.dat", "gen.dat.in")
		gathered := []string{tool, p.data}
		p.sourceRunfile = w.random.IntN(2) == 0
		if p.sourceRunfile {
			gathered = append(gathered, "gen.txt")
		}
		generator = append(generator, tool, p.add(middleman, "gen-runfiles", gathered...))
	}
	header := p.add("Genrule", "gen.h", generator...)
	if p.templates {
		header = p.add(templateExpand, "version.h", header)
	}
	linked := []string{p.add(fileWrite, "app-2.params")}
	for i := range 2 + w.random.IntN(2) {
		inputs := []string{fmt.Sprintf("part%d.c", i)}
		if i == 0 || w.random.IntN(3) == 0 {
			inputs = append(inputs, header)
		}
		object := p.add("CppCompile", fmt.Sprintf("part%d.o", i), inputs...)
		if w.random.IntN(4) == 0 {
			object = p.add(symlink, fmt.Sprintf("link%d.o", i), object)
		}
		linked = append(linked, object)
	}
	p.shipped = p.add("CppLink", "app", linked...)
	tested := p.shipped
	if w.random.IntN(2) == 0 { // the shipped file does not depend on this one
		tested = p.add("CppLink", "tester", "tester.c", linked[1])
	}
	program := p.add(symlink, "app_test", "app_test.sh")
	p.add(testRunner, "app_test", program, p.add(middleman, "app_test-runfiles", program, "app_test.sh", tested))
	return p
}

// aquery returns the graph as bazel aquery --output=jsonproto prints it, without the actions of some rules.
func (p *project) aquery(without ...*rule) string {
	type object = map[string]any
	lists := map[string][]object{}
	add := func(list string, o object) int {
		o["id"] = len(lists[list]) + 1
		lists[list] = append(lists[list], o)
		return len(lists[list])
	}
	fragments := map[string]int{}
	artifacts := map[string]int{}
	targets := map[string]int{}
	var fragment func(file string) int
	fragment = func(file string) int {
		if fragments[file] == 0 {
			o := object{"label": path.Base(file)}
			if dir := path.Dir(file); dir != "." {
				o["parentId"] = fragment(dir)
			}
			fragments[file] = add("pathFragments", o)
		}
		return fragments[file]
	}
	artifact := func(file string) int {
		if artifacts[file] == 0 {
			artifacts[file] = add("artifacts", object{"pathFragmentId": fragment(file)})
		}
		return artifacts[file]
	}
	for _, r := range slices.Backward(p.rules) {
		if slices.Contains(without, r) {
			continue
		}
		output := r.output
		if r.mnemonic == testRunner {
			output = logsDir + r.name + "/test.log"
		}
		if targets[r.label()] == 0 {
			targets[r.label()] = add("targets", object{"label": r.label()})
		}
		a := object{"targetId": targets[r.label()], "mnemonic": r.mnemonic, "outputIds": []int{artifact(output)}}
		switch {
		case r.mnemonic == copyFile:
			a["arguments"] = []string{"/bin/bash", "-c", `cp -f "$1" "$2"`, "", r.inputs[0], r.output}
			a["executionInfo"] = []object{{"key": "no-remote", "value": "1"}}
		case r.mnemonic == pathLink:
			a["unresolvedSymlinkTarget"] = path.Base(r.target)
		case r.parameter != "": // the graph has no parameter file
			a["arguments"] = append(p.argv(r), r.parameter)
		case !r.own():
			a["arguments"] = p.argv(r)
		}
		if r.mode != "" {
			a["environmentVariables"] = []object{{"key": modeVariable, "value": r.mode}}
		}
		for _, in := range r.inputs { // each set has one file, and the set of the inputs before it
			set := object{"directArtifactIds": []int{artifact(in)}}
			if before := a["inputDepSetIds"]; before != nil {
				set["transitiveDepSetIds"] = before
			}
			a["inputDepSetIds"] = []int{add("depSetOfFiles", set)}
		}
		lists["actions"] = append(lists["actions"], a)
	}
	return string(must(json.Marshal(lists)))
}

// staged returns the files that a command sees, as pairs of their paths there and in the output base. A middleman
// stands for a tree of runfiles.
func (p *project) staged(r *rule) (pairs [][2]string) {
	for _, in := range r.inputs {
		if !generated(in) || p.maker(in).mnemonic != middleman {
			pairs = append(pairs, [2]string{in, in})
			continue
		}
		program := strings.TrimSuffix(p.maker(in).name, "-runfiles")
		for _, file := range p.maker(in).inputs {
			pairs = append(pairs, [2]string{binDir + program + ".runfiles/__main__/" + path.Base(file), file})
		}
	}
	return pairs
}

// argv returns a command's arguments, without its parameter.
func (p *project) argv(r *rule) []string {
	argv := []string{"cook", r.name}
	if r.mnemonic == testRunner {
		argv[0] = "check"
	}
	for _, pair := range p.staged(r) {
		argv = append(argv, pair[0])
	}
	return argv
}

// sentArgv returns the arguments that Bazel sends to the farm.
func (p *project) sentArgv(r *rule) []string {
	if r.parameter == "" {
		return p.argv(r)
	}
	return append(p.argv(r), "@"+r.parameterFile())
}
