package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

const (
	// emptyAnnotation is on a coordinator's pod while its volume has no farm. It ends with the pod, so it never speaks
	// for another volume.
	emptyAnnotation = "gavel/volume"
	emptyValue      = "empty"
	revisionLabel   = "controller-revision-hash"
	// maxReplicas is the most that the chart allows. Its roles name so many pods and claims.
	maxReplicas = 9
)

// Coordinator is the pod of a coordinator. A pod that does not exist or is being deleted has only its name.
type Coordinator struct {
	Name string
	// Empty is true if the pod says that its volume has no farm.
	Empty bool
	// Outdated is true if the pod has an older template than its StatefulSet.
	Outdated bool
	// Runs is true if the coordinator's container runs. It need not be ready.
	Runs bool

	version string
}

// Coordinators returns a pod for each replica of the coordinators' StatefulSet, the first one first.
func (r *Release) Coordinators(ctx context.Context) ([]Coordinator, error) {
	var set struct {
		Metadata metadata
		Spec     struct{ Replicas int }
		Status   struct {
			ObservedGeneration int64
			UpdateRevision     string
		}
	}
	name := r.Name + "-coordinator"
	if err := r.do(ctx, request{method: http.MethodGet, resource: "statefulsets", name: name}, &set); err != nil {
		return nil, err
	}
	newest := set.Status.UpdateRevision
	if set.Status.ObservedGeneration != set.Metadata.Generation {
		newest = "" // the controller has not seen the last change yet
	}
	var all []Coordinator
	for i := range set.Spec.Replicas {
		c, err := r.coordinator(ctx, fmt.Sprint(name, "-", i), newest)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

type containerStatus struct {
	Name  string
	State struct{ Running *struct{} }
}

func (r *Release) coordinator(ctx context.Context, name, newestRevision string) (Coordinator, error) {
	var pod struct {
		Metadata metadata
		Status   struct{ ContainerStatuses []containerStatus }
	}
	err := r.do(ctx, request{method: http.MethodGet, resource: "pods", name: name}, &pod)
	if errors.Is(err, errNotFound) || err == nil && pod.Metadata.DeletionTimestamp != "" {
		return Coordinator{Name: name}, nil
	}
	if err != nil {
		return Coordinator{}, err
	}
	runs := func(s containerStatus) bool { return s.Name == "coordinator" && s.State.Running != nil }
	return Coordinator{
		Name:     name,
		Empty:    pod.Metadata.Annotations[emptyAnnotation] == emptyValue,
		Outdated: newestRevision != "" && pod.Metadata.Labels[revisionLabel] != newestRevision,
		Runs:     slices.ContainsFunc(pod.Status.ContainerStatuses, runs),
		version:  pod.Metadata.ResourceVersion,
	}, nil
}

// ClaimFrom returns the name of a coordinator's volume claim with this number or a higher one, or "" if none exists.
func (r *Release) ClaimFrom(ctx context.Context, number int) (string, error) {
	for ; number < maxReplicas; number++ {
		name := fmt.Sprintf("data-%s-coordinator-%d", r.Name, number)
		if err := r.do(ctx, request{method: http.MethodGet, resource: "persistentvolumeclaims", name: name}, nil); !errors.Is(err, errNotFound) {
			return name, err
		}
	}
	return "", nil
}

// SayEmpty tells the other coordinators whether this pod's volume is without a farm.
func (r *Release) SayEmpty(ctx context.Context, pod string, empty bool) error {
	var value *string // null removes the annotation
	if empty {
		value = new(emptyValue)
	}
	patch := map[string]any{"metadata": map[string]any{"annotations": map[string]*string{emptyAnnotation: value}}}
	return r.do(ctx, request{method: http.MethodPatch, resource: "pods", name: pod, contentType: mergePatch, body: patch}, nil)
}

// Delete deletes a pod, unless it has changed since it was read. The StatefulSet then makes it anew.
func (r *Release) Delete(ctx context.Context, c Coordinator) error {
	options := map[string]any{"preconditions": map[string]string{"resourceVersion": c.version}}
	return r.do(ctx, request{method: http.MethodDelete, resource: "pods", name: c.Name, contentType: "application/json", body: options}, nil)
}
