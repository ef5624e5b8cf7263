package operating

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"gavel/api/client"
	"gavel/coordinator/webui"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// Groups of identities. everybody has the order of the tables' columns.
const (
	unadmitted = "opened outsider dropped job" // accounts that are no members
	accounts   = unadmitted + " other owner worker builder coordinator admin"
	anyKey     = "stranger " + accounts
	everybody  = "none expired foreign forged revoked stranger opened outsider dropped token login job other owner worker builder coordinator admin"
	requesters = "opened outsider dropped other owner"
	imagers    = requesters + " admin"
	uploaders  = imagers + " job"
	bazel      = " token"            // adds the token for Bazel to a group
	readers    = accounts + " login" // of the pages
	nobody     = ""

	// shutOut are the identities that a private farm refuses, except for the rows of openOnAPrivateFarm.
	shutOut = "stranger token login " + unadmitted
)

// served says whom a route, a method, or every method of a service must serve on a farm with prices. All others must be refused.
var served = map[string]string{
	"Health": everybody, "Farm.Info": everybody, "Capabilities": everybody,
	"Farm.Keys": "revoked " + anyKey,

	// The public log has these too.
	"Farm.GetBuild": anyKey, "Farm.WatchBuild": anyKey, "Farm.ListBuilds": anyKey, "Farm.Accounts": anyKey,
	"Farm.Cluster": anyKey, "Farm.Workers": anyKey, "Farm.Pools": anyKey, "Farm.Self": anyKey,

	"Farm.Send: cancel": "owner admin", "Farm.Send: mint": "admin", "Farm.Send: admit": "admin", "Farm.Send: revoke": "admin",
	"Farm.Send: heartbeat": "builder", "Farm.Send: complain": "coordinator", "Farm.Send: tickets": requesters,

	"Books": accounts, // the caller's own part

	"Tokens": anyKey, // the caller's own, and the coordinator's certificate

	"Demand": anyKey, // it counts only for an account with a build under way

	"Farm.Work": anyKey, // the caller's own assignments

	"Farm.AppendLog": "builder", "Farm.Deliver": "builder", "Farm.DeliverEarly": "builder", "Farm.GiveReason": "builder",
	"Farm.ReadLog": "owner", "Farm.Attestations": "owner coordinator", "Farm.Rename": accounts,
	"Farm.PutImage": imagers, "Farm.RemoveImage": imagers, "Farm.CollectImages": imagers, "Farm.Images": anyKey,
	"Registries.Resolve": uploaders, "Registries.Allowed": uploaders, "Registries.Allow": "admin",
	"Node": "coordinator", "Mirror": "coordinator", "Vitals": "coordinator", "Membership": "coordinator",
	"Membership.Welcome": nobody, // but a coordinator that is joining
	"Membership.Backup":  "coordinator admin",
	"Store":              "coordinator admin",

	"History.Rosters": everybody, "History.Published": accounts,
	"Jobs.Rules": "admin", "Jobs.Reserved": nobody, "Jobs.Exchange": nobody, // but a job with an OpenID token

	"ContentAddressableStorage.FindMissingBlobs": "owner", "ContentAddressableStorage.BatchReadBlobs": "owner",
	"ContentAddressableStorage.GetTree": "owner", "ContentAddressableStorage.BatchUpdateBlobs": uploaders + bazel,
	"ByteStream.Read": "owner", "ByteStream.QueryWriteStatus": "owner", "ByteStream.Write": uploaders + bazel,
	"ActionCache.GetActionResult": accounts + bazel, "ActionCache.UpdateActionResult": bazel,
	"Fetch": anyKey + bazel, "Push": uploaders + bazel, // Fetch finds only what the caller or its team can read
	"Execution": bazel, "Operations": bazel, "PublishBuildEvent": bazel,
	"Invocations.Names": accounts, "Invocations.Note": accounts, "Invocations.Sharing": accounts, "Invocations.Pass": "coordinator",
	"Direct.Fallen": accounts, "Direct.FallenHere": "coordinator", "Direct.Serve": nobody, // but a worker of a private pool
	"Answers.Given": accounts, "Answers.Record": accounts, "Answers.Teams": accounts, "Answers.GivenHere": "coordinator",
	"Answers.Note": accounts, "Answers.Invocation": accounts, "Answers.Copy": "coordinator", "Answers.InvocationHere": "coordinator",
	"Provenance": accounts,                                                              // about the steps that the caller may read
	"Lineage":    anyKey, "Lineage.Recall": accounts, "Lineage.Answered": "coordinator", // what a stranger is told is in the public log
	"Claims.Renew": accounts, "Claims.Decide": "coordinator",
	"RunTimes.Recall": accounts, "RunTimes.Report": accounts, "RunTimes.Pass": "coordinator",
	"Builds.Recent": accounts, "Builds.Watch": accounts,
	"Window.Login": accounts, "Window.Held": "coordinator",

	"Explainer": "owner", // and its team, about an invocation

	"/": everybody, "GET /static/{file}": everybody, "GET /check": everybody, "GET /check/header": everybody, "GET /build/{id}/dossier": everybody,
	"GET /login": everybody, "POST /login": accounts, "POST /logout": everybody,
	"GET /build/{id}/log": "owner", "GET /build/{id}/inputs": "owner", "GET /build/{id}/difference": "owner",
	"GET /build/{id}/outputs": "owner builder", // the list of files that the builder has uploaded
	"GET /account":            readers,         // each reader sees its own account
	"GET /bazel/{invocation}": readers, "GET /bazel/{invocation}/console": readers, "GET /bazel/{invocation}/action/{key}": readers,
	"GET /build/{id}/attestation/{worker}": "owner coordinator",
}

// pages are the routes that a farm with prices shows to everybody, and a farm that was founded as private only after a login.
var pages = []string{
	"GET /{$}", "GET /builds", "GET /build/{id}", "GET /build/{id}/action/{row}", "GET /check/file/{sha256}",
	"GET /workers", "GET /worker/{worker}", "GET /trends", "GET /market", "GET /pool/{name}", "GET /ledger", "GET /runs", "GET /bazel",
}

// openOnAPrivateFarm are the rows in which a private farm serves those of shutOut as a farm with prices does.
var openOnAPrivateFarm = []string{
	"Health", "Capabilities", "Farm.Info", "Farm.Self", "Farm.Work", "History.Rosters",
	"GET /static/{file}", "GET /check", "GET /check/header", "GET /login", "POST /logout",
}

// openWithTheLog are the further rows of that sort once the admin has published the log.
var openWithTheLog = []string{
	"/", "GET /build/{id}/dossier", "Farm.Accounts", "Farm.GetBuild", "Farm.Keys", "Farm.ListBuilds", "Farm.Pools", "Farm.WatchBuild",
	"Farm.Workers", "History.Published", "Lineage.Evidence", "Lineage.Producers",
}

// kind is a kind of farm.
type kind string

const (
	priced    kind = "a farm with prices"
	private   kind = "a private farm"
	published kind = "a private farm with a public log"
	both      kind = "a farm with both" // a private farm that has added a pool with prices
)

// wanted returns whom a row must serve on a kind of farm. known is false if nobody has written that down.
func wanted(on kind, name string) (who []string, known bool) {
	service, _, _ := strings.Cut(name, ".")
	text, known := served[name]
	if !known {
		text, known = served[service]
	}
	if slices.Contains(pages, name) {
		text, known = readers, true
		if on == priced {
			text = everybody
		}
	}
	if name == "Direct.Serve" && on != priced {
		text = "worker builder"
	}
	who = strings.Fields(text)
	open := slices.Contains(openOnAPrivateFarm, name) || slices.Contains(openOnAPrivateFarm, service) || on == published && slices.Contains(openWithTheLog, name)
	if (on == private || on == published) && !open {
		if text == everybody { // the log's files, which then need a login
			who = strings.Fields(readers)
		}
		who = without(who, shutOut)
	}
	return who, known
}

func without(who []string, those string) []string {
	return slices.DeleteFunc(slices.Clone(who), func(identity string) bool { return slices.Contains(strings.Fields(those), identity) })
}

// methods returns every method of every service that is linked into gavel.
func methods() (all []protoreflect.MethodDescriptor) {
	protoregistry.GlobalFiles.RangeFiles(func(file protoreflect.FileDescriptor) bool {
		for s := range file.Services().Len() {
			list := file.Services().Get(s).Methods()
			for m := range list.Len() {
				all = append(all, list.Get(m))
			}
		}
		return true
	})
	slices.SortFunc(all, func(a, b protoreflect.MethodDescriptor) int { return strings.Compare(nameOf(a), nameOf(b)) })
	return all
}

func nameOf(m protoreflect.MethodDescriptor) string {
	return fmt.Sprintf("%s.%s", m.Parent().Name(), m.Name())
}

// row says whom a method or a route has served.
type row struct {
	name   string
	served []string
}

// table calls every method and route with every identity, and checks the answers.
func (c *callers) table(on kind) (rows []row) {
	c.catchUp()
	c.logAllIn()
	try := func(name string, ours bool, call func(identity string) answer) {
		want, known := wanted(on, name)
		if !known {
			if a := call("owner"); !a.absent || ours {
				c.t.Errorf("nobody has written down whom %s serves", name)
			}
			return
		}
		r := row{name: name}
		for identity := range strings.FieldsSeq(everybody) {
			a := call(identity)
			if should := slices.Contains(want, identity); a.served != should || a.absent {
				c.t.Errorf("%s: %s serves %s: %v, want %v; it says %s", on, name, identity, a.served, should, a.text)
			}
			if a.served {
				r.served = append(r.served, identity)
			}
		}
		rows = append(rows, r)
	}
	for _, m := range methods() {
		if nameOf(m) != "Farm.Send" {
			try(nameOf(m), m.ParentFile().Package() == "gavel.v1", func(identity string) answer { return c.call(identity, m, c.request(m)) })
			continue
		}
		for _, command := range c.commands() {
			try("Farm.Send: "+command.Type.String(), true, func(identity string) answer { return c.call(identity, m, c.signed(identity, command)) })
		}
	}
	for _, route := range slices.Sorted(slices.Values(webui.Routes())) { // POST /logout comes last, and ends the logins
		try(route, true, func(identity string) answer { return c.visit(identity, route) })
	}
	return rows
}

// Every method and route of a running farm is called with every identity, on each kind of farm. A new one fails this
// test until somebody has written down whom it serves.
func TestEveryMethodRefusesWhomItShould(t *testing.T) {
	var onPriced, onPrivate, onBoth []row
	t.Run("farms", func(t *testing.T) {
		t.Run("with prices", func(t *testing.T) {
			t.Parallel()
			onPriced = newCallers(t, "--workers", "6").table(priced)
		})
		t.Run("private, with a public log", func(t *testing.T) {
			t.Parallel()
			newCallers(t, "--private", "--public-log", "--workers", "3").table(published)
		})
		t.Run("private, then with both", func(t *testing.T) {
			t.Parallel()
			c := newCallers(t, "--private", "--workers", "3")
			onPrivate = c.table(private)
			c.farm.Cli(client.ExitDone, "pool", "create", "spare", "--lane", "spot")
			onBoth = c.table(both)
		})
	})
	if t.Failed() || onPriced == nil || onBoth == nil { // -run may have chosen one farm
		return
	}
	// The manual has the whole table once, and of the other farms the rows that differ.
	wantTables(t, onPriced, differing(onBoth, onPriced, nobody), differing(onPrivate, onBoth, shutOut))
}

// differing returns the rows that are not those of base with some identities refused.
func differing(rows, base []row, refused string) (other []row) {
	for i, r := range rows {
		if !slices.Equal(r.served, without(base[i].served, refused)) {
			other = append(other, r)
		}
	}
	return other
}

func markdown(rows []row) string {
	who := strings.Fields(everybody)
	text := "| method | " + strings.Join(who, " | ") + " |\n" + strings.Repeat("| --- ", len(who)+1) + "|\n"
	for _, r := range rows {
		text += "| " + r.name
		for _, identity := range who {
			text += map[bool]string{true: " | yes", false: " | –"}[slices.Contains(r.served, identity)]
		}
		text += " |\n"
	}
	return text
}

// wantTables compares the tables of methods in docs/spec/ACCESS.md with these, in their order.
func wantTables(t *testing.T, tables ...[]row) {
	path := filepath.Join(farmtest.Root(t), "docs", "spec", "ACCESS.md")
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	prose := regexp.MustCompile(`(?m)^\| method \|.*\n(\|.*\n)*`).Split(string(page), -1)
	if len(prose) != len(tables)+1 {
		t.Fatalf("docs/spec/ACCESS.md has %d tables of methods, want %d", len(prose)-1, len(tables))
	}
	want := prose[0]
	for i, rows := range tables {
		want += markdown(rows) + prose[i+1]
	}
	if files.Updating() {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Error("docs/spec/ACCESS.md has other tables: run this test with -update")
	}
}
