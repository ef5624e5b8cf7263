package repocheck

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/compat"
)

// documented are the packages that the user docs show. The names of all other packages may change freely.
var documented = []string{"gavel/api/client", "gavel/api/client/release", "gavel/api/refusal", "gavel/verify/dossier", "gavel/verify/audit"}

// A program that uses the documented packages of the last release still compiles.
func TestPromisedGoAPI(t *testing.T) {
	p, err := typed()
	if err != nil {
		t.Fatal(err)
	}
	list := func() []string {
		return slices.DeleteFunc(p.goAPI(false), func(line string) bool {
			pkg, _, _ := strings.Cut(line, ", ")
			return !slices.Contains(documented, pkg)
		})
	}
	compat.Hold(t, ".", "go", list, func(t *testing.T, release string, lines []string) {
		compat.Announced(t, ".", p.brokenGoAPI(release, lines))
	})
}

// isInternal says whether a path is one that no other module can import.
func isInternal(path string) bool { return strings.Contains("/"+path+"/", "/internal/") }

func (p *program) goAPI(every bool) []string {
	var lines []string
	for path, u := range p.units {
		if u.ours() && u.Name != "main" && !isInternal(path) {
			lines = append(lines, goAPI(u.types, every)...)
		}
	}
	slices.Sort(lines)
	return lines
}

var (
	typeName = regexp.MustCompile(`\bgavel/[\w/-]+\.\w+`)
	subject  = regexp.MustCompile(`^\S+, (?:method \(\S+\) \w+|type \w+\S* (?:struct|interface), (?:promoted )?\w+|\w+ \w+)`)
	// declared matches a line of a listing: the package's name, and then a type and its method, or a name and,
	// if that is a type, perhaps its member.
	declared = regexp.MustCompile(`^\S+/(\w+), (?:method \(\*?(\w+)\) (\w+)|\w+ (\w+)(?:(?:\[.*\])? (?:struct|interface), (?:promoted )?(\w+))?)`)
)

// brokenGoAPI says of each line of a release's listing that does not hold today what
// became of it.
func (p *program) brokenGoAPI(release string, listing []string) []compat.Break {
	today := map[string]bool{}
	bySubject := map[string]string{}
	for _, line := range p.goAPI(true) {
		today[line] = true
		bySubject[subject.FindString(line)] = line
	}
	var broken []compat.Break
	for _, line := range listing {
		path, rest, _ := strings.Cut(line, ", ")
		now := path + ", " + typeName.ReplaceAllStringFunc(rest, p.whereNow)
		if today[now] {
			continue
		}
		text := "This is missing since " + release + ": " + line
		if changed := bySubject[subject.FindString(line)]; changed != "" {
			text = "This changed since " + release + ": " + line + "\n\tIt is now: " + changed
		}
		m := declared.FindStringSubmatch(line)
		broken = append(broken, compat.Break{Name: strings.TrimSuffix(m[1]+"."+m[2]+m[4]+"."+m[3]+m[5], "."), Text: text})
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
