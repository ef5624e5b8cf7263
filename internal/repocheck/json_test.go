package repocheck

import (
	"fmt"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/compat"
)

// encoded are the types that commands print as JSON, and those that files are read into. The
// next release's listing is written from them. `lab odds`, `lab stake`, `lab clear`, `image add`,
// `image gc` and `worker rate` print maps, which cmd/gavel tests. `explain` prints a message of the protocol.
var encoded = []struct{ by, name string }{
	{"submit, status, cancel, download", "api/client.Report"},
	{"account deposit, account transfer, account payout", "cmd/gavel/account.moneyReport"},
	{"account payout list (each), account payout cancel, treasurer list (each)", "cmd/gavel/account.payoutReport"},
	{"account, account grant, account mint, account burn", "cmd/gavel/account.LedgerReport"},
	{"audit, audit export", "verify/audit.Report"},
	{"backup", "internal/node/backup.Head"},
	{"builds (each)", "api/client.Listed"},
	{"challenge", "cmd/gavel/proof.ChallengeReport"},
	{"ci list (each)", "api/client.CIRule"},
	{"cluster recover", "internal/recovery.Report"},
	{"cluster status", "cmd/gavel/cluster.ClusterReport"},
	{"cluster handover", "cmd/gavel/cluster.HandoverReport"},
	{"cluster invite --list (each)", "cmd/gavel/cluster.InvitationReport"},
	{"cluster rules", "cmd/gavel/cluster.RulesReport"},
	{"confirm", "api/client.Confirmed"},
	{"confirm FILE", "cmd/gavel/bazel.fileReport"},
	{"demo", "cmd/gavel/up.demoSummary"},
	{"diff", "api/client.DiffAnswer"},
	{"diff of two builds' actions", "cmd/gavel/builds.Difference"},
	{"diff --release", "internal/published.Report"},
	{"doctor", "cmd/gavel/doctor.report"},
	{"flaky (each)", "api/client.Flaky"},
	{"image list (each), image show", "cmd/gavel/image.ImageReport"},
	{"init", "cmd/gavel/builds.InitReport"},
	{"keys new, keys show", "cmd/gavel/keys.shownKey"},
	{"keys history (each), keys revoke, keys rotate", "cmd/gavel/keys.KeyHistoryReport"},
	{"keys token list (each)", "internal/reapi/tokenclient.Listed"},
	{"lab attack", "cmd/gavel/lab.attackReport"},
	{"lab attack --deviations", "cmd/gavel/lab.deviationsReport"},
	{"lab candle", "cmd/gavel/lab.candleReport"},
	{"lab clear", "internal/lab/cases.Result"},
	{"lab compare (each)", "cmd/gavel/lab.compareRow"},
	{"lab mechanisms (each)", "internal/lab.Measured"},
	{"lab simulate", "internal/lab.Report"},
	{"lease bid --up-to", "cmd/gavel/market.rebidReport"},
	{"lease list", "cmd/gavel/market.LeaseReport"},
	{"platform list", "cmd/gavel/bazel.listedPlatforms"},
	{"pool list (each), pool create, pool show, lease bid, lease lend, ticket buy", "cmd/gavel/market.poolReport"},
	{"pool show --case", "cmd/gavel/market.MarketCase"},
	{"pool verify (each)", "cmd/gavel/market.PoolCheck"},
	{"prove, verify FILE", "internal/proof/check.Report"},
	{"quote", "api/client.Quote"},
	{"rebuild", "cmd/gavel/rebuild.RebuildReport"},
	{"rebuild deb, rebuild gotoolchain", "cmd/gavel/rebuild.PublishedReport"},
	{"rebuild --release", "cmd/gavel/rebuild.Rebuilt"},
	{"rebuild --published", "cmd/gavel/rebuild.Answer"},
	{"recall", "cmd/gavel/proof.recallReport"},
	{"run", "cmd/gavel/jobs.Result"},
	{"run --list (each)", "cmd/gavel/jobs.listedJob"},
	{"statement", "cmd/gavel/proof.statementReport"},
	{"status without a build (each)", "api/client.Recent"},
	{"store status, store gc", "cmd/gavel/coordinator.StoreReport"},
	{"team list (each)", "api/client.Team"},
	{"team withdrawn (each)", "api/client.Fallen"},
	{"ticket list", "cmd/gavel/market.lotteryReport"},
	{"ticket list --draw", "cmd/gavel/market.ticketCase"},
	{"treasurer run (each)", "internal/money/payments.Event"},
	{"verify", "verify/dossier.Report"},
	{"verify of an invoice", "cmd/gavel/proof.invoiceReport"},
	{"version", "cmd/gavel/cli.builtFrom"},
	{"worker list (each)", "api/client.Worker"},
	{"an error, with --json", "cmd/gavel/commands.jsonError"},
	{"file of worker --config", "worker.Config"},
	{"file of coordinator --config", "coordinator.Config"},
	{"lines of treasurer run --bank: an answer", "internal/money/bank.answerLine"},
	{"lines of treasurer run --bank: a payment", "internal/money/bank.paymentLine"},
	{"file of lab clear", "internal/lab/cases.Case"},
	{"file of verify --policy", "verify/policy.policyFile"},
	{"file farm.json", "internal/farmdir.File"},
	{"file up.json", "internal/farmdir/newfarm.Settings"},
}

// renamed says where a type of encoded is today, if it has another name there. A type that
// moved and kept its name, but for its first letter's case, is found without a line here.
var renamed = map[string]string{}

// Programs that read what a command prints as JSON find every key that they know, with the
// same kind of value; and the files that people wrote for gavel have only keys that it knows.
func TestPromisedJSON(t *testing.T) {
	p, err := typed()
	if err != nil {
		t.Fatal(err)
	}
	list := func() (lines []string) {
		for _, e := range encoded {
			found := p.typesNamed(e.name)
			if len(found) != 1 {
				t.Fatalf("%d types are called %s", len(found), e.name)
			}
			for _, key := range jsonKeys(found[0], false) {
				lines = append(lines, fmt.Sprintf("%s: %s: %s", e.by, e.name, key))
			}
		}
		return lines
	}
	compat.Hold(t, ".", "json", list, func(t *testing.T, release string, lines []string) {
		compat.Announced(t, ".", p.brokenJSON(release, lines))
	})
}

var jsonLine = regexp.MustCompile(`^(.+): (\S+): (.+)$`)

// brokenJSON says which keys of a release's listing today's types do not have.
func (p *program) brokenJSON(release string, listing []string) []compat.Break {
	keys := map[string][]string{}
	by := map[string]string{}
	for _, line := range listing {
		part := jsonLine.FindStringSubmatch(line)
		if part == nil {
			return []compat.Break{{Text: "not a line of this listing: " + line}}
		}
		keys[part[2]] = append(keys[part[2]], part[3])
		by[part[2]] = part[1]
	}
	var broken []compat.Break
	for name, wanted := range keys {
		found := p.typesNamed(name)
		if len(found) == 0 {
			broken = append(broken, compat.Break{Name: by[name], Text: fmt.Sprintf("No type is called %s, which made the JSON of: %s. If it has another name now, add that to renamed in json_test.go.", name, by[name])})
			continue
		}
		var least []string // of several types with this name, the one that lacks least is meant
		for i, of := range found {
			today := jsonKeys(of, true)
			missing := slices.DeleteFunc(slices.Clone(wanted), func(key string) bool { return slices.Contains(today, key) })
			if i == 0 || len(missing) < len(least) {
				least = missing
			}
		}
		for _, key := range least {
			path, _, _ := strings.Cut(key, " ")
			broken = append(broken, compat.Break{Name: path, Text: fmt.Sprintf("The JSON of %s had this key at %s, and has not now: %s (%s)", by[name], release, key, name)})
		}
	}
	slices.SortFunc(broken, func(a, b compat.Break) int { return strings.Compare(a.Text, b.Text) })
	return broken
}

// typesNamed finds the type that is called like "api/client.Report", or else all types
// of gavel with that last part, in whatever package and case.
func (p *program) typesNamed(name string) []types.Type {
	if now := renamed[name]; now != "" {
		name = now
	}
	dot := strings.LastIndexByte(name, '.')
	if u := p.units["gavel/"+name[:dot]]; u != nil {
		if o, ok := u.types.Scope().Lookup(name[dot+1:]).(*types.TypeName); ok {
			return []types.Type{o.Type()}
		}
	}
	var found []types.Type
	for _, u := range p.units {
		if !u.ours() {
			continue
		}
		for _, other := range u.types.Scope().Names() {
			if o, ok := u.types.Scope().Lookup(other).(*types.TypeName); ok && strings.EqualFold(other, name[dot+1:]) {
				found = append(found, o.Type())
			}
		}
	}
	return found
}

// jsonKeys lists what encoding/json makes of a type: a line for each key with its path, its
// kind of value, and whether it may be absent. With every set, a key that is always there
// is also listed as one that may be absent: who expects that can read both.
func jsonKeys(of types.Type, every bool) []string {
	k := &keys{every: every, inside: map[string]bool{}}
	k.value("", of, "")
	slices.Sort(k.lines)
	return slices.Compact(k.lines)
}

type keys struct {
	every  bool
	lines  []string
	inside map[string]bool // types around this one, since a type may contain itself
}

func (k *keys) add(path, kind, absent string) {
	if path == "" {
		return
	}
	k.lines = append(k.lines, path+" "+kind+absent)
	if k.every && absent == "" {
		k.lines = append(k.lines, path+" "+kind+mayBeAbsent)
	}
}

const mayBeAbsent = ", may be absent"

func (k *keys) value(path string, of types.Type, absent string) {
	of = types.Unalias(pointee(of))
	switch {
	case has(of, "MarshalJSON") && has(of, "Verdict"): // the report of a check writes its fields, and its verdict
		k.add(strings.TrimPrefix(path+".verdict", "."), "string", "")
	case has(of, "MarshalJSON"):
		k.add(path, "written by its own method", absent)
		return
	case has(of, "MarshalText"):
		k.add(path, "string", absent)
		return
	}
	switch t := of.Underlying().(type) {
	case *types.Basic:
		kind := "number"
		if t.Info()&types.IsString != 0 {
			kind = "string"
		} else if t.Info()&types.IsBoolean != 0 {
			kind = "bool"
		}
		k.add(path, kind, absent)
	case *types.Slice:
		if b, ok := t.Elem().Underlying().(*types.Basic); ok && b.Kind() == types.Byte {
			k.add(path, "string", absent)
			return
		}
		k.add(path, "list", absent)
		k.value(path+"[]", t.Elem(), "")
	case *types.Array:
		k.add(path, "list", absent)
		k.value(path+"[]", t.Elem(), "")
	case *types.Map:
		k.add(path, "object", absent)
		k.value(path+"{}", t.Elem(), "")
	case *types.Struct:
		k.add(path, "object", absent)
		if name := typeText(of); !k.inside[name] {
			k.inside[name] = true
			k.fields(path, t)
			delete(k.inside, name)
		}
	default:
		k.add(path, "anything", absent)
	}
}

func (k *keys) fields(path string, s *types.Struct) {
	for i := range s.NumFields() {
		f := s.Field(i)
		name, options, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ",")
		inner, isStruct := pointee(f.Type()).Underlying().(*types.Struct)
		switch {
		case name == "-" && options == "":
			continue
		case f.Embedded() && name == "" && isStruct:
			k.fields(path, inner)
			continue
		case !f.Exported():
			continue
		case name == "":
			name = f.Name()
		}
		if path != "" {
			name = path + "." + name
		}
		absent := ""
		if strings.Contains(options, "omit") {
			absent = mayBeAbsent
		}
		if slices.Contains(strings.Split(options, ","), "string") {
			k.add(name, "string", absent)
			continue
		}
		k.value(name, f.Type(), absent)
	}
}

func has(of types.Type, method string) bool {
	found, _, _ := types.LookupFieldOrMethod(of, true, nil, method)
	_, ok := found.(*types.Func)
	return ok
}
