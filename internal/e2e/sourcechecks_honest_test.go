package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/files"
)

// laterCommits is more than the number of builds that a farm names for one file.
const laterCommits = 20

// build commits and runs, and demands that the file passes.
func (p *sourceProject) build(flags ...string) {
	p.t.Helper()
	p.commit()
	p.run(flags...)
	p.passes(p.verify())
}

// clone returns the directory of a new clone.
func (p *sourceProject) clone(flags ...string) string {
	to := p.t.TempDir()
	p.git(slices.Concat([]string{"clone", "-q"}, flags, []string{"file://" + p.top, to})...)
	return to
}

// verifyIn checks the job's file against another clone.
func (p *sourceProject) verifyIn(clone string, flags ...string) answer {
	return p.gavel(append([]string{"verify", p.at(p.output), "--source", clone}, flags...)...)
}

// addHistory makes a commit with a tag, and one after it.
func (p *sourceProject) addHistory() {
	p.commit()
	p.git("tag", "-a", "-m", "first", "v1")
	p.commit()
}

func (p *sourceProject) addSubmodule() {
	library := p.t.TempDir()
	files.Write(p.t, library, map[string]string{"lib.txt": "library"})
	for _, args := range [][]string{{"init"}, {"add", "."}, {"commit", "-m", "library"}} {
		files.GitIn(p.t, library, args...)
	}
	p.git("-c", "protocol.file.allow=always", "submodule", "add", library, "src/lib")
}

// release tags a new commit and releases it, and demands that the released file passes.
func (p *sourceProject) release() {
	p.t.Helper()
	p.addRelease()
	p.commit()
	p.git("tag", "-a", "-m", "release", "v2")
	folder := filepath.Join(p.t.TempDir(), "release")
	p.wants(client.ExitDone, "release", "-o", folder)
	check(p.t, os.Rename(filepath.Join(folder, p.dir(), p.output), p.at(p.output)))
	p.passes(p.verify())
	p.passes(p.verify(p.prove(p.t.TempDir())...))
}

// makeSameBytes runs the job at later commits, and then returns to the first.
func (p *sourceProject) makeSameBytes() {
	p.build()
	first := p.git("rev-parse", "HEAD")
	for range laterCommits {
		p.commit()
		p.run()
	}
	p.passes(p.verify())
	p.git("checkout", "-q", first)
	p.passes(p.verify())
}

func (p *sourceProject) move(to string) string {
	to = filepath.Join(p.t.TempDir(), to)
	check(p.t, os.Rename(p.at(p.output), to))
	return to
}

var honestFiles = map[string]func(p *sourceProject){
	"20 later commits make the same bytes": func(p *sourceProject) {
		p.makeSameBytes()
	},
	"20 later commits make the same bytes of a need": func(p *sourceProject) {
		p.limit()
		p.addNeed()
		delete(p.tables["jobs.gen"], "git")
		p.makeSameBytes()
	},
	"20 earlier commits made the same bytes without the need": func(p *sourceProject) {
		p.makeSameBytes()
		p.addNeed()
		p.build()
	},
	"tags before and after the build": func(p *sourceProject) {
		p.addHistory()
		p.git("tag", "light")
		p.build()
		p.git("tag", "-a", "-m", "later", "v2")
		p.git("tag", "also", "HEAD~")
		p.passes(p.verify())
	},
	"the first tag comes after the build": func(p *sourceProject) {
		p.build()
		p.git("tag", "v1")
		p.passes(p.verify())
	},
	"a shallow uploader": func(p *sourceProject) {
		p.addHistory()
		whole := p.top
		p.top = p.clone("--depth=1")
		p.run()
		p.passes(p.verify())
		p.passes(p.verifyIn(whole))
	},
	"a shallow reader": func(p *sourceProject) {
		p.commit()
		p.build()
		p.passes(p.verifyIn(p.clone("--depth=1")))
	},
	"a bare clone": func(p *sourceProject) {
		p.set("dir", `"sub"`)
		p.addHistory()
		p.build()
		p.passes(p.verifyIn(p.clone("--bare")))
	},
	"a submodule": func(p *sourceProject) {
		p.addSubmodule()
		p.build()
	},
	"a submodule without git": func(p *sourceProject) {
		p.limit()
		p.addSubmodule()
		p.build()
	},
	"CRLF by attributes": func(p *sourceProject) {
		p.write(".gitattributes", "*.txt text eol=crlf\n")
		p.commit()
		first := p.top
		p.top = p.clone()
		p.run()
		p.passes(p.verify())
		p.passes(p.verifyIn(first))
	},
	"a project in a subdirectory": func(p *sourceProject) {
		root := p.top
		p.top = filepath.Join(root, "sub")
		p.addNeed()
		p.build()
		p.passes(p.verifyIn(root))
	},
	"jobs in .ci": func(p *sourceProject) {
		p.file = ".ci/gavel.toml"
		p.build()
	},
	"another file of jobs": func(p *sourceProject) {
		p.commit()
		p.file = "nightly.toml"
		p.set("env", `{ NIGHTLY = "1" }`)
		p.commit()
		p.run("-f", p.file)
		p.fails(p.verify())
		p.passes(p.verify("--job", p.file))
		p.passes(p.verify("--job", p.file+":app"))
	},
	"only another file of jobs": func(p *sourceProject) {
		p.file = "nightly.toml"
		p.build("-f", p.file)
	},
	"a download's digest comes from a matrix": func(p *sourceProject) {
		p.set("matrix", `{ v = ["1"], sum = ["%x"] }`, sha256.Sum256([]byte("one")))
		p.set("fetch", `["%s/a/one=sha256:{matrix.sum}"]`, p.web)
		p.commit()
		p.wants(client.ExitDone, "run")
		p.passes(p.verify())
	},
	"reports": func(p *sourceProject) {
		p.set("command", `"cat in.txt >app; echo done >build.log"`)
		p.set("reports", `["build.log"]`)
		p.build()
		p.build() // the first run's results are in the directory
	},
	"committed files at the paths of results": func(p *sourceProject) {
		p.set("command", `"cat in.txt >app; echo done >notes.txt; echo new >src/b.txt"`)
		p.set("outputs", `["app", "src"]`)
		p.set("reports", `["notes.txt"]`)
		p.build()
	},
	"committed files at the path of a need": func(p *sourceProject) {
		p.addNeed()
		p.write("gen/text", "old")
		p.write("gen/kept", "kept")
		p.git("add", "-f", "gen")
		p.build()
	},
	"links that an upload rewrites": func(p *sourceProject) {
		p.set("dir", `"sub"`)
		p.link("winding", "src/../in.txt")
		p.link("src/returning", "../../sub/in.txt")
		p.link("leaving", "../in.txt")
		p.build()
		p.release()
	},
	"a shallow reader after a tag": func(p *sourceProject) {
		p.addHistory()
		p.build()
		clone := p.clone("--depth=1")
		if a := p.verifyIn(clone); a.status == client.ExitDone || !strings.Contains(a.stdout, "--unshallow") {
			p.t.Errorf("a clone that lacks the build's history must get advice: %v", a)
		}
		files.GitIn(p.t, clone, "fetch", "--tags", "--unshallow")
		p.passes(p.verifyIn(clone))
	},
	"a release with an ignore file that only an upload reads": func(p *sourceProject) {
		p.write("src/.gavelignore.txt", "b.txt\n")
		p.release()
	},
	"an output in a directory": func(p *sourceProject) {
		p.set("command", `"mkdir -p more/deep; cat in.txt >more/deep/app"`)
		p.set("outputs", `["more/deep"]`)
		p.output = "more/deep/app"
		p.build()
		moved := p.wants(client.ExitDone, "verify", p.move("app"), "--source", ".")
		if !strings.HasPrefix(moved.stdout, "verified, but only as more/deep/app of job app:") {
			p.t.Errorf("the first line must name the path that the evidence has chosen: %v", moved)
		}
	},
	"another job's bytes in an output directory": func(p *sourceProject) {
		p.set("command", `"mkdir -p more; cat in.txt >more/app"`)
		p.set("outputs", `["more"]`)
		p.tables["jobs.debug"] = table{"command": `"mkdir -p gen; cat gen.txt >gen/app"`, "outputs": `["gen"]`}
		p.output = "more/app"
		p.build()
		p.wants(client.ExitDone, "run", "debug")
		check(p.t, os.Rename(p.at("gen/app"), p.at(p.output)))
		p.fails(p.verify())
	},
	"needs that are an empty file and a link": func(p *sourceProject) {
		p.addNeed()
		p.tables["jobs.gen"]["command"] = `"mkdir -p gen; touch gen/empty; ln -s ../in.txt gen/link"`
		p.tables["jobs.gen"]["outputs"] = `["gen/empty", "gen/link"]`
		p.build()
	},
	"a need that is an empty directory": func(p *sourceProject) {
		p.addNeed()
		p.tables["jobs.gen"]["command"] = `"mkdir -p gen"`
		p.build()
	},
	"a need of a need, in another dir": func(p *sourceProject) {
		p.addNeed()
		p.tables["jobs.gen"]["needs"] = `["first"]`
		p.tables["jobs.first"] = table{"dir": `"sub"`, "command": `"cat in.txt in.txt >more"`, "outputs": `["more"]`}
		p.build()
		p.passes(p.verify(p.prove(p.t.TempDir())...))
	},
	"a run at a release's tag": func(p *sourceProject) {
		p.addNeed()
		p.addRelease()
		p.commit()
		p.git("tag", "v1")
		p.run()
		p.passes(p.verify())
	},
	"a release with a pipeline, a need and reports": func(p *sourceProject) {
		p.limit()
		p.addNeed()
		p.set("command", `"cat in.txt | cat >app; echo done >build.log"`)
		p.set("reports", `["build.log"]`)
		p.addHistory()
		p.release()
	},
	"a release with an image, a download and packages": func(p *sourceProject) {
		p.set("dir", `"sub"`)
		p.set("image", "%q", p.images[0])
		p.set("fetch", "[%q]", p.download("a/one", "got.txt"))
		p.set("lock", `["requirements.txt"]`)
		p.release()
	},
	"a release with a submodule and CRLF": func(p *sourceProject) {
		p.addSubmodule()
		p.write(".gitattributes", "*.txt text eol=crlf\n")
		p.release()
	},
	"packages that the command's tool selects": func(p *sourceProject) {
		p.limit()
		p.set("command", `"cat in.txt >app; exit; pip install -r requirements.txt"`)
		p.build()
	},
	"the id of a test": func(p *sourceProject) {
		p.tables["jobs.test"] = table{"command": `"cat app >test.log"`, "needs": `["app"]`, "reports": `["test.log"]`}
		p.tables["jobs.lint"] = table{"command": `"cat in.txt"`}
		p.commit()
		var result struct {
			Jobs []struct{ Report client.Report }
		}
		check(p.t, json.Unmarshal([]byte(p.wants(client.ExitDone, "run", "test", "--json").stdout), &result))
		id := result.Jobs[len(result.Jobs)-1].Report.Build
		p.passes(p.gavel("verify", id, "--source", ".", "--job", "test"))
		p.fails(p.gavel("verify", id, "--source", ".", "--job", "lint"))
	},
	"the id of a submitted build whose second output is a job's": func(p *sourceProject) {
		p.commit()
		var report client.Report
		submitted := p.wants(client.ExitDone, "submit", "--json", "--output", "aaa", "--output", "app", ".", "--", "sh", "-c", "echo 1 >aaa; echo 2 >app")
		check(p.t, json.Unmarshal([]byte(submitted.stdout), &report))
		p.fails(p.gavel("verify", report.Build, "--source", "."))
	},
	"a moved file": func(p *sourceProject) {
		p.build()
		p.passes(p.gavel("verify", p.move("app"), "--source", "."))
	},
	"a renamed file": func(p *sourceProject) {
		p.tables["jobs.other"] = table{"command": `"cat gen.txt >more"`, "outputs": `["more"]`}
		p.build()
		file := p.move("program")
		p.wants(client.ExitDone, "verify", file, "--source", ".")
		p.wants(client.ExitDone, "verify", file, "--source", ".", "--job", "app")
		p.fails(p.gavel("verify", file, "--source", ".", "--job", "other"))
	},
	"two jobs have the file's name": func(p *sourceProject) {
		p.tables["jobs.other"] = table{"dir": `"sub"`, "command": `"cat gen.txt >app"`, "outputs": `["app"]`}
		p.build()
		file := p.move("app")
		p.wants(client.ExitUsage, "verify", file, "--source", ".")
		p.passes(p.gavel("verify", file, "--source", ".", "--job", "app"))
		p.fails(p.gavel("verify", file, "--source", ".", "--job", "other"))
	},
}

// testHonestFiles checks files of many kinds of projects and clones.
func (w *world) testHonestFiles(t *testing.T) {
	names := slices.Sorted(maps.Keys(honestFiles))
	sideBySide(t, names, func(t *testing.T, i int) {
		honestFiles[names[i]](w.newProject(t, t.TempDir(), fmt.Sprint("honest: ", names[i])))
	})
	t.Logf("%d honest projects", len(names))
}
