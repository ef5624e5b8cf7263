package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// ReleaseVariable names the release in the pod RELEASE-admin. With it, gavel cluster status also asks Kubernetes.
const ReleaseVariable = "GAVEL_KUBERNETES"

// ErrLost says that the Secret has the keys of a farm, and that all volumes are empty.
var ErrLost = errors.New("this farm is lost")

func (r *Release) kubectl() string { return "kubectl --namespace " + r.Namespace }

// Lost returns ErrLost with the commands that restore the farm, and those that begin anew. The host is the name in DNS of
// any of the release's pods or Services, with or without a port.
func (r *Release) Lost(host string) error {
	_, domain, _ := strings.Cut(host, "."+r.Namespace+".svc.")
	domain, _, _ = strings.Cut(domain, ":")
	return fmt.Errorf(`%[1]w: the Secret %[3]s-keys has its keys, but the volumes of all coordinators are empty.
To restore it from the file BACKUP of gavel backup, type:
  %[2]s delete secret %[3]s-invitations --ignore-not-found
  %[2]s exec -i %[3]s-coordinator-0 -c prepare -- gavel restore - --farm /data/farm --reason "volumes lost" --name %[3]s-coordinator-0 --advertise %[3]s-coordinator-0.%[3]s-coordinator.%[4]s.svc.%[5]s <BACKUP
Read the list of keys that it prints, and remove those that must stay out. Then let the others in:
  until %[2]s exec deploy/%[3]s-admin -- gavel account admit --confirm; do sleep 5; done
  %[2]s delete pod -l %[6]s
To begin anew with an empty farm instead, type the following. Backups of the lost farm need the keys that it saves:
  (umask 077; set -C; %[2]s get secret %[3]s-keys -o yaml >lost-keys-$(date +%%s).yaml) && %[2]s delete secret %[3]s-keys %[3]s-invitations --ignore-not-found
  %[2]s delete pod -l %[6]s`,
		ErrLost, r.kubectl(), r.Name, r.Namespace, domain, "app.kubernetes.io/instance="+r.Name+",app.kubernetes.io/component=worker")
}

// ExplainSilence returns the reason why no coordinator leads or answers, and the cure. The host is as for Lost. It never
// returns nil.
func (r *Release) ExplainSilence(ctx context.Context, host string) error {
	const silent = "no coordinator is ready"
	hasKeys, keysErr := r.HasKeys(ctx) // first, because a founder writes the keys after it has taken back that it is empty
	pods, podsErr := r.Coordinators(ctx)
	claim, claimErr := r.ClaimFrom(ctx, len(pods))
	if err := errors.Join(keysErr, podsErr, claimErr); err != nil {
		return fmt.Errorf("%s. Kubernetes does not say why: %w", silent, err)
	}
	var empty, stopped []string
	for _, c := range pods {
		if c.Empty {
			empty = append(empty, c.Name)
		} else if !c.Runs {
			stopped = append(stopped, c.Name)
		}
	}
	running := len(pods) - len(empty) - len(stopped)
	switch {
	case claim != "":
		return fmt.Errorf("%s. The farm may have lost its majority, because the claim %s has no pod. Raise coordinators.replicas so that it gets one", silent, claim)
	case len(pods) > 0 && len(empty) == len(pods) && hasKeys:
		return r.Lost(host)
	case 2*running > len(pods):
		return fmt.Errorf("%s, although %d of %d run. They may be starting, or may not reach each other. Each says what it waits for: %s logs %s --all-containers",
			silent, running, len(pods), r.kubectl(), pods[0].Name)
	}
	return r.lostMajority(len(pods), empty, stopped)
}

func (r *Release) lostMajority(replicas int, empty, stopped []string) error {
	lines := []string{fmt.Sprintf("the farm has no majority: %d of %d coordinators run, and more than half must.", replicas-len(empty)-len(stopped), replicas)}
	for _, name := range stopped {
		lines = append(lines, fmt.Sprintf("%s does not run. This says why: %s describe pod %[1]s", name, r.kubectl()))
	}
	for _, name := range empty {
		lines = append(lines, name+" has an empty volume.")
	}
	if 2*(replicas-len(empty)) > replicas {
		lines = append(lines, "The farm goes on by itself when these pods run again.")
	}
	lines = append(lines, `If half of the volumes or more are lost for good, restore a backup: see "Restore" in docs/guides/operating/ELASTIC.md`)
	return errors.New(strings.Join(lines, "\n"))
}

// RefusedWorkers returns a sentence if Kubernetes refuses to make the workers' pods, and otherwise "". An autoscaler hides
// that from Helm, and the farm only sees that no worker comes.
func (r *Release) RefusedWorkers(ctx context.Context) (string, error) {
	type condition struct{ Type, Status, Message string }
	var workers struct {
		Status struct{ Conditions []condition }
	}
	err := r.do(ctx, request{method: http.MethodGet, resource: "deployments", name: r.Name + "-worker"}, &workers)
	i := slices.IndexFunc(workers.Status.Conditions, func(c condition) bool { return c.Type == "ReplicaFailure" && c.Status == "True" })
	if errors.Is(err, errNotFound) || err == nil && i < 0 {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return "Kubernetes refuses the workers' pods: " + workers.Status.Conditions[i].Message + ". " +
		"Remove that cause, and then type: " + r.kubectl() + " rollout restart deploy/" + r.Name + "-worker", nil
}
