package detect

import (
	"encoding/xml"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/project/jvm"
)

// These are the directories in the project that hold the downloads of Maven and Gradle. The user must fill them,
// because gavel cannot fetch these packages.
const (
	mavenRepository = ".m2"
	gradleHome      = ".gradle-home"
)

const (
	javaKind = "Java"
	// javaGiB is the memory limit of a Maven or Gradle job. The job states the limit explicitly, so that users see it
	// beside the JVM's memory flag.
	javaGiB    = 2
	maxRAMNote = "a JVM cannot see the job's memory limit, so -XX:MaxRAM repeats it: change both together"
)

// pom holds the fields of a pom.xml that gavel needs.
type pom struct {
	ArtifactID string   `xml:"artifactId"`
	Version    string   `xml:"version"`
	Packaging  string   `xml:"packaging"`
	Modules    []string `xml:"modules>module"`
	Parent     struct {
		Version string `xml:"version"`
	} `xml:"parent"`
	FinalName  string `xml:"build>finalName"`
	Properties struct {
		Time    string `xml:"project.build.outputTimestamp"`
		Release string `xml:"maven.compiler.release"`
		Target  string `xml:"maven.compiler.target"`
	} `xml:"properties"`
}

// lookJava detects how a Maven or Gradle project is built. It passes the memory limit to all JVMs of the build, such as
// Gradle's daemon and forked tests. Each JVM then takes at most a quarter of the limit as its heap, as in a container.
func lookJava(t *tree, file string) *Project {
	look := lookGradle
	if file == "pom.xml" {
		look = lookMaven
	}
	p := look(t, file)
	downloads := map[bool]string{true: mavenRepository, false: gradleHome}[file == "pom.xml"]
	p.Notes = append(p.Notes, "the build reads its packages from "+downloads+". A release gets only the files of its commit, so commit that directory first")
	p.Env = append(p.Env, jvm.Variable+"="+jvm.Flag(javaGiB<<30))
	p.Notes = append(p.Notes, maxRAMNote+`. Each JVM prints "Picked up `+jvm.Variable+`"`)
	return p
}

func lookMaven(t *tree, file string) *Project {
	top := t.pom(file)
	p := &Project{Command: []string{"mvn", "--batch-mode", "--offline", "-Dmaven.repo.local=" + mavenRepository}}
	if top.Properties.Time == "" { // Maven would store the time of the build in each archive
		p.Command = append(p.Command, "-Dproject.build.outputTimestamp=1980-02-01T00:00:00Z")
	}
	p.Command = append(p.Command, "package")
	goal := "test"
	if len(top.Modules) > 0 { // a module may need the archive of another
		goal = "package"
	}
	setJavaTest(p, append(slices.Clone(p.Command[:4]), goal), t.javaTestDirs(t.mavenModules(".", top, 0)), "target/surefire-reports")
	release := top.Properties.Release
	if release == "" {
		release = strings.TrimPrefix(top.Properties.Target, "1.")
	}
	p.Tools = []Tool{tool("mvn", ""), tool("javac", numbers.FindString(release))}
	var versioned []string
	for _, archive := range t.archives(".", top, 0) {
		if strings.Contains(archive, "*") {
			versioned = append(versioned, archive)
		} else {
			p.Outputs = append(p.Outputs, archive)
		}
	}
	if len(versioned) > 0 { // they go to a directory, so that the job outlasts a new version
		out := t.freeDir("packed", "archives")
		p.Command = []string{"sh", "-c", fmt.Sprintf("%s && mkdir -p %s && cp %s %[2]s", strings.Join(p.Command, " "), out, strings.Join(versioned, " "))}
		p.Outputs = append(p.Outputs, out)
	}
	if !t.isDir(mavenRepository) {
		p.unfit = fmt.Errorf("gavel cannot fetch the packages that Maven downloads: run `mvn -Dmaven.repo.local=%s package` here first to download them into %s, and then run gavel init again", mavenRepository, mavenRepository)
	}
	return p
}

func (t *tree) pom(name string) (p pom) {
	if text := t.text(name); text != "" {
		if err := xml.Unmarshal([]byte(text), &p); err != nil {
			t.fail("reading %s: %w", name, err)
		}
	}
	return p
}

// mavenModules returns the directory of a pom.xml, and those of its modules.
func (t *tree) mavenModules(dir string, p pom, depth int) []string {
	all := []string{dir}
	for _, m := range p.Modules {
		if at := path.Join(dir, strings.TrimSpace(m)); isSafePath(at) && at != dir && depth < maxScripts {
			all = append(all, t.mavenModules(at, t.pom(path.Join(at, "pom.xml")), depth+1)...)
		}
	}
	return all
}

// archives returns the paths of the archives that Maven builds for a pom.xml and its modules. A * replaces the version
// in each name.
func (t *tree) archives(dir string, p pom, depth int) (all []string) {
	if depth > maxScripts {
		return nil
	}
	for _, m := range p.Modules {
		at := path.Join(dir, strings.TrimSpace(m))
		if isSafePath(at) {
			all = append(all, t.archives(at, t.pom(path.Join(at, "pom.xml")), depth+1)...)
		}
	}
	ending, version := p.Packaging, p.Version
	switch ending {
	case "pom":
		return all
	case "", "bundle", "maven-plugin", "ejb":
		ending = "jar"
	}
	if version == "" {
		version = p.Parent.Version
	}
	name := strings.NewReplacer("${project.artifactId}", p.ArtifactID, "${project.version}", version).Replace(p.FinalName)
	if name == "" {
		name = p.ArtifactID + "-" + version
	}
	if strings.Contains(name, "${") { // what a property says can come from anywhere
		return append(all, path.Join(dir, "target"))
	}
	if out := path.Join(dir, "target", name+"."+ending); isSafePath(out) && p.ArtifactID != "" {
		if at := strings.LastIndex(name, version); version != "" && at >= 0 {
			out = path.Join(dir, "target", name[:at]+"*"+name[at+len(version):]+"."+ending)
		}
		all = append(all, out)
	}
	return all
}

// included matches the quoted names of subprojects in the include lines of settings.gradle.
var included = lazyregexp.New(`['"]:?([A-Za-z0-9_.:-]+)['"]`)

func lookGradle(t *tree, file string) *Project {
	p := &Project{Tools: tools("javac"), Notes: []string{"Gradle before release 9 stores the time of the build in archives. Then results differ, unless build.gradle sets preserveFileTimestamps = false and reproducibleFileOrder = true"}}
	program := "./gradlew"
	if !t.isFile("gradlew") {
		program = "gradle"
		p.Tools = append(tools("gradle"), p.Tools...)
	}
	p.Command = []string{program, "--gradle-user-home", gradleHome, "--offline", "--no-daemon", "assemble"}
	if t.first("build.gradle", "build.gradle.kts") != "" {
		p.Outputs = []string{"build/libs"}
	}
	modules := []string{"."}
	for line := range strings.Lines(t.text(t.first("settings.gradle", "settings.gradle.kts"))) {
		if !strings.HasPrefix(strings.TrimSpace(line), "include") || strings.Contains(line, "includeBuild") {
			continue
		}
		for _, m := range included.FindAllStringSubmatch(line, -1) {
			if dir := strings.ReplaceAll(m[1], ":", "/"); isSafePath(dir) && t.first(dir+"/build.gradle", dir+"/build.gradle.kts") != "" {
				p.Outputs = append(p.Outputs, dir+"/build/libs")
				modules = append(modules, dir)
			}
		}
	}
	setJavaTest(p, append(slices.Clone(p.Command[:5]), "--continue", "test"), t.javaTestDirs(modules), "build/test-results/test")
	tasks := "assemble"
	if p.Test != nil {
		tasks += " test"
		p.Test.Notes = []string{fmt.Sprintf("the job test needs the packages of the tests in %s too: `%s --gradle-user-home %[1]s test` downloads them", gradleHome, program)}
	}
	if !t.isDir(gradleHome) {
		p.unfit = fmt.Errorf("gavel cannot fetch the packages that Gradle downloads: run `%s --gradle-user-home %s %s` here first to download them into %s, and then run gavel init again", program, gradleHome, tasks, gradleHome)
	}
	return p
}
