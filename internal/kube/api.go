// Package kube reads and changes the Kubernetes objects of one installation of gavel's Helm chart, from inside one of
// its pods. It never lists objects, so the pod's role can name each object that it may touch. It sends its few
// requests itself, because everybody who builds gavel would have to compile Kubernetes' large client library.
package kube

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// AccountDir is where a pod has the token, the certificate authority and the namespace of its service account.
	AccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
	// requestTimeout ends a request that a network policy drops.
	requestTimeout = 10 * time.Second
	// maxAnswerBytes is above the 1.5 MiB that etcd takes for one object.
	maxAnswerBytes = 4 << 20

	mergePatch      = "application/merge-patch+json"
	serverSideApply = "application/apply-patch+yaml"
)

var errNotFound = errors.New("it does not exist")

// Release is one installation of the chart.
type Release struct {
	// Name is the name of the Helm release, which begins the names of its objects.
	Name string
	// Namespace is that of this pod.
	Namespace string

	server, accountDir string
	http               *http.Client
}

// Open returns the release of this name in the pod's namespace. It sends nothing.
func Open(name, accountDir string) (*Release, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("--kubernetes works only in a pod of the Helm chart, and KUBERNETES_SERVICE_HOST is not set here")
	}
	authority, authorityErr := os.ReadFile(filepath.Join(accountDir, "ca.crt"))
	namespace, namespaceErr := os.ReadFile(filepath.Join(accountDir, "namespace"))
	if err := errors.Join(authorityErr, namespaceErr); err != nil {
		return nil, fmt.Errorf("reading the pod's service account: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, errors.New("the file ca.crt of the pod's service account has no certificate")
	}
	direct := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}} // HTTPS_PROXY is for what lies outside the cluster
	return &Release{
		Name:       name,
		Namespace:  strings.TrimSpace(string(namespace)),
		server:     "https://" + net.JoinHostPort(host, port),
		accountDir: accountDir,
		http:       &http.Client{Transport: direct, Timeout: requestTimeout},
	}, nil
}

// request is one call of Kubernetes' API.
type request struct {
	method, resource, name string
	contentType            string
	body                   any
}

// do sends the request, and decodes the answer into `into` unless that is nil.
func (r *Release) do(ctx context.Context, q request, into any) error {
	if err := r.exchange(ctx, q, into); err != nil {
		return fmt.Errorf("%s %s/%s in Kubernetes: %w", q.method, q.resource, q.name, err)
	}
	return nil
}

func (r *Release) exchange(ctx context.Context, q request, into any) error {
	call, err := r.newCall(ctx, q)
	if err != nil {
		return err
	}
	answer, err := r.http.Do(call)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	decoder := json.NewDecoder(io.LimitReader(answer.Body, maxAnswerBytes))
	switch {
	case answer.StatusCode == http.StatusNotFound:
		return errNotFound
	case answer.StatusCode >= http.StatusMultipleChoices:
		var status struct{ Message string }
		_ = decoder.Decode(&status) // a proxy's page has no message, and the status says enough
		return fmt.Errorf("%s: %s", answer.Status, status.Message)
	case into == nil:
		return nil
	}
	return decoder.Decode(into)
}

func (r *Release) newCall(ctx context.Context, q request) (*http.Request, error) {
	token, err := os.ReadFile(filepath.Join(r.accountDir, "token")) // the kubelet replaces it before it expires
	if err != nil {
		return nil, err
	}
	group := "/api/v1"
	if q.resource == "statefulsets" || q.resource == "deployments" {
		group = "/apis/apps/v1"
	}
	url := r.server + group + "/namespaces/" + r.Namespace + "/" + q.resource + "/" + q.name
	if q.method == http.MethodPatch {
		url += "?fieldManager=gavel"
	}
	var body []byte
	if q.body != nil {
		if body, err = json.Marshal(q.body); err != nil {
			return nil, err
		}
	}
	call, err := http.NewRequestWithContext(ctx, q.method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	call.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	if q.contentType != "" {
		call.Header.Set("Content-Type", q.contentType)
	}
	return call, nil
}

// metadata has the fields that gavel uses of any object's metadata.
type metadata struct {
	Name              string            `json:"name,omitempty"`
	UID               string            `json:"uid,omitempty"`
	ResourceVersion   string            `json:"resourceVersion,omitempty"`
	Generation        int64             `json:"generation,omitempty"`
	DeletionTimestamp string            `json:"deletionTimestamp,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
	Annotations       map[string]string `json:"annotations,omitempty"`
}
