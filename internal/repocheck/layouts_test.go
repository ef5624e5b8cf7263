package repocheck

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gavel/internal/testkit/compat"
)

// firstWithLayouts is the oldest release that has a listing of its layouts.
const firstWithLayouts = "0472053b"

// versioned names a type whose bytes are signed or hashed, and says where its version is.
type versioned struct {
	name, pkg, typ string
	// version is a pattern for the names of the package's constants that hold the version. For JSON it is the start of the type's URI.
	version string
}

// binaryLayouts are the records that have a version of their own. That version covers all records inside them.
var binaryLayouts = []versioned{
	{"transcript", "raftfsm/build", "Transcript", `^TranscriptVersion$`},
	{"command", "raftfsm/build", "Command", `^Version$`},
	{"proof", "internal/proof/lineage", "counted", `[vV]ersion$`},
	{"bundle of the log", "internal/proof/logarchive", "index", `^magic$`},
}

// jsonLayouts are the signed statements and the leaves of the log.
var jsonLayouts = []versioned{
	{"worker's provenance", "verify/attest", "statement", "gavel:build-type/"},
	{"summary", "verify/attest", "summaryStatement", "gavel:cluster/"},
	{"withheld command", "verify/attest", "withheldFile", "gavel.withheld/"},
	{"leaf of an epoch", "verify/logleaves", "Epoch", "gavel.epoch/"},
	{"leaf of a build", "verify/logleaves", "Build", "gavel.build/"},
	{"leaf of a key", "verify/logleaves", "Key", "gavel.key/"},
	{"leaf of a withdrawal", "verify/logleaves", "Withdrawal", "gavel.withdrawal/"},
	{"leaf of a handover", "verify/logleaves", "Handover", "gavel.handover/"},
	{"leaf of a roster", "verify/logleaves", "Roster", "gavel.roster/"},
	{"status list", "verify/logleaves", "Status", "gavel.status/"},
	{"signed status list", "verify/logleaves", "signedStatus", "gavel.status/"},
	{"statement of an action", "internal/proof/provenance", "statement", "gavel:action/"},
	{"statement of a file", "internal/proof/provenance", "statement", "gavel:file/"},
	{"statement of a release, external", "internal/proof/provenance", "releaseExternal", "gavel:release/"},
	{"statement of a release, internal", "internal/proof/provenance", "releaseInternal", "gavel:release/"},
	{"invoice", "internal/money/statement", "document", "gavel:invoice/"},
}

// protocolPackages define what the farm's parties sign and hash, such as the commands' payloads, rosters and direct answers. The
// version of their exported records is the number of the newest rules, and the version of a hash is its tag.
var protocolPackages = []string{
	"raftfsm", "raftfsm/auction", "raftfsm/beacon", "raftfsm/build", "raftfsm/draw", "raftfsm/escrow",
	"api", "api/action", "api/openid", "api/seal", "api/farmtls",
	"internal/proof/cirun", "internal/protocol/sideoutputs", "verify/attest", "verify/logleaves",
}

// layout is the form of one record, hash or JSON document under one version.
type layout struct{ version, form string }

// renamedPackages turns the names of packages in older listings into today's.
var renamedPackages = strings.NewReplacer("annex.Annex", "sideoutputs.Annex", "annex.Run", "sideoutputs.Run", "record evidence.", "record logleaves.")

// Rules 12 added fields to transcripts, which kept their version. So release 1997cb3f calls an honest transcript "not a canonical
// encoding", and cannot say that it needs an upgrade. Samples of older transcripts kept their bytes, so no golden file noticed.
func TestPromisedLayouts(t *testing.T) {
	p, err := typed()
	if err != nil {
		t.Fatal(err)
	}
	today := newTracer(t, p).layouts()
	list := func() (lines []string) {
		for _, name := range slices.Sorted(maps.Keys(today)) {
			lines = append(lines, name+"\t"+today[name].version+"\t"+today[name].form)
		}
		return lines
	}
	compat.HoldSince(t, ".", "layouts", firstWithLayouts, list, func(t *testing.T, release string, lines []string) {
		for _, line := range lines {
			if err := checkLayout(today, renamedPackages.Replace(line)); err != nil {
				t.Errorf("%v\n%s", err, fmt.Sprintf(layoutAdvice, release))
			}
		}
	})
}

const layoutAdvice = `The release %s would take such bytes for damaged or forged ones. Undo the change, or give the layout a new version and keep
reading the old one. A hash needs a new tag. If you have only renamed a private type, change its name in layouts_test.go.
See "Signed layouts" in docs/CONTRIBUTING.md.`

// checkLayout compares one line of a release's listing with today's layout.
func checkLayout(today map[string]layout, line string) error {
	parts := strings.Split(line, "\t")
	if len(parts) != 3 {
		return fmt.Errorf("not a line of this listing: %s", line)
	}
	name, released := parts[0], layout{parts[1], parts[2]}
	now, found := today[name]
	if !found {
		return fmt.Errorf("the signed layout %q is gone", name)
	}
	if now.version != released.version || now.form == released.form {
		return nil
	}
	was, is := strings.Split(released.form, separator), strings.Split(now.form, separator)
	change := "its order differs"
	if added, removed := without(is, was), without(was, is); len(added)+len(removed) > 0 {
		change = fmt.Sprintf("added %q, removed %q", added, removed)
	}
	return fmt.Errorf("the signed layout %q has changed, but its version is still %s: %s", name, now.version, change)
}

// without returns the items of a list that are left after each item of another list has taken one away.
func without(list, other []string) []string {
	list = slices.Clone(list)
	for _, item := range other {
		if at := slices.Index(list, item); at >= 0 {
			list = slices.Delete(list, at, at+1)
		}
	}
	return list
}

// layouts returns all of today's layouts by name.
func (tr *tracer) layouts() map[string]layout {
	all := map[string]layout{}
	for _, v := range binaryLayouts {
		version := tr.constants(v.pkg, v.version)
		for name, form := range tr.recordWithParts(tr.lookUp(v)) {
			all[strings.TrimSpace(v.name+" "+name)] = layout{version, form}
		}
	}
	for _, v := range jsonLayouts {
		all[v.name] = layout{tr.uris(v.pkg, v.version), strings.Join(jsonKeys(tr.lookUp(v), false), separator)}
	}
	rules := "rules " + tr.constants("raftfsm/build", `^NewestRules$`)
	hashes := map[string][]string{}
	for _, path := range protocolPackages {
		pkg := tr.load("gavel/" + path)
		for _, name := range pkg.types.Scope().Names() {
			o, isType := pkg.types.Scope().Lookup(name).(*types.TypeName)
			if isType && o.Exported() && !o.IsAlias() && codeMethod(o.Type()) != nil && !types.IsInterface(o.Type()) {
				all["record "+recordName(o.Type())] = layout{rules, tr.record(o.Type()).String()}
			}
		}
		pkg.addHashes(hashes)
	}
	for tag, forms := range hashes {
		slices.Sort(forms)
		all["hash "+tag] = layout{"the tag " + tag, strings.Join(slices.Compact(forms), separator+"or"+separator)}
	}
	return all
}

func (tr *tracer) lookUp(v versioned) types.Type {
	o := tr.load("gavel/" + v.pkg).types.Scope().Lookup(v.typ)
	if o == nil {
		tr.t.Fatalf("%s has no type %s. Write the new name of the layout %q into layouts_test.go", v.pkg, v.typ, v.name)
	}
	return o.Type()
}

// constants returns the values of a package's constants whose names match a pattern.
func (tr *tracer) constants(path, pattern string) string {
	scope, matches := tr.load("gavel/"+path).types.Scope(), regexp.MustCompile(pattern).MatchString
	var values []string
	for _, name := range scope.Names() {
		if c, ok := scope.Lookup(name).(*types.Const); ok && matches(name) {
			values = append(values, c.Val().ExactString())
		}
	}
	return tr.versionOf(path, pattern, values)
}

// uris returns the strings in a package's source that have a prefix and a version behind it.
func (tr *tracer) uris(path, prefix string) string {
	matches := regexp.MustCompile("^" + regexp.QuoteMeta(prefix) + `v\d+/?$`).MatchString
	var values []string
	for e := range tr.load("gavel/" + path).info.Types {
		if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			if text, err := strconv.Unquote(literal.Value); err == nil && matches(text) {
				values = append(values, text)
			}
		}
	}
	return tr.versionOf(path, prefix, values)
}

func (tr *tracer) versionOf(path, sought string, values []string) string {
	if len(values) == 0 {
		tr.t.Fatalf("%s has no version that matches %s. Write the version's new place into layouts_test.go", path, sought)
	}
	slices.Sort(values)
	return strings.Join(slices.Compact(values), ", ")
}
