package operating

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/logins"
	"gavel/internal/testkit/farmtest"
)

// The client once took its key's hash for its account. After a rotation a worker stayed drained for
// good, and a requester found none of its builds.
func TestCommandsWorkAfterARotation(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "2", "--private")
	key := func(name string) string { return filepath.Join(f.Dir, "keys", name) }
	do := func(says string, args ...string) string {
		t.Helper()
		code, stdout, stderr := farmtest.Call(t.Context(), append(args, "--farm", f.Dir)...)
		if code != client.ExitDone || !strings.Contains(stdout+stderr, says) {
			t.Fatalf("gavel %s: exit status %d, want %q: %s%s", strings.Join(args, " "), code, says, stdout, stderr)
		}
		return stdout + stderr
	}
	rotate := func(name string) string {
		t.Helper()
		next := key(name + "-next")
		if code, _, stderr := farmtest.Call(t.Context(), "keys", "new", next); code != client.ExitDone {
			t.Fatal(stderr)
		}
		do("is now the key of "+name, "keys", "rotate", name, next, "--key", key(name))
		return next
	}
	alice := f.Colleagues("acme", "alice")[0]
	if _, err := logins.LogKeyAt(alice + logins.LogKeySuffix); err != nil { // as on a machine of her own
		t.Fatal(err)
	}
	first, err := logins.LoadKey(t.Context(), alice)
	if err != nil {
		t.Fatal(err)
	}
	before := f.Submit(farmtest.Honest, "--key", alice, "--validators", "1").Report(client.ExitDone)
	short := client.ShortID(before.Build)
	do("", "worker", "drain", "worker-1", "--key", key("worker-1"))
	alice = rotate("alice")
	next := map[string]string{"worker-1": rotate("worker-1"), "admin": rotate("admin")}
	f.Stop()
	for name, path := range next {
		for _, suffix := range []string{"", ".pub"} {
			if err := os.Rename(path+suffix, key(name)+suffix); err != nil {
				t.Fatal(err)
			}
		}
	}
	f.Start()

	do("takes work again", "worker", "drain", "worker-1", "--undo", "--key", key("worker-1"))
	do(short, "status", "--key", key("worker-1"))
	do("", "status", short, "--key", key("worker-1"))

	do("", "cluster", "invite", "--worker", "--operator", "sam")
	if said := do("operator acme: 1 key", "account", "admit", "acme", alice+".pub"); strings.Contains(said, "warning") {
		t.Errorf("her new key does not stand for her account: %s", said)
	}
	do(fmt.Sprintf("account %x", first.ID), "keys", "history", "alice")

	do(short, "status", "--key", alice)
	do("building", "logs", short, "--key", alice)
	do("", "download", short, "-o", t.TempDir(), "--key", alice)
	do("", "confirm", "--key", alice, "--validators", "1") // the farm has two workers
	do("", "keys", "token", "--key", alice)
	running := f.Submit("sleep 600", "--key", alice, "--validators", "1")
	id := running.ID()
	farm, err := client.ConnectKey(t.Context(), f.Dir, alice)
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	if ids, err := farm.UnderWay(t.Context()); err != nil || len(ids) != 1 {
		t.Errorf("her builds under way: %x, %v", ids, err)
	}
	do("", "cancel", id, "--key", alice)
	running.Report(farmtest.AnyExit)
	f.Submit(farmtest.Honest+"echo again >out/again", "--key", alice, "--validators", "1").Report(client.ExitDone)

	// A log key that cannot be copied once gave status 0.
	third := key("alice-third")
	if code, _, stderr := farmtest.Call(t.Context(), "keys", "new", third); code != client.ExitDone {
		t.Fatal(stderr)
	}
	if _, err := logins.LogKeyAt(third + logins.LogKeySuffix); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "keys", "rotate", "alice", third, "--key", alice, "--farm", f.Dir); code != client.ExitFailed || !strings.Contains(stderr, "does not open the logs") {
		t.Errorf("a rotation to a key with another log key ends with %d: %s", code, stderr)
	}
}

// gavel keys vouch once looked only for keys/coordinator, which a farm of gavel up does not have.
func TestTheCoordinatorsOfGavelUpReplaceALostAdminKey(t *testing.T) {
	t.Parallel()
	o := office{farmtest.New(t, "--coordinators", "3", "--workers", "3", "--private")}
	next := o.newKey("admin-2")
	noError(t, os.Remove(filepath.Join(o.Dir, "keys", "admin")))
	line, _ := ends(t, client.ExitDone, "keys", "vouch", next+".pub", "--farm", o.Dir)
	line, _ = ends(t, client.ExitDone, "keys", "vouch", next+".pub", line, "--key", next)
	o.says(client.ExitDone, "keys vouch "+next+".pub "+line, "is now the admin's key", "gavel backup")
	o.says(client.ExitDone, "account admit acme --add requester --key "+next)
}
