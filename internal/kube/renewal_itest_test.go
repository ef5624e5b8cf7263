//go:build itest

package kube_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/coordinator"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/kube"
	"gavel/internal/kube/kubetest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/escrow"
)

func TestRenewalKeepsTheTermsAndNeverUndoesARevocation(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME"} {
		t.Setenv(name, t.TempDir())
	}
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(time.Minute))
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	machine := newfarm.Machine{Dir: farmdir.Dir(t.TempDir()), Name: "first", Listen: "127.0.0.1:0"}
	_, err := machine.Found(ctx, false)
	check(err)
	config, err := coordinator.LoadConfig(machine.ConfigFile())
	check(err)
	running.Go(func() {
		if err := coordinator.Run(ctx, config, coordinator.Surroundings{}); err != nil {
			t.Error(err)
		}
	})
	admin, err := client.ConnectAdmin(ctx, string(machine.Dir), "")
	check(err)
	defer admin.Close()

	api := kubetest.Start(t)
	check(api.Release.SaveKeys(ctx, machine.Dir))
	wanted := client.Invite{Role: escrow.Worker, Operator: "cluster", Life: 90 * time.Hour, Reuse: &client.Reuse{AtOnce: 6}}
	round := kube.RenewalRound(api.Release, config.Addresses().API, wanted, t.Logf)
	held := func() *invitation.Invitation {
		t.Helper()
		secret, err := api.Release.Invitations(ctx)
		check(err)
		v, err := invitation.Parse(invitation.StripCommand(string(secret.Data[kube.WorkerEntry])), escrow.Worker)
		check(err)
		return v
	}
	listed := func(f *client.Farm) []*gavelv1.ReusableInvitation {
		t.Helper()
		answer, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
		check(err)
		return answer.Invitations
	}

	// A handmade invitation is in the last two thirds of the wanted life.
	handmade, err := admin.Invite(ctx, &client.Invite{
		Role: escrow.Worker, Operator: "acme", Life: 59 * time.Hour, Stake: new(7 * escrow.One),
		Reuse: &client.Reuse{AtOnce: 20, Wait: time.Minute, Payee: newfarm.RequesterName},
	})
	check(err)
	secret, err := api.Release.Invitations(ctx)
	check(err)
	check(api.Release.Change(ctx, secret, map[string][]byte{kube.WorkerEntry: []byte(handmade.Command())}))
	check(round(ctx))
	renewed, valid := held(), listed(admin)
	if renewed.ID() == handmade.ID() || renewed.Operator != "acme" || renewed.Stake != handmade.Stake || renewed.Sponsor != handmade.Sponsor {
		t.Errorf("the renewed invitation is for %s, with a stake of %s", renewed.Operator, renewed.Stake)
	}
	if len(valid) != 1 || valid[0].AtOnce != 20 || valid[0].WaitMillis != 60_000 || valid[0].Payee != newfarm.RequesterName {
		t.Fatalf("after the renewal the farm lists %v, want one invitation with the former terms", valid)
	}
	check(round(ctx))
	if held().ID() != renewed.ID() {
		t.Error("a new invitation was replaced")
	}

	check(admin.RevokeInvitation(ctx, renewed))
	wanted.Reuse.AtOnce = 30 // a renewal is due
	if err := round(ctx); !strings.Contains(fmt.Sprint(err), "is not renewed") || held().ID() != renewed.ID() || len(listed(admin)) > 0 {
		t.Errorf("after a revocation the farm lists %v, and the renewal says: %v", listed(admin), err)
	}

	api.Delete("secrets/gavel-invitations")
	api.RefusesChanges.Store(true)
	if round(ctx) == nil {
		t.Error("a round succeeds although the Secret cannot be written")
	}
	api.RefusesChanges.Store(false)
	check(round(ctx))
	if valid := listed(admin); len(valid) != 1 || valid[0].AtOnce != 30 || held().Operator != "cluster" {
		t.Errorf("without the Secret the farm lists %v", valid)
	}
	requester, err := client.ConnectKey(ctx, string(machine.Dir), "")
	check(err)
	defer requester.Close()
	if shown := listed(requester); len(shown) > 0 {
		t.Errorf("a requester sees %v", shown)
	}
}
