package e2e

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gavel/internal/project/jobfile"
)

// kind is a job before its change.
type kind struct {
	name  string
	shape func(p *sourceProject)
}

// limited is the kind for which most changes leave the action as it is.
const limited = "inputs without git"

var kinds = []kind{
	{limited, (*sourceProject).limit},
	{"plain", func(*sourceProject) {}},
	{"inputs", func(p *sourceProject) { p.set("inputs", `["/in.txt", "/src"]`) }},
	{"without git", func(p *sourceProject) { p.set("git", "false") }},
	{"dir", func(p *sourceProject) { p.set("dir", `"sub"`) }},
	{"dir without git", func(p *sourceProject) { p.set("dir", `"sub"`); p.set("git", "false") }},
	{"needs", func(p *sourceProject) { p.limit(); p.addNeed() }},
	{"matrix", func(p *sourceProject) {
		p.limit()
		p.set("matrix", `{ v = ["1", "2"] }`)
		p.set("command", `"cat in.txt >app-{matrix.v}"`)
		p.set("outputs", `["app-{matrix.v}"]`)
		p.output = "app-1"
	}},
	{"pinned image", func(p *sourceProject) { p.limit(); p.set("image", "%q", p.images[0]) }},
	{"named image", func(p *sourceProject) { p.limit(); p.set("image", `"tools:0"`) }},
	{"variable", func(p *sourceProject) { p.limit(); p.set("env", `{ MODE = "debug" }`) }},
	{"download", func(p *sourceProject) { p.limit(); p.set("fetch", "[%q]", p.download("a/one", "got.txt")) }},
	{"packages", func(p *sourceProject) { p.limit(); p.set("lock", `["requirements.txt"]`) }},
	{"packages of a dir", func(p *sourceProject) {
		p.set("dir", `"sub"`)
		p.set("git", "false")
		p.set("lock", `["requirements.txt"]`)
	}},
}

// change is what the next commit does to a project.
type change struct {
	name  string // for a field, its key and then other words
	apply func(p *sourceProject)
	// about lists the kinds for which every run tries the change. By default that is the kind `limited`.
	about []string
	// open lists the kinds, or "*", for which the change alters only a part of the action that a step may fill in. The list of
	// those parts is in internal/proof/check/derive.go.
	open []string
}

func (c change) isOpen(k kind) bool {
	return slices.Contains(c.open, k.name) || slices.Contains(c.open, "*")
}

func setting(key, value string) change {
	return change{name: key + " = " + value, apply: func(p *sourceProject) { p.set(key, "%s", value) }}
}

func removing(key string, about ...string) change {
	return change{name: key + " is removed", apply: func(p *sourceProject) { delete(p.tables["jobs.app"], key) }, about: about}
}

func limiting(key, value string) change {
	c := setting(key, value)
	c.open = []string{"*"}
	return c
}

// paying sets a field that needs a pool with prices.
func paying(key, value string) change {
	return change{name: key + " = " + value, apply: func(p *sourceProject) {
		p.set("pool", "%q", pricedPool)
		p.set(key, "%s", value)
	}}
}

// opening is `on` for kinds for which the change is open.
func (c change) opening(open ...string) change {
	c.about, c.open = append(c.about, open...), open
	return c
}

func (c change) on(about ...string) change {
	c.about = about
	return c
}

// appending adds text to a field's value, before its last character.
func appending(name, key, text string) change {
	return change{name: name, apply: func(p *sourceProject) {
		old := p.tables["jobs.app"][key]
		p.set(key, "%s%s%s", old[:len(old)-1], text, old[len(old)-1:])
	}}
}

// releasing adds a table [release] with these keys and values. An empty value removes its key.
func releasing(pairs ...string) change {
	return change{name: "release." + pairs[0], apply: func(p *sourceProject) {
		p.addRelease()
		for pair := range slices.Chunk(pairs, 2) {
			p.tables["release"][pair[0]] = pair[1]
			if pair[1] == "" {
				delete(p.tables["release"], pair[0])
			}
		}
	}}
}

var someID = `"` + strings.Repeat("12", 32) + `"`

// unrelated changes nothing but the commit and the bytes of gavel.toml.
var unrelated = change{name: "another job is added", apply: func(p *sourceProject) { p.tables["jobs.other"] = table{"command": `"true"`} }}

var fieldChanges = []change{
	appending("command gets a word", "command", "; true"),
	appending("command gets a pipeline", "command", "; cat in.txt | cat"),
	{name: "command becomes a list", apply: func(p *sourceProject) { p.set("command", `["sh", "-ec", %s]`, p.tables["jobs.app"]["command"]) }},
	{name: "dir has the same files", about: []string{"dir without git"}, apply: func(p *sourceProject) {
		old := p.at(p.output)
		p.set("dir", `"twin"`)
		check(p.t, os.Rename(old, p.at(p.output)))
		if gen := p.tables["jobs.gen"]; gen != nil {
			gen["dir"] = `"twin"`
		}
	}},
	{name: "needs gets a job", apply: (*sourceProject).addNeed},
	removing("needs", "needs"),
	{name: "needs has a job with another command", about: []string{"needs"}, apply: func(p *sourceProject) {
		p.addNeed()
		p.tables["jobs.gen"]["command"] = strings.Replace(p.tables["jobs.gen"]["command"], "mkdir", "true; mkdir", 1)
	}},
	{name: "needs gets a job without outputs", apply: func(p *sourceProject) {
		p.tables["jobs.lint"] = table{"command": `"true"`, "git": "false", "inputs": `["/in.txt"]`}
		p.set("needs", `["lint"]`)
	}},
	setting("matrix", `{ v = ["1"] }`).on("matrix"),
	{name: "exclude removes another combination", about: []string{"matrix"}, apply: func(p *sourceProject) {
		p.set("matrix", `{ v = ["1", "2"] }`)
		p.set("exclude", `[{ v = "2" }]`)
	}},
	setting("manual", "true"),
	setting("own-version", "true"),
	{name: "outputs gets a path", apply: func(p *sourceProject) {
		more := strings.Replace(strings.Trim(p.tables["jobs.app"]["outputs"], `["]`), "app", "app-more", 1)
		appending("", "outputs", `, "`+more+`"`).apply(p)
		appending("", "command", "; touch "+more).apply(p)
	}},
	{name: "reports gets a path", apply: func(p *sourceProject) {
		p.set("reports", "%s", strings.Replace(p.tables["jobs.app"]["outputs"], `"]`, `.log"]`, 1))
	}},
	{name: "image is another digest", about: []string{"pinned image", "named image"}, apply: func(p *sourceProject) { p.set("image", "%q", p.images[1]) }},
	{name: "image is the first digest", about: []string{"named image"}, apply: func(p *sourceProject) { p.set("image", "%q", p.images[0]) }},
	setting("image", `"tools:1"`).on(limited).opening("named image", "pinned image"),
	removing("image", "pinned image", "named image"),
	setting("env", `{ MODE = "fast" }`).on("variable", "packages", "pinned image"),
	setting("env", `{ PIP_NO_INDEX = "0" }`).on("packages"),
	setting("env", `{ MODE = "image" }`).on("pinned image"),
	removing("env", "variable"),
	{name: "env moves to the defaults", about: []string{"variable"}, apply: func(p *sourceProject) {
		delete(p.tables["jobs.app"], "env")
		p.tables["defaults"] = table{"env": `{ MODE = "debug" }`}
	}},
	setting("lock", `["requirements-dev.txt"]`).on("packages", "packages of a dir", "dir without git"),
	setting("lock", "[]").on("packages", "packages of a dir"),
	removing("lock", "packages", "packages of a dir"),
	{name: "fetch has another file", about: []string{"download", "packages"}, apply: func(p *sourceProject) { p.set("fetch", "[%q]", p.download("a/two", "got.txt")) }},
	{name: "fetch has another path", about: []string{"download"}, apply: func(p *sourceProject) { p.set("fetch", "[%q]", p.download("a/one", "src/got.txt")) }},
	{name: "fetch has another address", about: []string{"download"}, apply: func(p *sourceProject) { p.set("fetch", "[%q]", p.download("b/one", "got.txt")) }},
	removing("fetch", "download"),
	setting("inputs", `["/in.txt"]`),
	setting("inputs", `["/in.txt", "/src", "/notes.txt"]`),
	setting("inputs", `["/in.txt", "/src/*"]`),
	setting("inputs", `["*"]`).on("dir without git"),
	removing("inputs"),
	setting("git", "true"),
	setting("git", "false").on("inputs"),
	limiting("timeout", `"7m"`), limiting("memory", `"1GiB"`), limiting("cpus", "1"), limiting("disk", `"1GiB"`), limiting("pids", "300"),
	setting("pool", strconv.Quote(pricedPool)),
	setting("warm", `["/tmp/cache"]`).on(limited, "without git"), setting("validators", "2"), setting("verify", `"100%"`), setting("vary", `["umask"]`), setting("on-unverified", `"warn"`),
	paying("max-price", "9"), paying("budget", "90"), setting("expect-time", `"2s"`), setting("cache", "false"),

	releasing("jobs", `"app"`), releasing("farm", someID), releasing("account", someID), releasing("recoveries", "["+someID+"]"),
	releasing("repository", `"https://example.org/a/b"`, "workflow", `"a.yml"`, "account", ""),
	releasing("workflow", `"b.yml"`, "repository", `"https://example.org/a/b"`, "account", ""),
	releasing("images", `["docker://example.org/tools:1"]`), releasing("recipe", fmt.Sprint(jobfile.NewestRecipe)), releasing("log", `"https://log.example"`),
	releasing("flat", "true"), releasing("names", `"{stem}-{job}{ext}"`, "flat", "true"), releasing("vary-clock", "true"),
}

func writing(name, file, content string) change {
	return change{name: name, apply: func(p *sourceProject) { p.write(file, content) }}
}

func linking(name, file, target string) change {
	return change{name: name, apply: func(p *sourceProject) { p.link(file, target) }}
}

var fileChanges = []change{
	{name: "an empty commit", apply: func(*sourceProject) {}, about: []string{"plain", "without git"}},
	writing("an input changes", "src/a.txt", "other\n"),
	writing("an input gets CRLF", "src/a.txt", "a\r\n"),
	writing("an input is added", "src/new/c.txt", "c"),
	writing("an empty input is added", "src/empty", ""),
	writing("another file changes", "notes.txt", "other").on("dir without git"),
	writing("the input of a need changes", "gen.txt", "other").on("needs"),
	writing("an ignored file changes", "src/hidden.txt", "other"),
	{name: "an input is removed", apply: func(p *sourceProject) { p.remove("src/b.txt") }},
	{name: "an input is renamed", apply: func(p *sourceProject) { check(p.t, os.Rename(p.at("src/b.txt"), p.at("src/c.txt"))) }},
	{name: "an input becomes a directory", apply: func(p *sourceProject) { p.remove("src/b.txt"); p.write("src/b.txt/b.txt", "b\n") }},
	{name: "an input becomes executable", apply: func(p *sourceProject) { check(p.t, os.Chmod(p.at("src/b.txt"), 0o755)) }},
	{name: "an input is no longer executable", apply: func(p *sourceProject) { check(p.t, os.Chmod(p.at("src/tool"), 0o644)) }},
	{name: "an empty directory is added", about: []string{"without git"}, apply: func(p *sourceProject) { p.write("src/void/", "") }},
	linking("a link gets another target", "src/link", "b.txt"),
	linking("an input becomes a link", "src/b.txt", "a.txt"),
	linking("a link leads to a directory", "src/here", "."),
	linking("a link leads nowhere", "src/dangling", "gone"),
	linking("a link leads to a file that is no input", "src/notes", "../notes.txt"),
	linking("a link leads out", "src/out", "../../../elsewhere"),
	{name: "a link becomes a file with its target's name", apply: func(p *sourceProject) { p.remove("src/link"); p.write("src/link", "a.txt") }},
	{name: "a link becomes a copy", apply: func(p *sourceProject) { p.remove("src/link"); p.write("src/link", "a\n") }},
	writing("gavelignore hides an input", ".gavelignore", "hidden.txt\nb.txt\n"),
	writing("gavelignore shows a file", ".gavelignore", ""),
	writing("gavelignore hides another file", ".gavelignore", "hidden.txt\nnotes.txt\n"),
	writing("gavelignore of a subdirectory shows a file", "src/.gavelignore", "!hidden.txt\n.gavelignore\n"),
	writing("gavelignore has the name that Windows gives", "src/.gavelignore.txt", "b.txt\n"),
	writing("gitignore names a committed input", "src/.gitignore", "b.txt\n"),
	{name: "a lock file changes", about: []string{"packages", "packages of a dir"}, apply: func(p *sourceProject) { p.write("requirements.txt", p.pypi.Locked("hello", "2.0")) }},
	writing("a lock file that is not used changes", "requirements-dev.txt", "").on("packages"),
}

func TestEachFieldHasAChange(t *testing.T) {
	keys, ofRelease := jobfile.Keys()
	for _, key := range ofRelease {
		keys = append(keys, "release."+key)
	}
	for _, key := range keys {
		if !slices.ContainsFunc(fieldChanges, func(c change) bool { return strings.Fields(c.name)[0] == key }) {
			t.Errorf("no case changes the field %s of gavel.toml: add one to fieldChanges", key)
		}
	}
}
