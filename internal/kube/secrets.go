package kube

import (
	"context"
	"errors"
	"net/http"
)

// Secret is a Secret as it was read. Helm does not own the release's Secrets, so they outlast an uninstall as the
// volumes do, and no upgrade can empty them.
type Secret struct {
	Name string
	// Data has the entries. It is empty if the Secret does not exist.
	Data map[string][]byte

	version     string // empty if the Secret does not exist
	annotations map[string]string
}

type secretObject struct {
	APIVersion string            `json:"apiVersion,omitempty"`
	Kind       string            `json:"kind,omitempty"`
	Metadata   metadata          `json:"metadata"`
	Data       map[string][]byte `json:"data,omitempty"`
}

// Invitations reads the Secret with the workers' invitation.
func (r *Release) Invitations(ctx context.Context) (*Secret, error) {
	return r.readSecret(ctx, r.Name+"-invitations")
}

func (r *Release) readSecret(ctx context.Context, name string) (*Secret, error) {
	var got secretObject
	if err := r.do(ctx, request{method: http.MethodGet, resource: "secrets", name: name}, &got); err != nil && !errors.Is(err, errNotFound) {
		return nil, err
	}
	return &Secret{Name: name, Data: got.Data, version: got.Metadata.ResourceVersion, annotations: got.Metadata.Annotations}, nil
}

// Change sets some entries of a Secret, and deletes those whose value is nil. It creates the Secret if necessary. It
// fails if somebody else has changed the Secret since it was read.
func (r *Release) Change(ctx context.Context, s *Secret, entries map[string][]byte) error {
	if s.version == "" {
		if err := r.create(ctx, s); err != nil {
			return err
		}
	}
	var got secretObject
	patch := secretObject{Metadata: metadata{ResourceVersion: s.version}, Data: entries}
	if err := r.do(ctx, request{method: http.MethodPatch, resource: "secrets", name: s.Name, contentType: mergePatch, body: patch}, &got); err != nil {
		return err
	}
	s.Data = got.Data
	s.version = got.Metadata.ResourceVersion
	return nil
}

// create makes an empty Secret. It uses server-side apply, because a role cannot limit a POST to one name.
func (r *Release) create(ctx context.Context, s *Secret) error {
	labels := map[string]string{"app.kubernetes.io/name": "gavel", "app.kubernetes.io/instance": r.Name}
	empty := secretObject{APIVersion: "v1", Kind: "Secret", Metadata: metadata{Name: s.Name, Labels: labels}}
	var got secretObject
	if err := r.do(ctx, request{method: http.MethodPatch, resource: "secrets", name: s.Name, contentType: serverSideApply, body: empty}, &got); err != nil {
		return err
	}
	if len(got.Data) > 0 {
		return errors.New("somebody else has just made the Secret " + s.Name)
	}
	s.version = got.Metadata.ResourceVersion
	return nil
}
