package detect

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"gavel/cas/tree/ignore"
	"gavel/internal/base/lazyregexp"
	"gavel/verify/diff"
)

// platformScript holds the commands that a job runs for one platform. They build all programs before they write into
// the project's directory, because Go would otherwise stamp later programs as built from a modified checkout.
type platformScript struct {
	names        []string // of the files, without their formats. The script has them in variables.
	builds, pack []string
}

func (s *platformScript) commands() []string {
	return slices.Concat(s.builds, []string{`mkdir -p "$out"`}, s.pack)
}

func nameVariable(i int) string { return numbered("name", i) }

// numbered returns name for i = 0, and name with the suffix 2, 3 and so on for later values of i.
func numbered(name string, i int) string {
	if i == 0 {
		return name
	}
	return fmt.Sprint(name, i+1)
}

// addName adds a file name to the script, and returns the placeholder (see mark) for the shell variable that holds the
// name.
func (s *platformScript) addName(name string) string {
	s.names = append(s.names, name)
	return mark(nameVariable(len(s.names) - 1))
}

// packers are the commands that pack the working directory into a file, by format.
var packers = map[string]string{
	"tar": diff.SteadyTar, "tar.gz": tarGzAlike, "tgz": tarGzAlike, "tar.xz": diff.SteadyTar + " -I 'xz -T1'", "txz": diff.SteadyTar + " -I 'xz -T1'",
}

// zipLines is the format of the shell lines that pack the working directory into a zip. Its argument is the zip's path.
// The lines use git, because Go's official image has git but no zip program.
const zipLines = `  # git writes a zip with the commit's time.
  export GIT_AUTHOR_DATE="@$SOURCE_DATE_EPOCH +0000" GIT_COMMITTER_DATE="@$SOURCE_DATE_EPOCH +0000"
  git init -q; git add -f .; git -c user.name=gavel -c user.email= commit -qm zip
  git archive -o %s HEAD; rm -rf .git`

func (x *translation) scriptFor(p platform, builds []*goBuild) *platformScript {
	s, d := &platformScript{}, x.data
	d.platform = p
	for i, a := range listOr(x.config.Archives, []goArchive{{}}) {
		if a.Meta {
			x.noteOmitted("the archives without programs")
		}
		packed := slices.DeleteFunc(slices.Clone(builds), func(b *goBuild) bool { return !a.packs(b) })
		formats := slices.DeleteFunc(slices.Clone(a.formats(p.os)), func(format string) bool { return format == "none" })
		if len(packed) > 0 && len(formats) > 0 {
			x.addArchive(s, d, &a, packed, formats, numbered("/tmp/pack", i))
		}
	}
	return s
}

// addArchive adds to s the commands that build the given programs into dir and pack them.
func (x *translation) addArchive(s *platformScript, d templateData, a *goArchive, builds []*goBuild, formats []string, dir string) {
	named := d
	named.replacements, named.env = a.Replacements, x.variables(d, nil)
	named.binary = x.binaryOf(d, builds[0])
	packs := slices.ContainsFunc(formats, func(format string) bool { return format != "binary" })
	name, inside := "", dir
	if packs {
		name = s.addName(x.fileNameOf(named, a.NameTemplate, a.defaultName()))
		inside = path.Join(dir, x.wrapOf(named, a, name))
	}
	for _, b := range builds {
		named.binary = x.binaryOf(d, b)
		program := named.binary + d.extension()
		if a.Strip || a.StripParent {
			program = path.Base(program)
		}
		program = inside + "/" + program
		several := strings.HasSuffix(b.Main, "/...")
		if several {
			program = inside + "/"
		}
		s.builds = append(s.builds, x.goBuildLine(d, b, program))
		switch {
		case !slices.Contains(formats, "binary"):
		case several:
			s.addName("programs")
			s.pack = append(s.pack, fmt.Sprintf(`for program in %s*; do cp "$program" "$out/$GOOS-$GOARCH-${program##*/}"; done`, shellWord(program)))
			x.noteOmitted("the names of the programs of %.100q", b.Main)
		default:
			loose := s.addName(x.fileNameOf(named, a.NameTemplate, a.defaultName()))
			s.pack = append(s.pack, fmt.Sprintf("cp %s %s", shellWord(program), shellWord(mark("out")+"/"+loose+d.extension())))
		}
	}
	if !packs {
		return
	}
	s.pack = append(s.pack, x.copyLines(named, a, inside)...)
	for _, format := range formats {
		if format != "binary" {
			s.pack = append(s.pack, x.packLine(dir, name, format))
		}
	}
}

func (x *translation) packLine(dir, name, format string) string {
	if packers[format] == "" && format != "zip" {
		x.noteOmitted("the format %.100q, and write tar.gz in its place", format)
		format = "tar.gz"
	}
	if strings.HasSuffix(format, "xz") {
		x.Tools = withTools(x.Tools, "xz")
	}
	file := shellWord(mark("out") + "/" + name + "." + format)
	if format == "zip" {
		return fmt.Sprintf("(\n  cd %s\n"+zipLines+"\n)", dir, file)
	}
	return fmt.Sprintf("ls -A %s | %s -cf %s -C %[1]s -T -", dir, packers[format], file)
}

// binaryOf returns the path of a build's program in an archive, without its extension.
func (x *translation) binaryOf(d templateData, b *goBuild) string {
	for _, name := range []string{x.fillOrLeave(d, b.Binary), d.project} {
		if isLocalPath(name) {
			return name
		}
	}
	return "program"
}

// wrapOf returns the top directory that contains all files of an archive (wrap_in_directory), or "".
func (x *translation) wrapOf(d templateData, a *goArchive, name string) string {
	if a.Wrap == "true" {
		return name
	}
	if dir := x.fillOrLeave(d, a.Wrap); dir != "false" && isLocalPath(dir) {
		return dir
	}
	return ""
}

// ownVariables lists the environment variables that GoReleaser's settings may not set, because the job sets them, or
// gavel sets them for the downloaded modules. The same applies to the variables for variants, such as GOARM.
var ownVariables = []string{"GOOS", "GOARCH", "GOPROXY", "GOSUMDB", "GONOPROXY", "GONOSUMDB", "GOPRIVATE", "GOTOOLCHAIN"}

var variableName = lazyregexp.New(`^[A-Za-z_]\w*$`)

// variables returns the environment variables from GoReleaser's top-level settings, overridden by those of one build.
func (x *translation) variables(d templateData, ofBuild []string) map[string]string {
	d.env = map[string]string{}
	for _, text := range slices.Concat(x.config.Env, ofBuild) {
		name, value, _ := strings.Cut(x.fillOrLeave(d, text), "=")
		if variableName.MatchString(name) {
			d.env[name] = value
		}
	}
	return d.env
}

// linkerFlag finds the start of each flag in a list of ldflags.
var linkerFlag = lazyregexp.New(`\s+-X\b`)

// goBuildLine returns the command that writes a build's program, with the flags in GoReleaser's order.
func (x *translation) goBuildLine(d templateData, b *goBuild, program string) string {
	f := b.flagsFor(d.platform)
	d.binary, d.env = x.binaryOf(d, b), x.variables(d, f.Env)
	var line []string
	for _, name := range sortedKeys(d.env) {
		if !slices.Contains(ownVariables, name) && variantFields[name] == "" {
			line = append(line, name+"="+shellWord(d.env[name]))
		}
	}
	if d.env["CGO_ENABLED"] == "1" {
		x.note("the settings turn cgo on, so the image needs a C compiler for each platform")
	}
	line = append(line, "go", "build")
	filled := func(texts []string) (all []string) {
		for _, text := range texts {
			if value := x.fillOrLeave(d, text); value != "" {
				all = append(all, value)
			}
		}
		return all
	}
	flags := filled(f.Flags)
	if !slices.Contains(flags, "-trimpath") && !strings.Contains(d.env["GOFLAGS"], "-trimpath") {
		flags = append(flags, "-trimpath")
		x.note("the jobs add -trimpath, because a program would otherwise depend on the directory of its build. GoReleaser's programs are the same only if its flags have that too")
	}
	for _, flag := range flags {
		line = append(line, shellWord(flag))
	}
	option := func(name string, values ...string) {
		for _, value := range slices.DeleteFunc(values, func(value string) bool { return value == "" }) {
			line = append(line, name+"="+shellWord(value))
		}
	}
	option("-asmflags", filled(f.Asmflags)...)
	option("-gcflags", filled(f.Gcflags)...)
	option("-tags", strings.Join(filled(f.Tags), ","))
	option("-ldflags", strings.Join(filled(splitFailingLdflags(d, listOr(f.Ldflags, textList{defaultLdflags}))), " "))
	option("-buildmode", f.Buildmode)
	line = append(line, "-o", shellWord(program), shellWord(cmp.Or(x.fillOrLeave(d, b.Main), ".")))
	if b.Dir != "." {
		return "(cd " + shellWord(b.Dir) + " && " + strings.Join(line, " ") + ")"
	}
	return strings.Join(line, " ")
}

// splitFailingLdflags splits each ldflags string whose template cannot be expanded into single flags, so that only the flag at
// fault is omitted.
func splitFailingLdflags(d templateData, ldflags []string) (parts []string) {
	for _, text := range ldflags {
		if _, err := d.fill(text); err == nil {
			parts = append(parts, text)
		} else {
			parts = append(parts, strings.Split(linkerFlag.ReplaceAllString(text, "\x00-X"), "\x00")...)
		}
	}
	return parts
}

// shellPattern matches the glob patterns that a shell expands in the same way as GoReleaser.
var shellPattern = lazyregexp.New(`^[\w.+*?[][\w.+*?/[\]-]*$`)

// copyLines returns the commands that copy an archive's further files into dir.
func (x *translation) copyLines(d templateData, a *goArchive, dir string) (commands []string) {
	var inPlace []string // keep their paths
	if len(a.Files) == 0 {
		for _, name := range x.documents() {
			inPlace = append(inPlace, shellWord(name))
		}
	}
	for _, f := range a.Files {
		source, single := x.sourceOf(x.fillOrLeave(d, f.Src))
		to := path.Join(dir, x.fillOrLeave(d, f.Dst))
		switch {
		case source == "":
		case !strings.HasPrefix(to+"/", dir+"/"):
			x.noteOmitted("the file %.100q, because its dst lies outside the archive", f.Src)
		case f.StripParent:
			commands = append(commands, fmt.Sprintf("mkdir -p %s && find %s -type f -exec cp -t %[1]s {} +", shellWord(to), source))
		case f.Dst == "":
			inPlace = append(inPlace, source)
		case single:
			commands = append(commands, fmt.Sprintf("mkdir -p %s && cp -RT %s %s", shellWord(path.Dir(to)), source, shellWord(to)))
		default:
			commands = append(commands, fmt.Sprintf("mkdir -p %s && cp -R %s %[1]s", shellWord(to), source))
		}
	}
	if len(inPlace) > 0 {
		commands = append(commands, fmt.Sprintf("cp -RL --parents %s %s", strings.Join(inPlace, " "), shellWord(dir)))
	}
	return commands
}

// sourceOf converts a glob pattern to a shell word, or returns "" if the pattern matches no file. single is true if the
// pattern is one literal path.
func (x *translation) sourceOf(pattern string) (word string, single bool) {
	clean := path.Clean(pattern)
	for _, everything := range []string{"/**/*", "/**"} {
		clean = strings.TrimSuffix(clean, everything)
	}
	matches, _ := fs.Glob(x.files, clean) // a malformed pattern matches nothing
	single = isSafePath(clean) && x.exists(clean)
	if single {
		matches = []string{clean}
	}
	switch {
	case pattern == "", pattern == "none*": // GoReleaser's manual has this pattern for an archive without further files
	case !single && (!shellPattern.MatchString(clean) || strings.Contains(clean, "**")):
		x.noteOmitted("the files %.100q, because a shell has no such pattern. Add them to the jobs", pattern)
	case !slices.ContainsFunc(matches, x.isCommittable):
		x.noteOmitted("the files %.100q, because the project has none that git does not ignore. If a hook makes them, add its command to the jobs", pattern)
	case single:
		return shellWord(clean), true
	default:
		return clean, false
	}
	return "", false
}

// isCommittable reports whether the .gitignore files of the project let git track a path.
func (t *tree) isCommittable(p string) bool {
	var rules *ignore.Rules
	dir := "."
	for name := range strings.SplitSeq(p, "/") {
		rules = rules.Below(dir, ignore.Parse([]byte(t.text(path.Join(dir, ".gitignore")))))
		if dir = path.Join(dir, name); rules.Ignored(dir, dir != p || t.isDir(dir)) {
			return false
		}
	}
	return true
}
