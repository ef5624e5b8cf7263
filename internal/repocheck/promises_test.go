package repocheck

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/promised"
)

// deliberate are lines of a listing that a later commit changed on purpose, and why no
// program breaks by it.
var deliberate = map[string]string{
	"gavel/lab/kit/farmtest, method (*Farm) Log(string, int64) gavel/lab/kit/farmtest.workerLog": "the result's type moved, and no program could name it",
	"gavel/verify/tlog, const MaxNoteBytes untyped int = 32768":                                  "longer notes are read",
	"gavel/raftfsm, const DataFormat untyped int = 9":                                            "it names the newest format, and every older one is read",
	"gavel/raftfsm, const DataFormat untyped int = 10":                                           "it names the newest format, and every older one is read",
	"gavel/raftfsm/build, const NewestRules gavel/raftfsm/build.Rules = 8":                       "it names the newest rules, and all older ones still count",
	"gavel/raftfsm/build, const NewestRules gavel/raftfsm/build.Rules = 9":                       "it names the newest rules, and all older ones still count",
	"gavel/raftfsm/build, const NewestRules gavel/raftfsm/build.Rules = 10":                      "it names the newest rules, and all older ones still count",
	"gavel/raftfsm, const DataFormat untyped int = 11":                                           "it names the newest format, and every older one is read",
	"gavel/raftfsm, const DataFormat untyped int = 12":                                           "it names the newest format, and every older one is read",
	"gavel/raftfsm, const DataFormat untyped int = 13":                                           "it names the newest format, and every older one is read",
	"gavel/raftfsm/build, const NewestRules gavel/raftfsm/build.Rules = 12":                      "it names the newest rules, and all older ones still count",
	"gavel/raftfsm/build, const TranscriptVersion untyped int = 2":                               "it names the newest version, and the older one is read",
	"gavel/raftfsm/build, const NewestRules gavel/raftfsm/build.Rules = 11":                      "it names the newest rules, and all older ones still count",

	"gavel/cmd/gavel/cli, const FarmUsage untyped string = \"which `FARM`: its directory, the --dir of gavel up or gavel cluster init, or its addresses, such as farm.example:7300 (default: $GAVEL_FARM, else ./farm, else that of gavel login)\"": "it is help for people, and its words may change",
}

// Whoever builds on gavel's packages can go on: each exported identifier is still there,
// and what compiled with it compiles.
func TestPromisedGoAPI(t *testing.T) {
	p, err := typed()
	if err != nil {
		t.Fatal(err)
	}
	promised.Hold(t, ".", "go", func() []string { return p.goAPI(false) }, func(t *testing.T, release string, lines []string) {
		for _, broken := range p.brokenGoAPI(release, lines) {
			t.Error(broken)
		}
	})
}

// generated is the protobuf code, whose promises are those of the wire.
const generated = "gavel/api/gavel/v1"

// isInternal says whether a path is one that no other module can import.
func isInternal(path string) bool { return strings.Contains("/"+path+"/", "/internal/") }

func (p *program) goAPI(every bool) []string {
	var lines []string
	for path, u := range p.units {
		if u.ours() && u.Name != "main" && path != generated && !isInternal(path) {
			lines = append(lines, goAPI(u.types, every)...)
		}
	}
	slices.Sort(lines)
	return lines
}

var (
	typeName = regexp.MustCompile(`\bgavel/[\w/-]+\.\w+`)
	subject  = regexp.MustCompile(`^\S+, (?:method \(\S+\) \w+|type \w+\S* (?:struct|interface), (?:promoted )?\w+|\w+ \w+)`)
)

// brokenGoAPI says of each line of a release's listing that does not hold today what
// became of it.
func (p *program) brokenGoAPI(release string, listing []string) []string {
	today := map[string]bool{}
	bySubject := map[string]string{}
	for _, line := range p.goAPI(true) {
		today[line] = true
		bySubject[subject.FindString(line)] = line
	}
	var broken []string
	for _, line := range listing {
		path, rest, _ := strings.Cut(line, ", ")
		now := path + ", " + typeName.ReplaceAllStringFunc(rest, p.whereNow)
		if today[now] || deliberate[line] != "" {
			continue
		}
		if changed := bySubject[subject.FindString(line)]; changed != "" {
			broken = append(broken, "This changed since "+release+": "+line+"\n\tIt is now: "+changed)
		} else {
			broken = append(broken, "This is missing since "+release+": "+line)
		}
	}
	return broken
}

// whereNow is the name of the type that a released name stands for today: a type that
// moved left an alias.
func (p *program) whereNow(name string) string {
	dot := strings.LastIndexByte(name, '.')
	u := p.units[name[:dot]]
	if u == nil {
		return name
	}
	if o := u.types.Scope().Lookup(name[dot+1:]); o != nil {
		now, _, _ := strings.Cut(typeText(o.Type()), "[")
		return now
	}
	return name
}
