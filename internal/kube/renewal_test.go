//go:build linux

package kube_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/coordinator"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/kube"
	"gavel/internal/kube/kubetest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/ports"
	"gavel/raftfsm/escrow"
)

// release is a farm with prices, whose keys are in the Secret of a fake Kubernetes.
type release struct {
	*testing.T
	ctx     context.Context
	api     *kubetest.Server
	dir     farmdir.Dir
	address string
	admin   *client.Farm
	wanted  client.Invite
}

func startRelease(t *testing.T) *release {
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME"} {
		t.Setenv(name, t.TempDir())
	}
	r := &release{T: t, api: kubetest.Start(t), dir: farmdir.Dir(t.TempDir())}
	r.wanted = client.Invite{Role: escrow.Worker, Operator: "cluster", Life: 90 * time.Hour, Reuse: &client.Reuse{AtOnce: 6}}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(time.Minute))
	t.Cleanup(cancel)
	r.ctx = ctx
	machine := newfarm.Machine{Dir: r.dir, Name: "first", Listen: "127.0.0.1:0"}
	_, err := machine.Found(ctx, false)
	r.check(err)
	config, err := coordinator.LoadConfig(machine.ConfigFile())
	r.check(err)
	r.address = config.Addresses().API
	running.Go(func() {
		if err := coordinator.Run(ctx, config, coordinator.Surroundings{}); err != nil {
			t.Error(err)
		}
	})
	r.admin, err = client.ConnectAdmin(ctx, string(r.dir), "")
	r.check(err)
	t.Cleanup(func() { r.admin.Close() })
	for {
		info, err := r.admin.Info(ctx)
		r.check(err)
		if info.Ready {
			break
		}
		retry.Pause(ctx, 50*time.Millisecond)
	}
	r.check(r.api.Release.SaveKeys(ctx, r.dir))
	return r
}

func (r *release) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// newPod returns the round of a new pod, which remembers nothing.
func (r *release) newPod() func(context.Context) error {
	return kube.RenewalRound(r.api.Release, r.address, r.wanted, r.Logf)
}

func (r *release) held() *invitation.Invitation {
	r.Helper()
	v, err := invitation.Parse(invitation.StripCommand(string(r.api.Secret("gavel-invitations")[kube.WorkerEntry])), escrow.Worker)
	r.check(err)
	return v
}

func (r *release) hold(v *invitation.Invitation) {
	r.Helper()
	secret, err := r.api.Release.Invitations(r.ctx)
	r.check(err)
	r.check(r.api.Release.Change(r.ctx, secret, map[string][]byte{kube.WorkerEntry: []byte(v.Command())}))
}

func (r *release) invite(operator string) *invitation.Invitation {
	r.Helper()
	v, err := r.admin.Invite(r.ctx, &client.Invite{Role: escrow.Worker, Operator: operator, Life: 90 * time.Hour, Reuse: &client.Reuse{AtOnce: 6}})
	r.check(err)
	return v
}

// wantValid wants that exactly these invitations admit somebody.
func (r *release) wantValid(when string, want ...*invitation.Invitation) {
	r.Helper()
	listed, err := r.admin.Invitations(r.ctx)
	r.check(err)
	for _, v := range want {
		if !slices.ContainsFunc(listed, func(l client.ListedInvitation) bool { return l.Invitation.ID() == v.ID() }) {
			r.Errorf("%s, an invitation of %s is revoked", when, v.Operator)
		}
	}
	if len(listed) != len(want) {
		r.Errorf("%s, %d invitations admit workers, want %d", when, len(listed), len(want))
	}
}

// After the Secret was deleted, as the manual advised, its invitation admitted workers for 90 days.
func TestEachReplacedInvitationIsRevoked(t *testing.T) {
	longtest.Slow(t)
	r := startRelease(t)
	r.invite("cluster") // the chart of 0.8 has replaced it, and left no record
	present, others := r.invite("cluster"), r.invite("acme")
	r.hold(present)
	r.check(r.newPod()(r.ctx))
	r.wantValid("after an upgrade", present, others)

	outside := r.invite("cluster")
	for range 2 {
		r.api.Delete("secrets/gavel-invitations")
		r.check(r.newPod()(r.ctx))
		r.wantValid("after the Secret was deleted", r.held(), others, outside)
	}

	r.hold(others)
	r.check(r.newPod()(r.ctx))
	r.wantValid("with the admin's own invitation in the Secret", others, outside)
	r.api.Delete("secrets/gavel-invitations")
	r.check(r.newPod()(r.ctx))
	r.wantValid("after that Secret was deleted", r.held(), outside)
}

func TestNotesFollowTheFarm(t *testing.T) {
	longtest.Slow(t)
	r := startRelease(t)
	r.api.Put("deployments/gavel-worker", `{"status": {"conditions": [{"type": "ReplicaFailure", "status": "True", "message": "violates PodSecurity"}]}}`)
	r.check(r.newPod()(r.ctx))
	notes := r.api.Annotations("secrets/gavel-keys")
	if lacks := notes["gavel/lacks"]; notes["gavel/prices"] != "true" || !strings.Contains(lacks, "violates PodSecurity") || !strings.Contains(lacks, "pool default cannot build") {
		t.Errorf("a farm with prices and without workers has the notes %q", notes)
	}

	r.api.Put("statefulsets/gavel-coordinator", `{"spec": {"replicas": 1}}`)
	r.api.Put("pods/gavel-coordinator-0", `{"metadata": {"annotations": {"gavel/volume": "empty"}}}`)
	err := kube.RenewalRound(r.api.Release, ports.Apart(t, 1)[0], r.wanted, t.Logf)(r.ctx)
	if notes = r.api.Annotations("secrets/gavel-keys"); !errors.Is(err, kube.ErrLost) || notes["gavel/lost"] != "true" {
		t.Errorf("a lost farm has the notes %q, and the round says: %v", notes, err)
	}
	r.check(r.newPod()(r.ctx))
	if notes = r.api.Annotations("secrets/gavel-keys"); notes["gavel/lost"] != "" {
		t.Errorf("a farm that answers again has the notes %q", notes)
	}
}

func TestRenewalKeepsTheTermsAndNeverUndoesARevocation(t *testing.T) {
	longtest.Slow(t)
	r := startRelease(t)
	ctx, api, admin, wanted := r.ctx, r.api, r.admin, r.wanted
	check, held, round := r.check, r.held, r.newPod()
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
	r.hold(handmade)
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
	requester, err := client.ConnectKey(ctx, string(r.dir), "")
	check(err)
	defer requester.Close()
	if shown := listed(requester); len(shown) > 0 {
		t.Errorf("a requester sees %v", shown)
	}
}
