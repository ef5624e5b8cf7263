package operating

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cluster"
	"gavel/internal/testkit/farmtest"
)

// office is a private farm whose commands are checked by what they say.
type office struct{ *farmtest.Farm }

func newOffice(t *testing.T) office {
	return office{farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")}
}

// says runs a command, and wants an exit status and each of the texts.
func (o office) says(status int, line string, texts ...string) string {
	o.T.Helper()
	code, stdout, stderr := farmtest.Call(o.T.Context(), append(strings.Fields(line), "--farm", o.Dir)...)
	said := stdout + stderr
	if code != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(said, text) }) {
		o.T.Fatalf("gavel %s: exit status %d, want %d and %q:\n%s", line, code, status, texts, said)
	}
	return said
}

func (o office) newKey(name string) string {
	o.T.Helper()
	key := filepath.Join(o.Dir, "keys", name)
	if code, _, stderr := farmtest.Call(o.T.Context(), "keys", "new", key); code != client.ExitDone {
		o.T.Fatal(stderr)
	}
	return key
}

// The admin once had to name all keys again to admit one, and was not told what a dropped user had left behind.
func TestJoiningAndLeavingNameWhatTheyAffect(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	const done, refused = client.ExitDone, client.ExitUsage
	ann, ben, cy := o.newKey("ann"), o.newKey("ben"), o.newKey("cy")
	said := o.says(done, "account open ann --key "+ann, "Ask the farm's admin to run: gavel account admit OPERATOR --add ann")
	fingerprint := strings.TrimSpace(said[strings.Index(said, "SHA256:"):])
	o.says(done, "cluster status --check", "accounts that are not admitted: ann.")
	o.says(refused, "account admit acme --add ann --key "+filepath.Join(o.Dir, "keys", "requester"), "only the admin")
	o.says(done, "account admit acme --add ann "+ben+".pub", "operator acme: 2 keys", "ann is admitted, with the key "+fingerprint)
	if said := o.says(done, "account open ben --key "+ben); strings.Contains(said, "admit") {
		t.Errorf("ben is admitted, and reads: %s", said)
	}

	o.says(done, "keys token --name laptop --key "+ann)
	o.says(done, "ci add app --github acme/app --branch main --payer ann")
	o.says(done, "image add tools:1 "+farmtest.Busybox(t, "ann")+" --key "+ann)
	o.says(done, "account admit acme --drop ann --add "+cy+".pub", "operator acme: 2 keys", "dropped ann from acme. The farm now refuses",
		"team acme: the account is out", "token laptop: refused", "CI rule app: jobs are refused", "image tools:1: kept")
	o.says(refused, "keys token --name again --key "+ann)
	o.says(refused, "account admit acme "+ann+".pub", "the new list lacks ", "gavel account admit acme --drop ")
	o.says(done, "account admit acme --add "+ann+".pub --drop ben "+cy+".pub", "dropped ben from acme", "It has no account")

	o.says(done, "account admit --add acme requester")
	o.says(done, "account admit acme requester --drop", "It stays a member")
	o.says(refused, "account admit acme --drop worker-1", "belongs to operator operator-1")
	o.says(refused, "account admit operator-1 --drop worker-1", "gavel keys revoke worker-1")

	o.says(done, "pool create shop --lane spot --own", "opens this private farm to customers")
	o.says(done, "team set web ann ben", "the team has customers, who get no logs or uploads of private pools: ben.")
	o.says(done, "account admit acme --drop ann", "operator acme: 0 keys", "It is now a customer", "gavel keys revoke ann", "team web: the account stays", "CI rule app: jobs still log in")
	o.says(done, "cluster status", "customers, who cannot use private pools: ann, ben")
	o.says(done, "pool set shop --close")
	o.says(done, "pool set shop --open", "opens this private farm to customers")
	o.says(done, "pool set shop --close")

	o.says(done, "account admit acme --add ann")
	o.says(done, "keys revoke ann", "token laptop: revoked", "CI rule app: jobs still log in, until the account is dropped", "gavel account admit acme --drop ann")
	var status cluster.ClusterReport
	o.Ask(&status, "cluster", "status")
	if u := status.Unadmitted; u == nil || !slices.Equal(u.Strangers, []string{"ben"}) || len(u.Customers)+len(u.Workers)+len(status.Faults) > 0 {
		t.Errorf("not admitted are %+v, and the faults are %q", u, status.Faults)
	}
}

func TestTheAdminFreesANameThatAStrangerTook(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	const done, refused = client.ExitDone, client.ExitUsage
	stranger, own, handed := o.newKey("stranger"), o.newKey("own"), o.newKey("handed")
	o.says(done, "account open alice --key "+stranger)
	o.says(done, "account admit acme --add "+own+".pub")
	o.says(refused, "account open alice --key "+own, "is taken", "the farm's admin can give you that account")
	if said := o.says(refused, "account open other --key "+stranger); strings.Contains(said, "can give you") {
		t.Errorf("the name is free, and the stranger reads: %s", said)
	}

	o.says(done, "keys revoke alice", "gavel keys rotate alice NEWKEY")
	o.says(done, "keys rotate alice "+handed, "gavel account admit OPERATOR --add alice")
	o.says(done, "account admit acme --add alice")
	o.says(done, "keys rotate alice "+own+" --key "+handed)
	o.Submit(farmtest.Honest, "--key", own).Report(done)
	o.says(refused, "keys token --key "+stranger)

	o.says(done, "account admit acme --drop alice", "operator acme: 0 keys")
	o.says(refused, "keys token --key "+own)
}

func TestAdminsWhoAddAtOnceLoseNobody(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	var adding sync.WaitGroup
	for _, key := range []string{o.newKey("ann"), o.newKey("ben"), o.newKey("cy")} {
		adding.Go(func() {
			if code, _, stderr := farmtest.Call(t.Context(), "account", "admit", "acme", "--add", key+".pub", "--farm", o.Dir); code != client.ExitDone {
				t.Errorf("exit status %d: %s", code, stderr)
			}
		})
	}
	adding.Wait()
	o.says(client.ExitDone, "account admit acme --add requester", "operator acme: 4 keys")
}
