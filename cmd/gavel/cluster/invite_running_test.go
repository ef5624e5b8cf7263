//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/coordinator"
	"gavel/internal/testkit/longtest"
)

// No command listed an invitation, so an admin who had lost its line could not revoke it.
func TestEachInvitationIsListedAndRevokedByItsID(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(time.Minute))
	var founder sync.WaitGroup
	defer founder.Wait()
	defer cancel()
	_, err := run(t, initCommand(), "--dir", dir, "--listen", "127.0.0.1:0", "--private")
	check(t, err)
	config, err := coordinator.LoadConfig(filepath.Join(dir, "coordinator.json"))
	check(t, err)
	founder.Go(func() {
		if err := coordinator.Run(ctx, config, coordinator.Surroundings{}); err != nil {
			t.Error(err)
		}
	})
	invite := func(flags ...string) string {
		t.Helper()
		printed, err := run(t, inviteCommand(), append([]string{"--farm", dir}, flags...)...)
		check(t, err)
		return printed
	}
	list := func() (listed []InvitationReport) {
		t.Helper()
		check(t, json.Unmarshal([]byte(invite("--list", "--json")), &listed))
		return listed
	}
	line := invite()
	invite("--worker", "--operator", "sam", "--expires", "2h")
	invite("--worker", "--operator", "acme", "--reusable", "--at-once", "5")
	listed := list()
	var got []string
	for _, r := range listed {
		got = append(got, fmt.Sprintf("%s %s %t %d", r.Role, r.Operator, r.Reusable, r.AtOnce))
	}
	if want := "coordinator  false 1, worker sam false 1, worker acme true 5"; strings.Join(got, ", ") != want {
		t.Fatalf("the list has %q, want %q", got, want)
	}
	if text := invite("--list"); !strings.Contains(text, listed[2].ID[:12]) || !strings.Contains(text, "5 at once") {
		t.Errorf("the list is\n%s", text)
	}

	for i, r := range listed {
		var said strings.Builder
		revoke := inviteCommand()
		revoke.SetErr(&said)
		revoke.SetArgs([]string{"--farm", dir, "--revoke", r.ID[:12]})
		check(t, revoke.ExecuteContext(ctx))
		if !strings.Contains(said.String(), r.ID[:12]) || !strings.Contains(said.String(), r.Operator) {
			t.Errorf("the revocation of %+v says %q", r, said.String())
		}
		if left := list(); len(left) != len(listed)-1-i {
			t.Errorf("after %d revocations the list has %v", i+1, left)
		}
	}
	if _, err := run(t, joinCommand(), strings.Fields(line)[3], "--dir", t.TempDir(), "--listen", "127.0.0.1:0"); !strings.Contains(fmt.Sprint(err), "was revoked") {
		t.Errorf("a join with a revoked invitation gives %v", err)
	}
	for id, want := range map[string]string{listed[0].ID: "nothing was revoked", "abc": "at least 8 digits"} {
		if _, err := run(t, inviteCommand(), "--farm", dir, "--revoke", id); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("--revoke %s gives %v, want %q", id, err, want)
		}
	}
}
