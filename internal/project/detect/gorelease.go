package detect

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/display/words"
)

// translation turns GoReleaser's settings into jobs.
type translation struct {
	*goProject
	*Release
	config *goreleaser
	file   string // of the settings, or "" if gavel has made them up
	out    string // the directory of all outputs
	data   templateData
}

// release returns the release jobs for the project's GoReleaser settings, or for default settings if the project has
// none. If the jobs would not fit into a job file, it adds a note to p and returns nil.
func (g *goProject) release(p *Project) *Release {
	x := &translation{goProject: g, Release: &Release{Tools: withTools(p.Tools, "git")}, file: g.first(goreleaserFiles...), out: g.releaseDir(p)}
	if x.file != "" {
		x.readConfig()
	}
	if x.config == nil {
		x.config = x.defaultConfig()
	}
	x.data = templateData{project: cmp.Or(x.config.ProjectName, g.projectName()), module: g.modulePath()}
	x.packageJobs(x.supportedBuilds())
	if x.config.Source.Enabled || len(x.Jobs) == 0 {
		x.sourceJob()
	}
	scriptBytes := 0
	for _, j := range x.Jobs {
		scriptBytes += len(j.Script)
	}
	if scriptBytes > maxScriptsBytes {
		p.Notes = append(p.Notes, fmt.Sprintf("the jobs for all programs and platforms would not fit into a job file, so a release has only what `%s` makes", Line(p.Command)))
		return nil
	}
	return x.Release
}

func (x *translation) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(x.Notes, text) {
		x.Notes = append(x.Notes, text)
	}
}

// noteOmitted adds a note about a part of GoReleaser's settings that the jobs omit.
func (x *translation) noteOmitted(format string, args ...any) {
	x.note("the jobs leave out "+format, args...)
}

func (x *translation) readConfig() {
	c, err := readGoreleaser(x.tree, x.file)
	if err == nil && max(len(c.Builds), len(c.Archives)) > maxGoBuilds {
		err = fmt.Errorf("it has more than %d builds or archives", maxGoBuilds)
	}
	if err != nil {
		x.note("the jobs do not follow %s, because gavel cannot read it: %.300s", x.file, err)
		x.file = ""
		return
	}
	x.config = c
	x.note("the jobs of the release follow %s as it is now. Gavel does not read that file again", x.file)
	if keys := c.unsupportedKeys(); len(keys) > 0 {
		x.noteOmitted("these settings: %s", strings.Join(keys, ", "))
	}
	if c.ProjectName == "" {
		x.note("the files are named after the module, %s. GoReleaser takes the repository's name: if that is another, set project_name", x.projectName())
	}
	if len(c.Builds) == 0 {
		c.Builds = []goBuild{{}}
		if name := x.versionVariable("."); name != "" && name != "version" {
			c.Builds[0].Flags.Ldflags = textList{defaultLdflags, "-X main." + name + "={{.Version}}"}
			x.note("the jobs also set main.%s to the version", name)
		}
	}
}

func (g *goProject) modulePath() string {
	if m := g.modules["."]; m != nil && m.Module != nil {
		return m.Module.Mod.Path
	}
	return ""
}

// projectName returns the name of the module, or else of its first program.
func (g *goProject) projectName() string {
	for _, p := range append([]goPackage{{dir: "."}}, g.programs()...) {
		if name := g.programName(p); fileName.MatchString(name) {
			return name
		}
	}
	return "project"
}

// supportedBuilds returns those of GoReleaser's builds that go build can make, with their defaults filled in.
func (x *translation) supportedBuilds() (builds []*goBuild) {
	for _, b := range x.config.Builds {
		b.ID = cmp.Or(b.ID, x.data.project)
		b.Dir = path.Clean(b.Dir)
		switch {
		case b.Skip == "true":
		case cmp.Or(b.Builder, "go") != "go":
			x.noteOmitted("the build %.100q, because it is not one of Go", b.ID)
		case strings.HasPrefix(b.Flags.Buildmode, "c-"):
			x.noteOmitted("the build %.100q, because it makes a library for C", b.ID)
		case b.Dir != "." && (!isSafePath(b.Dir) || x.isFile(path.Join(b.Dir, "go.mod")) && x.modules[b.Dir] == nil):
			x.noteOmitted("the build %.100q, because its dir is another module", b.ID)
		case b.Main == "" && !slices.ContainsFunc(x.packages, func(p goPackage) bool { return p.dir == b.Dir && p.name == "main" }):
			x.noteOmitted("the build %.100q, because it names no program", b.ID)
		default:
			builds = append(builds, &b)
		}
	}
	return builds
}

// group is a set of platforms that share one job, because their scripts differ only in the names of their files.
type group struct {
	script    *platformScript
	platforms []platform
	names     map[platform][]string
}

// packageJobs adds a job for each group of platforms.
func (x *translation) packageJobs(builds []*goBuild) {
	of := map[platform][]*goBuild{}
	for _, b := range builds {
		for _, p := range b.platforms() {
			if !p.exists() {
				x.noteOmitted("the target %.100q, because Go has no such platform", p.os+"_"+p.arch)
			} else if !slices.Contains(of[p], b) {
				of[p] = append(of[p], b)
			}
		}
	}
	if len(of) > maxGoPlatforms {
		x.noteOmitted("the programs, because they have more than %d platforms", maxGoPlatforms)
		return
	}
	var groups []*group
	for _, p := range slices.SortedFunc(maps.Keys(of), comparePlatforms) {
		s := x.scriptFor(p, of[p])
		if len(s.names) == 0 {
			continue
		}
		at := slices.IndexFunc(groups, func(g *group) bool {
			return g.platforms[0].variable() == p.variable() && slices.Equal(g.script.commands(), s.commands())
		})
		if at < 0 {
			at, groups = len(groups), append(groups, &group{script: s, names: map[platform][]string{}})
		}
		groups[at].platforms = append(groups[at].platforms, p)
		groups[at].names[p] = s.names
	}
	for _, g := range groups {
		x.Jobs = append(x.Jobs, x.jobOf(g))
	}
	if len(groups) > 0 && len(of) > 1 {
		x.note("`gavel run` builds only for the farm's platform, and a release for %s. `gavel run %s` tries one of those",
			words.Count(len(of), "platform"), firstCombination(x.Jobs[0]))
	}
}

func firstCombination(j Job) string {
	name := j.Name
	for _, v := range j.Matrix {
		name += "/" + v.Values[0]
	}
	return name
}

func (x *translation) jobOf(g *group) Job {
	j := Job{Manual: true, Env: []string{"GOOS={matrix.os}", "GOARCH={matrix.arch}"}}
	j.Matrix, j.Exclude = matrixOf(g.platforms)
	j.Name = x.jobName(j.Matrix)
	output, variables := x.out+"/{matrix.os}-{matrix.arch}", []string{"$GOOS", "$GOARCH"}
	if variable := g.platforms[0].variable(); variable != "" {
		j.Env = append(j.Env, variable+"={matrix.variant}")
		output, variables = output+"-{matrix.variant}", append(variables, "$"+variable)
	}
	j.Outputs = []string{output}
	body := slices.Concat(g.nameLines(strings.Join(variables, "/")), []string{"out=$PWD/" + x.out + "/" + strings.Join(variables, "-")}, g.script.commands())
	j.Script = lines(append(prologue(lines(body...)), body...)...)
	return j
}

// jobName returns an unused name for a packaging job. Jobs after the first are named after the system or architecture
// that their platforms share, as in package-windows.
func (x *translation) jobName(matrix []Variable) string {
	names := []string{packageJob}
	for _, v := range slices.Backward(matrix[:2]) {
		if len(v.Values) == 1 {
			names = append(names, packageJob+"-"+v.Values[0])
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(x.Jobs, func(j Job) bool { return j.Name == name }) {
			return name
		}
	}
	return fmt.Sprint(packageJob, "-", len(x.Jobs)+1)
}

// nameLines returns the shell lines that set the variables with the output files' names. subject is the shell word on
// which a case statement selects the platform.
func (g *group) nameLines(subject string) []string {
	var order []string
	platforms := map[string][]platform{} // by the line that sets their names
	for _, p := range g.platforms {
		var sets []string
		for i, name := range g.names[p] {
			sets = append(sets, nameVariable(i)+"="+shellWord(name))
		}
		line := strings.Join(sets, " ")
		if platforms[line] == nil {
			order = append(order, line)
		}
		platforms[line] = append(platforms[line], p)
	}
	if len(order) == 1 {
		return order
	}
	cases := []string{"case " + subject + " in"}
	for _, line := range order {
		cases = append(cases, "  "+casePattern(platforms[line], g.platforms)+") "+line+" ;;")
	}
	return append(cases, "esac")
}

// sourceJob adds the job for the archive of the commit's files.
func (x *translation) sourceJob() {
	source := x.config.Source
	if !source.Enabled {
		source.PrefixTemplate = defaultSourceName + "/"
	}
	if len(x.Jobs) == 0 {
		x.note("the project has no program to publish, so a release has the archive of its sources")
	}
	format := cmp.Or(source.Format, "tar.gz")
	if !slices.Contains([]string{"tar", "tar.gz", "tgz", "zip"}, format) {
		x.noteOmitted("the format %.100q of the source archive", format)
		format = "tar.gz"
	}
	dir := x.out + "/" + sourceJob
	command := "git archive -o " + shellWord(dir+"/"+x.fileNameOf(x.data, source.NameTemplate, defaultSourceName)+"."+format)
	if prefix := x.fillOrLeave(x.data, source.PrefixTemplate); prefix != "" {
		command += " --prefix=" + shellWord(prefix)
	}
	x.Jobs = append(x.Jobs, sourceArchiveJob(x.out, append(prologue(command), "mkdir -p "+dir, command+" HEAD")...))
}

// fillOrLeave expands a template of GoReleaser's settings. If that fails, it adds a note and returns "".
func (x *translation) fillOrLeave(d templateData, text string) string {
	filled, err := d.fill(text)
	if err != nil {
		x.noteOmitted("%.200q, because %v", text, err)
	} else if strings.Contains(text, ".Date") || strings.Contains(text, ".Timestamp") {
		x.note("the jobs take the commit's date for .Date and .Timestamp, because the day of the build would change the result. GoReleaser does the same with .CommitDate")
	}
	return filled
}

// fileNameOf expands a template for a file name. If that gives no valid name, it expands the default template `usual`.
func (x *translation) fileNameOf(d templateData, text, usual string) string {
	name := x.fillOrLeave(d, text)
	if name != "" && (!isLocalPath(name) || strings.Contains(name, "/")) {
		x.noteOmitted("%.200q, because that is not the name of a file", text)
		name = ""
	}
	if name == "" {
		name, _ = d.fill(usual)
	}
	if !isLocalPath(name) || strings.Contains(name, "/") { // the project's own name is unusable
		d.project, d.binary = "project", "program"
		name, _ = d.fill(usual)
	}
	return name
}
