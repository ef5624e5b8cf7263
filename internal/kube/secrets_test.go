package kube_test

import (
	"strings"
	"testing"

	"gavel/internal/kube/kubetest"
)

func TestChangeRefusesASecretThatSomebodyElseHasChanged(t *testing.T) {
	api := kubetest.Start(t)
	for _, before := range []string{"the Secret existed", "its last change"} {
		read, err := api.Release.Invitations(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		api.Put("secrets/gavel-invitations", `{"data": {"worker": "dGhlaXJz"}}`)
		if err := api.Release.Change(t.Context(), read, map[string][]byte{"worker": []byte("ours")}); err == nil {
			t.Errorf("a change that was planned before %s succeeds", before)
		}
		if got := string(api.Secret("gavel-invitations")["worker"]); got != "theirs" {
			t.Errorf("the Secret has %q", got)
		}
	}
}

func TestAdminDoesNotTakeAnEntryForAPath(t *testing.T) {
	api := kubetest.Start(t)
	api.Put("secrets/gavel-keys", `{"data": {"admin.key": "L2V0Yy9ob3N0bmFtZQ=="}}`) // /etc/hostname
	if _, _, err := api.Release.Admin(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "gavel keys export") {
		t.Error(err)
	}
}
