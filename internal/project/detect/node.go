package detect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"gavel/internal/base/lazyregexp"
)

// manifest holds the fields of a package.json that gavel needs.
type manifest struct {
	Name             string            `json:"name"`
	Version          string            `json:"version"`
	Private          bool              `json:"private"`
	Main             any               `json:"main"`
	Module           any               `json:"module"`
	Types            any               `json:"types"`
	Bin              any               `json:"bin"`
	Exports          any               `json:"exports"`
	Scripts          map[string]string `json:"scripts"`
	Dependencies     map[string]any    `json:"dependencies"`
	DevDependencies  map[string]any    `json:"devDependencies"`
	PeerDependencies map[string]any    `json:"peerDependencies"`
	Workspaces       any               `json:"workspaces"`
	Engines          any               `json:"engines"`
	PackageManager   any               `json:"packageManager"`
}

// nodeProject is a Node project: its package.json and the files in the same directory.
type nodeProject struct {
	*tree
	manifest
	followed int // scripts
}

// json reads a JSON file, also one with comments and trailing commas, as tsconfig.json has them.
func (t *tree) json(name string, into any) {
	text := t.text(name)
	if text == "" {
		return
	}
	standard, err := hujson.Standardize([]byte(text))
	if err == nil {
		err = json.Unmarshal(standard, into)
	}
	if err != nil {
		t.fail("reading %s: %w", name, err)
	}
}

func lookNode(t *tree, file string) *Project {
	n := &nodeProject{tree: t}
	t.json(file, &n.manifest)
	if t.err != nil {
		return nil
	}
	manager, lock := n.manager()
	p := &Project{Tools: []Tool{tool("node", n.engine()), tool("npm", "")}}
	install := "npm ci"
	switch manager {
	case "yarn":
		manager = "yarnpkg" // Debian has it under this name only, and other images under both
		p.Tools[1], install = tool(manager, ""), "yarnpkg install --frozen-lockfile"
	case "pnpm":
		p.Tools, install = p.Tools[:1], "pnpm install --frozen-lockfile"
		p.Notes = append(p.Notes, "the project uses pnpm, which Debian does not have: name an --image that has it. Gavel is untried with pnpm itself")
	}
	if members := n.members(); len(members) > 0 {
		n.setLocks(p, manager, lock)
		return n.workspace(p, members, manager, install)
	}
	if n.isPublished() {
		p.versions = []string{n.Version}
	}
	var steps []string
	if len(n.Dependencies)+len(n.DevDependencies) > 0 || n.Workspaces != nil {
		steps = []string{install}
		n.setLocks(p, manager, lock)
	}
	n.setTest(p, manager, install)
	switch {
	case n.Scripts["build"] != "":
		steps = append(steps, manager+" run build")
		p.Outputs, p.Tree = n.writtenByScript("build"), true
		if len(p.Outputs) == 0 {
			p.Outputs = n.publishedOutput()
		}
		n.noteNondeterminism(p)
		if n.isPublished() {
			n.release(p, steps)
		}
		if len(p.Outputs) == 0 && p.Release != nil { // the package has the results, wherever the script writes them
			job := &p.Release.Jobs[0]
			job.Name = BuildJob
			p.Command, p.Outputs, p.Tree, p.Tools = []string{"sh", "-ec", job.Script}, job.Outputs, false, p.Release.Tools
			return p
		}
	case n.isPublished():
		p.weak = true
		if !n.hasPackScripts() {
			steps = nil
			p.Locks, p.unfit = nil, nil
		}
		if manager == "yarnpkg" { // which would give the archive another name
			manager, p.Tools = "npm", append(p.Tools, tool("npm", ""))
		}
		out := n.freeDir("packed", "npm-package") // a directory, because the archive's name has the version
		steps = append(steps, "mkdir -p "+out, manager+" pack --pack-destination "+out)
		p.Outputs = []string{out}
		p.Notes = append(p.Notes, "package.json has no script build, so the result is the package as npm would publish it")
	case len(steps) > 0:
		p.weak = true
		p.Outputs, p.Tree = []string{"node_modules"}, true
	case p.Test != nil:
		p.weak, p.Unpublished, p.Outputs, p.Command = true, true, []string{}, p.Test.Command
		return p
	default:
		return nil
	}
	p.Command = strings.Fields(steps[0])
	if len(steps) > 1 {
		p.Command = []string{"sh", "-c", strings.Join(steps, " && ")}
	}
	return p
}

func (n *nodeProject) isPublished() bool { return !n.Private && n.Name != "" && n.Version != "" }

// release sets p.Release to a job that runs the build steps, and then packs the project as npm would publish it. The
// job builds again because the package may contain more than the outputs that gavel has found.
func (n *nodeProject) release(p *Project, steps []string) {
	out := n.freeDir("packed", "npm-package")
	script := lines(slices.Concat(steps, []string{"mkdir -p " + out, "npm pack --pack-destination " + out})...)
	p.Release = &Release{Jobs: []Job{{Name: packageJob, Outputs: []string{out}, Script: script}}, Tools: withTools(p.Tools, "npm")}
}

// engine returns the version of node that package.json asks for.
func (n *nodeProject) engine() string {
	engines, _ := n.Engines.(map[string]any)
	wanted, _ := engines["node"].(string)
	lowest := ""
	for one := range strings.SplitSeq(wanted, "||") {
		if v := numbers.FindString(one); v != "" && !strings.Contains(one, "<") || strings.Contains(one, ">") {
			if lowest == "" || older(v, lowest) {
				lowest = v
			}
		}
	}
	return lowest
}

// manager returns the project's package manager and its lock file, which is "" if there is none. If there
// are several lock files, packageManager in package.json decides.
func (n *nodeProject) manager() (name, lock string) {
	named, _ := n.PackageManager.(string)
	named, _, _ = strings.Cut(named, "@")
	name = "npm"
	for _, m := range [][]string{{"npm", "npm-shrinkwrap.json", "package-lock.json"}, {"yarn", "yarn.lock"}, {"pnpm", "pnpm-lock.yaml"}, {"bun", "bun.lock", "bun.lockb"}} {
		if has := n.first(m[1:]...); has != "" && (lock == "" || m[0] == named) {
			name, lock = m[0], has
		}
	}
	return name, lock
}

// setLocks sets p.Locks to the lock file, or sets p.unfit to the reason why gavel cannot fetch the packages.
func (n *nodeProject) setLocks(p *Project, manager, lock string) {
	// No command of npm helps with bun and Yarn 2 or newer. It does not know their versions, and it
	// rewrites every yarn.lock in the format of Yarn 1.
	const cannot = "gavel cannot fetch the packages that %s names%s: run %s in the project, which leaves %[1]s as it is. " +
		"Then node_modules is uploaded with the sources. Name the command yourself: gavel submit --lock none --output PATH DIR -- COMMAND"
	switch {
	case lock == "":
		// Without --prefix, npm in a member of a workspace writes the lock files at the workspace's top.
		p.unfit = errors.New("package.json needs other packages, but there is no package-lock.json. If the project is a member of " +
			"a workspace, give the workspace's directory instead, which has the lock file. Otherwise run `npm " +
			"install --package-lock-only --prefix .` in the project first to write the lock file")
	case manager == "bun":
		p.unfit = fmt.Errorf(cannot, lock, "", "`bun install --frozen-lockfile`")
	case lock == "yarn.lock" && n.usesYarn2(): // by default it writes no node_modules
		p.unfit = fmt.Errorf(cannot, lock, ", because it was written by Yarn 2 or newer", "`YARN_NODE_LINKER=node-modules yarn install --immutable`")
	default:
		p.Locks = []string{lock}
	}
}

// usesYarn2 reports whether yarn.lock was written by Yarn 2 or newer.
func (n *nodeProject) usesYarn2() bool {
	head, err := n.head("yarn.lock", 4<<10)
	return err == nil && bytes.Contains(head, []byte("__metadata:"))
}

// hasPackScripts reports whether npm pack runs scripts of the project, which may need its packages.
func (n *nodeProject) hasPackScripts() bool {
	return slices.ContainsFunc([]string{"prepack", "prepare", "postpack"}, func(s string) bool { return n.Scripts[s] != "" })
}

// bundler describes a build tool whose output directory need not appear on its command line.
type bundler struct {
	verb   string // its first argument; empty for any
	writes string
	config string             // files that may name another one, as a pattern of path.Match
	key    *lazyregexp.Regexp // how they name it
}

var (
	outDir   = lazyregexp.New(`\boutDir:\s*['"]([^'"]+)['"]`)
	distDir  = lazyregexp.New(`\bdistDir:\s*['"]([^'"]+)['"]`)
	joined   = lazyregexp.New(`\bpath:\s*(?:path\.)?(?:resolve|join)\(\s*__dirname\s*,\s*['"]([^'"]+)['"]\s*\)`)
	intoFile = lazyregexp.New(`\b(?:file|dir):\s*['"]([^'"]+)['"]`)
)

var bundlers = map[string][]bundler{
	"vite":             {{"build", "dist", "vite.config.*", outDir}},
	"astro":            {{"build", "dist", "astro.config.*", outDir}},
	"next":             {{"build", ".next", "next.config.*", distDir}},
	"nuxt":             {{"build", ".output", "", nil}, {"generate", ".output", "", nil}},
	"nuxi":             {{"build", ".output", "", nil}, {"generate", ".output", "", nil}},
	"react-scripts":    {{"build", "build", "", nil}},
	"react-router":     {{"build", "build", "", nil}},
	"remix":            {{"build", "build", "", nil}},
	"docusaurus":       {{"build", "build", "", nil}},
	"gatsby":           {{"build", "public", "", nil}},
	"vue-cli-service":  {{"build", "dist", "vue.config.*", lazyregexp.New(`\boutputDir:\s*['"]([^'"]+)['"]`)}},
	"ng":               {{"build", "dist", "", nil}},
	"parcel":           {{"build", "dist", "", nil}},
	"webpack":          {{"", "dist", "webpack.config.*", joined}},
	"rollup":           {{"", "", "rollup.config.*", intoFile}},
	"tsup":             {{"", "dist", "tsup.config.*", outDir}},
	"tsdown":           {{"", "dist", "tsdown.config.*", outDir}},
	"unbuild":          {{"", "dist", "build.config.*", outDir}},
	"microbundle":      {{"", "dist", "", nil}},
	"ncc":              {{"build", "dist", "", nil}},
	"eleventy":         {{"", "_site", "", nil}},
	"@11ty/eleventy":   {{"", "_site", "", nil}},
	"storybook":        {{"build", "storybook-static", "", nil}},
	"electron-builder": {{"", "dist", "", nil}},
	"@vercel/ncc":      {{"build", "dist", "", nil}},
}

// writtenByScript returns the paths that a script of package.json writes, including those of the scripts that it runs.
func (n *nodeProject) writtenByScript(name string) (all []string) {
	text := n.Scripts[name]
	if n.followed++; n.followed > maxScripts || text == "" {
		return nil
	}
	for _, before := range []string{"pre" + name, "post" + name} {
		all = append(all, n.writtenByScript(before)...)
	}
	s := readScript(text)
	all = append(all, s.outputs()...)
	for _, words := range s.calls {
		all = append(all, n.writtenByCall(words)...)
	}
	return outermostPaths(all)
}

// outermostPaths returns the sorted paths of list, without those that are inside another path of the list.
func outermostPaths(list []string) (out []string) {
	list = slices.Clone(list)
	slices.Sort(list)
	for _, p := range slices.Compact(list) {
		if !slices.ContainsFunc(list, func(dir string) bool { return strings.HasPrefix(p, dir+"/") }) {
			out = append(out, p)
		}
	}
	return out
}

// runners lists the programs that only start another program or script, which their arguments name.
var runners = []string{"npx", "cross-env", "env", "dotenv", "node", "bunx", "pnpx"}

func (n *nodeProject) writtenByCall(words []string) (all []string) {
	for len(words) > 1 && (slices.Contains(runners, path.Base(words[0])) || strings.Contains(words[0], "=")) {
		words = words[1:]
		for len(words) > 1 && strings.HasPrefix(words[0], "-") {
			words = words[1:]
		}
	}
	name := words[0]
	args := words[1:]
	switch name {
	case "npm", "yarn", "pnpm", "bun":
		for _, a := range args {
			if n.Scripts[a] != "" {
				return n.writtenByScript(a)
			}
		}
		return nil
	case "run-s", "run-p", "npm-run-all", "concurrently":
		for _, a := range args {
			for _, script := range sortedKeys(n.Scripts) {
				if ok, _ := path.Match(strings.TrimPrefix(a, "npm:"), script); ok {
					all = append(all, n.writtenByScript(script)...)
				}
			}
		}
		return all
	case "tsc", "vue-tsc":
		return n.tscOutput(args)
	}
	if dir := outputDirArg(args); dir != "" {
		return []string{dir}
	}
	for _, b := range bundlers[name] {
		if b.verb == "" || slices.Contains(args, b.verb) {
			return n.bundlerOutput(b)
		}
	}
	return nil
}

// outputDirArg returns the output directory that a Node tool's arguments name, or "".
func outputDirArg(args []string) string {
	for i, a := range args {
		option, value, has := strings.Cut(a, "=")
		if !slices.Contains([]string{"-d", "--outdir", "--outDir", "--out-dir", "--dist-dir"}, option) {
			continue
		}
		if !has && i+1 < len(args) {
			value = args[i+1]
		}
		if value = path.Clean(value); isSafePath(value) {
			return value
		}
	}
	return ""
}

// bundlerOutput returns the directory that a bundler writes: the one that its configuration file names, or else its default.
func (n *nodeProject) bundlerOutput(b bundler) []string {
	if b.config != "" {
		for _, e := range n.list(".") {
			if ok, _ := path.Match(b.config, e.Name()); !ok {
				continue
			}
			for _, m := range b.key.FindAllStringSubmatch(n.text(e.Name()), -1) {
				if dir := path.Clean(m[1]); isSafePath(dir) {
					return []string{strings.Split(dir, "/")[0]}
				}
			}
		}
	}
	if b.writes == "" {
		return nil
	}
	return []string{b.writes}
}

// tscOutput returns the directory into which TypeScript's compiler writes.
func (n *nodeProject) tscOutput(args []string) []string {
	if dir := outputDirArg(args); dir != "" {
		return []string{dir}
	}
	if slices.Contains(args, "--noEmit") {
		return nil
	}
	config := "tsconfig.json"
	for i, a := range args[:max(0, len(args)-1)] {
		if slices.Contains([]string{"-p", "--project", "-b", "--build"}, a) && !strings.HasPrefix(args[i+1], "-") {
			config = path.Clean(args[i+1])
		}
	}
	if n.isDir(config) {
		config = path.Join(config, "tsconfig.json")
	}
	for range maxScripts {
		var settings struct {
			Extends         any `json:"extends"`
			CompilerOptions struct {
				OutDir string `json:"outDir"`
				NoEmit bool   `json:"noEmit"`
			} `json:"compilerOptions"`
		}
		if !n.isFile(config) {
			return nil
		}
		n.json(config, &settings)
		if settings.CompilerOptions.NoEmit {
			return nil
		}
		if out := settings.CompilerOptions.OutDir; out != "" {
			if dir := path.Join(path.Dir(config), out); isSafePath(dir) {
				return []string{dir}
			}
			return nil
		}
		base, _ := settings.Extends.(string)
		if !strings.HasPrefix(base, ".") {
			return nil
		}
		if config = path.Join(path.Dir(config), base); path.Ext(config) != ".json" {
			config += ".json"
		}
	}
	return nil
}

// publishedOutput infers the build's output directory from the entry points in package.json. It returns an entry point's top
// directory if that is missing or ignored by git, because the build must then write it.
func (n *nodeProject) publishedOutput() []string {
	ignored := n.text(".gitignore")
	for _, field := range []any{n.Main, n.Module, n.Types, n.Bin, n.Exports} {
		for _, name := range texts(field) {
			dir, _, below := strings.Cut(path.Clean(name), "/")
			listed := slices.ContainsFunc(strings.Split(ignored, "\n"), func(line string) bool { return strings.Trim(line, "/ \t") == dir })
			if below && isSafePath(dir) && (listed || !n.exists(dir)) {
				return []string{dir}
			}
		}
	}
	return nil
}

// texts returns all strings in a decoded JSON value.
func texts(v any) (all []string) {
	switch v := v.(type) {
	case string:
		return []string{v}
	case []any:
		for _, one := range v {
			all = append(all, texts(one)...)
		}
	case map[string]any:
		for _, key := range sortedKeys(v) {
			all = append(all, texts(v[key])...)
		}
	}
	return all
}

// noteNondeterminism adds a note if the build's result will differ each time, because Next.js writes a random build id.
func (n *nodeProject) noteNondeterminism(p *Project) {
	if !slices.Contains(p.Outputs, ".next") {
		return
	}
	for _, config := range n.match(".", ".js", ".mjs", ".ts") {
		if strings.HasPrefix(config, "next.config.") && strings.Contains(n.text(config), "generateBuildId") {
			return
		}
	}
	p.Notes = append(p.Notes, "next build writes a random id, so no two results are equal: set generateBuildId in next.config.js")
}
