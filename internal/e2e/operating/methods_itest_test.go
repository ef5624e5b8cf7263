//go:build itest

package operating

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// Groups of identities, in the order of the table's columns.
const (
	accounts  = "other owner worker builder coordinator admin"
	anyKey    = "stranger " + accounts
	everybody = "none expired foreign forged revoked " + anyKey
	uploaders = "other owner admin"
	nobody    = ""
)

// served says whom a method, or every method of a service, must serve. All others must be refused.
var served = map[string]string{
	"Health": everybody, "Farm.Info": everybody, "Capabilities": everybody,
	"Farm.Keys": "revoked " + anyKey,

	// The public log has these too.
	"Farm.GetBuild": anyKey, "Farm.WatchBuild": anyKey, "Farm.ListBuilds": anyKey, "Farm.Accounts": anyKey,
	"Farm.Cluster": anyKey, "Farm.Workers": anyKey, "Farm.Pools": anyKey, "Farm.Self": anyKey,

	"Farm.Send: cancel": "owner admin", "Farm.Send: mint": "admin", "Farm.Send: admit": "admin", "Farm.Send: revoke": "admin",
	"Farm.Send: heartbeat": "builder", "Farm.Send: complain": "coordinator", "Farm.Send: tickets": "other owner",

	"Books": accounts, // the caller's own part

	"Tokens": anyKey, // the caller's own, and the coordinator's certificate

	"Demand": anyKey, // it counts only for an account with a build under way

	"Farm.Work": anyKey, // the caller's own assignments

	"Farm.AppendLog": "builder", "Farm.Deliver": "builder", "Farm.DeliverEarly": "builder", "Farm.GiveReason": "builder",
	"Farm.ReadLog": "owner", "Farm.Attestations": "owner coordinator", "Farm.Rename": accounts,
	"Farm.PutImage": uploaders, "Farm.RemoveImage": uploaders, "Farm.CollectImages": uploaders, "Farm.Images": anyKey,
	"Registries.Resolve": uploaders, "Registries.Allowed": uploaders, "Registries.Allow": "admin",
	"Node": "coordinator", "Mirror": "coordinator", "Vitals": "coordinator", "Membership": "coordinator",
	"Membership.Welcome": nobody, // but a coordinator that is joining
	"Membership.Backup":  "coordinator admin",
	"Store":              "coordinator admin",

	"History.Rosters": everybody, "History.Published": accounts,
	"Jobs.Rules": "admin", "Jobs.Reserved": nobody, "Jobs.Exchange": nobody, // but a job with an OpenID token

	"ContentAddressableStorage.FindMissingBlobs": "owner", "ContentAddressableStorage.BatchReadBlobs": "owner",
	"ContentAddressableStorage.GetTree": "owner", "ContentAddressableStorage.BatchUpdateBlobs": uploaders,
	"ByteStream.Read": "owner", "ByteStream.QueryWriteStatus": "owner", "ByteStream.Write": uploaders,
	"ActionCache.GetActionResult": accounts, "ActionCache.UpdateActionResult": nobody,
	"Fetch": anyKey, "Push": uploaders, // Fetch finds only what the caller or its team can read
	"Execution": nobody, "Operations": nobody, "PublishBuildEvent": nobody,
	"Invocations.Names": accounts, "Invocations.Note": accounts, "Invocations.Sharing": accounts, "Invocations.Pass": "coordinator",
	"Direct.Fallen": accounts, "Direct.FallenHere": "coordinator", "Direct.Serve": nobody, // but a worker of a private pool
	"Answers.Given": accounts, "Answers.Record": accounts, "Answers.Teams": accounts, "Answers.GivenHere": "coordinator",
	"Answers.Note": accounts, "Answers.Invocation": accounts, "Answers.Copy": "coordinator", "Answers.InvocationHere": "coordinator",
	"Provenance": accounts,                                                              // about the steps that the caller may read
	"Lineage":    anyKey, "Lineage.Recall": accounts, "Lineage.Answered": "coordinator", // what a stranger is told is in the public log
	"Claims.Renew": accounts, "Claims.Decide": "coordinator",
	"Builds.Recent": accounts, "Builds.Watch": accounts,
	"Window.Login": accounts,

	"Explainer": "owner", // and its team, about an invocation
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

// Every method of a running farm is called with every identity. A new method fails this test until
// somebody has written down whom it serves.
func TestEveryMethodRefusesWhomItShould(t *testing.T) {
	c := newCallers(t)
	who := strings.Fields(everybody)
	table := "| method | " + strings.Join(who, " | ") + " |\n" + strings.Repeat("| --- ", len(who)+1) + "|\n"
	row := func(name, service string, ours bool, call func(identity string) answer) {
		want, known := served[name]
		if !known {
			want, known = served[service]
		}
		if !known {
			if a := call("owner"); !a.absent || ours {
				t.Errorf("nobody has written down whom %s serves", name)
			}
			return
		}
		table += "| " + name
		for _, identity := range who {
			a := call(identity)
			if should := slices.Contains(strings.Fields(want), identity); a.served != should || a.absent {
				t.Errorf("%s serves %s: %v, want %v; it says %s", name, identity, a.served, should, a.text)
			}
			table += map[bool]string{true: " | yes", false: " | –"}[a.served]
		}
		table += " |\n"
	}
	for _, m := range methods() {
		if nameOf(m) != "Farm.Send" {
			row(nameOf(m), string(m.Parent().Name()), m.ParentFile().Package() == "gavel.v1", func(identity string) answer { return c.call(identity, m, c.request(m)) })
			continue
		}
		for _, command := range c.commands() {
			row("Farm.Send: "+command.Type.String(), "Farm", true, func(identity string) answer { return c.call(identity, m, c.signed(identity, command)) })
		}
	}
	path := filepath.Join(farmtest.Root(t), "docs", "spec", "ACCESS.md")
	page, err := os.ReadFile(path)
	c.check(err)
	head, _, _ := strings.Cut(string(page), "| method |")
	if files.Updating() {
		c.check(os.WriteFile(path, []byte(head+table), 0o644))
	} else if string(page) != head+table {
		t.Error("docs/spec/ACCESS.md has another table: run this test with -update")
	}
}
