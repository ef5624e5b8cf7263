//go:build linux

package cluster

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/kube/kubetest"
)

// statefulSet starts Kubernetes with three pods of the newest revision.
func statefulSet(t *testing.T) *kubetest.Server {
	api := kubetest.Start(t)
	api.Put("statefulsets/gavel-coordinator", `{"metadata": {"generation": 2}, "spec": {"replicas": 3}, "status": {"observedGeneration": 2, "updateRevision": "new"}}`)
	for i := range 3 {
		api.Put(podPath(i), `{"metadata": {"labels": {"controller-revision-hash": "new"}}}`)
	}
	return api
}

func podPath(number int) string { return fmt.Sprint("pods/gavel-coordinator-", number) }

// emptyPod returns a pod with an empty volume. No name of another pod resolves.
func emptyPod(t *testing.T, api *kubetest.Server, number int) *pod {
	name := fmt.Sprint("gavel-coordinator-", number)
	machine := newfarm.Machine{Dir: farmdir.Dir(t.TempDir()), Name: name, Listen: "127.0.0.1:0", Advertise: name + ".invalid"}
	return &pod{
		preparer: &preparer{newcomer: newcomer{Machine: machine}, founder: "gavel-coordinator-0", private: true},
		release:  api.Release,
		term:     &cli.Terminal{Out: io.Discard, Err: t.Output()},
	}
}

func wantWaits(t *testing.T, p *pod, reason string) {
	t.Helper()
	done, err := p.step(t.Context())
	if done || p.hasFarm() || !strings.Contains(fmt.Sprint(err), reason) {
		t.Fatalf("%s is done: %t, has a farm: %t, and says: %v. Want that it waits, because %s", p.Name, done, p.hasFarm(), err, reason)
	}
}

func TestThePodOfTheFounderFoundsOnlyBesideEmptyVolumes(t *testing.T) {
	api := statefulSet(t)
	founder := emptyPod(t, api, 0)
	wantWaits(t, founder, "gavel-coordinator-1 may have a farm")
	wantWaits(t, emptyPod(t, api, 1), "gavel-coordinator-2 may have a farm")
	api.Delete(podPath(2))
	wantWaits(t, founder, "gavel-coordinator-2 may have a farm")

	api.Put(podPath(2), `{"metadata": {"labels": {"controller-revision-hash": "new"}}}`)
	wantWaits(t, emptyPod(t, api, 2), "no coordinator has a farm yet")
	restoring := emptyPod(t, api, 0)
	restoring.founder = ""
	wantWaits(t, restoring, "no coordinator has a farm yet")

	api.Put("persistentvolumeclaims/data-gavel-coordinator-4", `{}`)
	wantWaits(t, founder, "data-gavel-coordinator-4 may have a farm")
	api.Delete("persistentvolumeclaims/data-gavel-coordinator-4")

	check(t, founder.run(t.Context()))
	if keys := api.Secret("gavel-keys"); !founder.hasFarm() || len(keys["admin.key"]) == 0 || len(keys["requester.key"]) == 0 {
		t.Errorf("the founder has a farm: %t, and the Secret has %d entries", founder.hasFarm(), len(keys))
	}
	pods, err := api.Release.Coordinators(t.Context())
	check(t, err)
	if pods[0].Empty {
		t.Error("the founder still says that its volume is empty")
	}
}

// After the loss of all volumes, the chart founded a new farm without a word, and moved the key that a restore needs.
func TestNoPodFoundsAFarmBesideTheKeysOfALostOne(t *testing.T) {
	api := statefulSet(t)
	const keys = `{"data": {"admin.key": "bG9zdA=="}}`
	api.Put("secrets/gavel-keys", keys)
	founder := emptyPod(t, api, 0)
	wantWaits(t, founder, "may have a farm")
	wantWaits(t, emptyPod(t, api, 1), "may have a farm")
	wantWaits(t, emptyPod(t, api, 2), "this farm is lost")
	wantWaits(t, founder, "this farm is lost")
	if held := api.Secret("gavel-keys"); string(held["admin.key"]) != "lost" || len(held) != 1 {
		t.Errorf("the Secret has %q", held)
	}

	api.Delete("secrets/gavel-keys") // the admin begins anew
	check(t, founder.run(t.Context()))
	if !founder.hasFarm() {
		t.Error("no farm is founded without the keys")
	}
}

func TestANewFarmKeepsTheKeysOfTheFormerOne(t *testing.T) {
	api := statefulSet(t)
	save := func(p *pod) []byte {
		if !p.hasFarm() {
			check(t, p.found(t.Context()))
		}
		check(t, p.run(t.Context()))
		return api.Secret("gavel-keys")["admin.key"]
	}
	former := save(emptyPod(t, api, 0))
	founder := emptyPod(t, api, 0)
	current := save(founder)
	save(founder) // at each later start
	keys := api.Secret("gavel-keys")
	if bytes.Equal(former, current) || !bytes.Equal(keys["former-1-admin.key"], former) || len(keys) != 4 {
		t.Errorf("the Secret has %d entries, and lacks the key of one farm", len(keys))
	}
}

// A corrected value reached only the last pod, which waited for the first one for ever.
func TestAnUpdatedPodReplacesOutdatedPodsThatDoNotRun(t *testing.T) {
	api := statefulSet(t)
	api.Put(podPath(0), `{"metadata": {"labels": {"controller-revision-hash": "old"}}, "status": {"containerStatuses": [{"name": "coordinator", "state": {"waiting": {}}}]}}`)
	api.Put(podPath(1), `{"metadata": {"labels": {"controller-revision-hash": "old"}}, "status": {"containerStatuses": [{"name": "coordinator", "state": {"running": {}}}]}}`)
	wantWaits(t, emptyPod(t, api, 1), "may have a farm")
	if !api.Has(podPath(0)) {
		t.Fatal("an outdated pod has deleted another")
	}
	wantWaits(t, emptyPod(t, api, 2), "may have a farm")
	if api.Has(podPath(0)) || !api.Has(podPath(1)) {
		t.Errorf("the stuck pod stays: %t. The running pod stays: %t", api.Has(podPath(0)), api.Has(podPath(1)))
	}
}
