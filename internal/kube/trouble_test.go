package kube_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"gavel/internal/kube"
	"gavel/internal/kube/kubetest"
)

// gavel cluster status asked whether the address was right, whatever had happened to the coordinators.
func TestSilenceIsExplainedByThePods(t *testing.T) {
	const (
		runs    = `{"status": {"containerStatuses": [{"name": "coordinator", "state": {"running": {}}}]}}`
		stopped = `{}`
		empty   = `{"metadata": {"annotations": {"gavel/volume": "empty"}}}`
	)
	for name, c := range map[string]struct {
		pods       []string
		claim      bool // of a further coordinator
		want, lack string
	}{
		"two do not run":  {pods: []string{runs, stopped, stopped}, want: "no majority: 1 of 3 coordinators run, and more than half must.\ngavel-coordinator-1 does not run"},
		"they can return": {pods: []string{runs, stopped, empty}, want: "goes on by itself"},
		"two are empty":   {pods: []string{empty, runs, empty}, want: "restore a backup", lack: "goes on by itself"},
		"half is too few": {pods: []string{runs, stopped}, want: "no majority: 1 of 2"},
		"a majority runs": {pods: []string{runs, runs, empty}, want: "although 2 of 3 run", lack: "restore"},
		"scaled down":     {pods: []string{empty}, claim: true, want: "Raise coordinators.replicas"},
		"all are empty":   {pods: []string{empty, empty, empty}, want: "--advertise gavel-coordinator-0.gavel-coordinator.farm.svc.example.test <BACKUP"},
	} {
		api := kubetest.Start(t)
		api.Put("secrets/gavel-keys", `{"data": {"admin.key": "a2V5"}}`)
		api.Put("statefulsets/gavel-coordinator", fmt.Sprintf(`{"spec": {"replicas": %d}}`, len(c.pods)))
		for i, pod := range c.pods {
			api.Put(fmt.Sprint("pods/gavel-coordinator-", i), pod)
		}
		if c.claim {
			api.Put("persistentvolumeclaims/data-gavel-coordinator-2", `{}`)
		}
		err := api.Release.ExplainSilence(t.Context(), "gavel.farm.svc.example.test:7300")
		if said := err.Error(); !strings.Contains(said, c.want) || c.lack != "" && strings.Contains(said, c.lack) || errors.Is(err, kube.ErrLost) != (name == "all are empty") {
			t.Errorf("%s: got %q, want %q and not %q", name, said, c.want, c.lack)
		}
	}
}

func TestRefusedWorkersQuotesKubernetes(t *testing.T) {
	api := kubetest.Start(t)
	for conditions, want := range map[string]string{
		`{"type": "Available", "status": "True", "message": "fine"}`:                "",
		`{"type": "ReplicaFailure", "status": "False", "message": "over"}`:          "",
		`{"type": "ReplicaFailure", "status": "True", "message": "exceeded quota"}`: "exceeded quota",
	} {
		api.Put("deployments/gavel-worker", `{"status": {"conditions": [`+conditions+`]}}`)
		if got, err := api.Release.RefusedWorkers(t.Context()); err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q and %v, want %q", conditions, got, err, want)
		}
	}
}
