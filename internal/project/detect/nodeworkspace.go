package detect

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"gavel/cas/tree/ignore"
	"gavel/internal/base/lazyregexp"
)

// member is one package of a workspace of npm, Yarn or pnpm. The top is the member in ".".
type member struct {
	*nodeProject
	dir string
}

// memberPatterns returns the patterns of the directories of a workspace's members.
func (n *nodeProject) memberPatterns() []string {
	var pnpm struct{ Packages []string }
	if err := yaml.Unmarshal([]byte(n.text("pnpm-workspace.yaml")), &pnpm); err != nil {
		n.fail("reading pnpm-workspace.yaml: %w", err)
	}
	if yarn, ok := n.Workspaces.(map[string]any); ok { // it also has nohoist
		return append(texts(yarn["packages"]), pnpm.Packages...)
	}
	return append(texts(n.Workspaces), pnpm.Packages...)
}

// members returns the packages of a workspace without its top. Each comes after the members that it needs.
func (n *nodeProject) members() []member {
	var patterns []string
	for _, pattern := range n.memberPatterns() {
		if dir, removes := strings.CutPrefix(pattern, "!"); removes {
			patterns = append(patterns, "!"+path.Join("/", dir, "package.json"))
		} else {
			patterns = append(patterns, path.Join("/", dir, "package.json"))
		}
	}
	selected := ignore.Select(patterns)
	var all []member
	(&tree{files: n.files, everywhere: true}).walk(".", func(dir string, _ []fs.DirEntry) bool {
		file := dir + "/package.json"
		if isSafePath(dir) && selected.Has(file) && n.isFile(file) {
			files, _ := fs.Sub(n.files, dir) // the path is valid
			m := member{&nodeProject{tree: &tree{files: files}}, dir}
			n.json(file, &m.manifest)
			all = append(all, m)
		}
		return dir == "." && len(patterns) > 0 || selected.MayHaveBelow(dir)
	})
	return withNeeds(all, all)
}

// withNeeds returns the wanted members and those of all that they need, each after its needs.
func withNeeds(wanted, all []member) (sorted []member) {
	named := map[string]member{}
	for _, m := range all {
		named[m.Name] = m
	}
	seen := map[string]bool{}
	var add func(member)
	add = func(m member) {
		if m.nodeProject == nil || seen[m.dir] {
			return
		}
		seen[m.dir] = true
		for _, name := range slices.Concat(sortedKeys(m.Dependencies), sortedKeys(m.DevDependencies), sortedKeys(m.PeerDependencies)) {
			add(named[name])
		}
		sorted = append(sorted, m)
	}
	for _, m := range wanted {
		add(m)
	}
	return sorted
}

// inMember returns the shell command that runs a command in a member's directory.
func (m member) inMember(command string) string {
	if m.dir == "." {
		return command
	}
	return fmt.Sprintf("(cd %s && %s)", Line([]string{m.dir}), command)
}

func (n *nodeProject) hasTestScript() bool { return !isPlaceholder(n.Scripts["test"]) }

var (
	// usesMembers matches a script that runs something in members of the workspace.
	usesMembers = lazyregexp.New(`workspace| -(w|ws)\b|\b(lerna|turbo|nx|wsrun|pnpm .*(-r|--recursive|--filter|-F))\b|\btsc (-b|--build)\b`)
	// testsAllMembers matches a script that does nothing but run the script test of every member.
	testsAllMembers = lazyregexp.New(`^(npm( (run|test|--workspaces|--?ws|--if-present))+|yarn workspaces run test|pnpm( (run|test|-r|--recursive|--if-present))+|(lerna|turbo)( run)? test)$`)
)

// buildSteps returns the commands that build the wanted members, and then the top.
func (n *nodeProject) buildSteps(manager string, wanted, all []member) (steps []string) {
	if !usesMembers.MatchString(n.scriptText("build")) {
		for _, m := range withNeeds(append(slices.Clip(wanted), member{n, "."}), all) {
			if m.dir != "." && m.Scripts["build"] != "" {
				steps = append(steps, m.inMember(manager+" run build"))
			}
		}
	}
	if n.Scripts["build"] != "" {
		steps = append(steps, manager+" run build")
	}
	return steps
}

// workspace completes p, the project of a workspace with these members. It packs the members that are not private.
// If all are private, its result is what their builds write.
func (n *nodeProject) workspace(p *Project, members []member, manager, install string) *Project {
	var published, tested []member
	for _, m := range slices.Concat(members, []member{{n, "."}}) {
		p.members = append(p.members, m.dir)
		if m.isPublished() {
			published, p.versions = append(published, m), append(p.versions, m.Version)
		}
		if m.hasTestScript() {
			tested = append(tested, m)
		}
	}
	n.setWorkspaceTest(p, manager, tested, append([]string{install}, n.buildSteps(manager, tested, members)...))
	steps := []string{install}
	if len(published) > 0 {
		out, packer := n.freeDir("packed", "npm-package"), manager
		if manager == "yarnpkg" { // which would give the archive another name
			packer, p.Tools = "npm", withTools(p.Tools, "npm")
		}
		steps = append(append(steps, n.buildSteps(manager, published, members)...), "out=$PWD/"+out, `mkdir -p "$out"`)
		for _, m := range published {
			steps = append(steps, m.inMember(packer+` pack --pack-destination "$out"`))
		}
		p.Outputs = []string{out}
	} else {
		steps = append(steps, n.buildSteps(manager, members, members)...)
		p.Outputs, p.Tree = n.writtenByScript("build"), true
		for _, m := range members {
			for _, out := range m.writtenByScript("build") {
				p.Outputs = append(p.Outputs, path.Join(m.dir, out))
			}
		}
		p.Outputs = outermostPaths(p.Outputs)
	}
	if len(p.Outputs) == 0 {
		p.Outputs, p.weak = []string{"node_modules"}, true
	}
	p.Command = scriptTest(steps).Command
	return p
}

// setWorkspaceTest sets a Test that runs the script test of each tested member after the steps, also if one has failed.
func (n *nodeProject) setWorkspaceTest(p *Project, manager string, tested []member, steps []string) {
	if len(tested) == 0 {
		p.Untested = "no package.json of the workspace has a script test"
		return
	}
	if script := n.Scripts["test"]; len(tested) > 1 && testsAllMembers.MatchString(script) && usesMembers.MatchString(script) {
		tested = tested[:len(tested)-1] // the top would run all tests again
	}
	var dirs, scripts []string
	for _, m := range tested {
		dirs, scripts = append(dirs, m.dir), append(scripts, m.scriptText("test"))
	}
	text := strings.Join(scripts, "\n")
	if len(tested) > 1 && strings.Contains(text, "--passWithNoTests") { // a member may have no tests yet
		text = ""
	}
	command := ciSetting(strings.Join(scripts, "\n")) + manager + " run test"
	steps = append(steps, "test_members() {", "  failed=",
		fmt.Sprintf(`  for dir in %s; do (cd "$dir" && %s) || failed="$failed $dir"; done`, Line(dirs), command),
		`  test -z "$failed" || { echo "error: tests failed in$failed"; return 1; }`, "}")
	p.Test = ownTest(steps, "test_members", text)
	p.Test.script = strings.Join(scripts, "\n")
	if len(p.Test.Notes) > 0 {
		p.Test.Notes = []string{"gavel cannot count the tests of the scripts test, so make sure that each fails if it finds none"}
	}
}
