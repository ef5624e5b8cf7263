package recovery

import (
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/internal/base/shortid"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// farm is a real state machine, whose log the tests export.
type farm struct {
	*audittest.World
	t *testing.T
}

var today = time.UnixMilli(1_791_000_000_000)

func newFarm(t *testing.T) farm { return farm{must(audittest.NewScripted()), t} }

func (f farm) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f farm) asAdmin(kind build.Type, payload wire.Record) {
	f.t.Helper()
	m := build.Command{Version: build.Version, Type: kind, Payload: wire.Encode(payload), Sender: f.Admin.ID, ValidUntilMillis: f.State().Now() + 60_000}
	rand.Read(m.Request[:])
	m.Signature = must(f.Admin.Sign(m.SigningBytes(f.Cluster)))
	if out := f.Send(m)[0]; out.Code != build.Done {
		f.t.Fatalf("%v: %s", kind, out.Detail)
	}
}

func (f farm) admit(operator string, accounts ...raftfsm.ID) {
	list := &build.Admit{Operator: operator}
	for _, id := range accounts {
		list, _ = list.With(build.Member{Account: id})
	}
	f.asAdmin(build.TypeAdmit, list)
}

func (f farm) backup() Kept {
	replay := must(raftfsm.ResumeReplay(f.Genesis, f.Snapshot()))
	return Kept{Entry: f.State().Index(), Hash: replay.Hash(), State: replay.State()}
}

// export ends the open epoch, and writes the log.
func (f farm) export() string {
	tick := &build.Tick{ElapsedMillis: f.Genesis.Params.EpochMillis, WallMillis: today.UnixMilli()}
	f.Send(build.Command{Version: build.Version, Type: build.TypeTick, Payload: wire.Encode(tick)})
	return f.exportAtOnce()
}

func (f farm) exportAtOnce() string {
	dir := f.t.TempDir()
	f.check(must(f.Serve()).Write(dir))
	return dir
}

func (f farm) writeKey(file string, owner *audittest.Party) {
	f.check(os.WriteFile(file, nil, 0o600))
	f.check(os.WriteFile(file+".pub", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: owner.PKIX}), 0o600))
}

func (f farm) wantCommands(kept Kept, o CompareOptions, want ...string) *LostLog {
	f.t.Helper()
	o.Now = today
	r, err := CompareLog(f.t.Context(), kept, o)
	f.check(err)
	var got []string
	for _, change := range r.Lost {
		got = append(got, change.Commands...)
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return r
}

func TestOnlyChangesThatAreLostAndStillHoldAreListed(t *testing.T) {
	f := newFarm(t)
	leaver := f.Requesters[0].ID
	returner := f.Requesters[1].ID
	unopened := raftfsm.ID{0xff, 0xff}
	f.admit("staff", leaver, returner, unopened)
	f.check(f.Revoke(f.Requesters[2]))
	kept := f.backup()
	f.admit("staff")
	f.admit("staff", returner)
	expired := build.JoinInvitation{Cluster: f.Cluster, ExpiresWallMillis: today.UnixMilli()}
	f.asAdmin(build.TypeReusable, &build.Reusable{Invitation: expired})
	r := f.wantCommands(kept, CompareOptions{Export: f.export()},
		"gavel account admit staff --drop requester-1",
		"gavel account admit staff --drop "+shortid.Of(unopened))
	if r.Entry != f.State().Index() || !r.Until.Equal(today) || r.Unreplayed != 0 {
		t.Errorf("the export ends at entry %d, but the report is %+v", f.State().Index(), r)
	}
}

func TestRotationTakesTheLoggedKeyOrMakesOneUnderAFreeName(t *testing.T) {
	t.Chdir(t.TempDir())
	f := newFarm(t)
	kept := f.backup()
	f.check(f.Rotate(f.Admin, f.Admin))
	f.check(f.Rotate(f.Requesters[0], f.Requesters[0]))
	f.check(os.WriteFile("requester-1-new", nil, 0o600))
	f.writeKey("-second", f.Admin)
	f.wantCommands(kept, CompareOptions{Export: f.export(), Key: "old", KeyDirs: []string{"."}},
		"gavel keys revoke requester-1 --reason 'a new machine' --key old",
		"gavel keys new requester-1-new-2",
		"gavel keys rotate requester-1 requester-1-new-2 --reason 'a new machine' --key old",
		"gavel keys rotate admin ./-second --reason 'a new machine' --key old")
}

func TestRevocationIsFoundInLeavesWithoutEntries(t *testing.T) {
	f := newFarm(t)
	f.export()
	f.admit("staff")
	kept := f.backup()
	f.check(f.Revoke(f.Requesters[0]))
	r := f.wantCommands(kept, CompareOptions{Export: f.exportAtOnce()}, "gavel keys revoke requester-1 --reason stolen")
	if r.Unreplayed != 1 || r.Entry >= kept.Entry {
		t.Errorf("the report claims too much: %+v", r)
	}
}

func TestWithdrawalIsRepeatedOnlyForAKeptResult(t *testing.T) {
	f := farm{must(audittest.New(audittest.Options{})), t}
	kept := f.backup()
	id, _ := f.Agreed()
	must(f.Challenge(id, audittest.FindsOther))
	export := f.export()
	t.Chdir(t.TempDir())
	o := CompareOptions{Export: export, Key: "admin", KeyDirs: []string{"."}}
	f.wantCommands(kept, o, fmt.Sprintf("gavel challenge %x --key admin", id))
	f.writeKey("has-credits", f.Requesters[1])
	f.wantCommands(kept, o, fmt.Sprintf("gavel challenge %x --key has-credits", id))

	early := must(raftfsm.NewReplay(f.Genesis))
	first := f.Entries[0]
	early.Apply(first.Index, first.Data)
	r := f.wantCommands(Kept{Entry: first.Index, Hash: early.Hash(), State: early.State()}, CompareOptions{Export: export})
	if len(r.Lost) != 1 {
		t.Errorf("the withdrawal of a lost result is not named: %+v", r.Lost)
	}
}

func TestUnusableExportsAreRefused(t *testing.T) {
	f := newFarm(t)
	older := f.export()
	f.admit("staff", f.Requesters[0].ID)
	kept := f.backup()
	f.admit("staff")

	damaged := f.export()
	epoch := filepath.Join(damaged, logleaves.EpochPath(f.State().Evidence().Epochs))
	f.check(os.WriteFile(epoch, []byte(strings.ReplaceAll(string(must(os.ReadFile(epoch))), "staff", "stuff")), 0o600))

	forged := t.TempDir()
	served := must(f.Serve())
	served.Cosigners = f.Coordinators[:1]
	f.check(served.Write(forged))

	fork := newFarm(t)
	for fork.State().Index() <= kept.Entry {
		fork.admit("others")
	}
	foreign := farm{must(audittest.NewScriptedAs("other")), t}
	for dir, want := range map[string]string{
		older: "is older", damaged: "fails its audit", forged: "fails its audit",
		fork.export(): "another history", foreign.export(): "another farm", t.TempDir(): "cannot audit",
	} {
		if _, err := CompareLog(t.Context(), kept, CompareOptions{Export: dir}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestAShellReadsEveryWordAsItWas(t *testing.T) {
	words := []string{"#12", "it's", "$(echo x) `echo y`", "~", "*", `a\b "c"`, "", "a;b", "é!"}
	out := must(exec.Command("sh", "-c", `printf '%s\n' `+shellLine(words...)).Output())
	if want := strings.Join(words, "\n") + "\n"; string(out) != want {
		t.Errorf("got %q, want %q", out, want)
	}
}
