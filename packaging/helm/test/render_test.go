// The tests of the chart are a module of their own, so that gavel does not depend on Helm and Kubernetes.
package test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	apps "k8s.io/api/apps/v1"
	autoscaling "k8s.io/api/autoscaling/v2"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/yaml"
	strict "sigs.k8s.io/json"
	toJSON "sigs.k8s.io/yaml"
)

// scaledObject has the fields of KEDA's reference that the chart uses. KEDA's own types would bring its whole operator.
type scaledObject struct {
	meta.TypeMeta   `json:",inline"`
	meta.ObjectMeta `json:"metadata"`
	Spec            struct {
		Target   autoscaling.CrossVersionObjectReference `json:"scaleTargetRef"`
		Min      int32                                   `json:"minReplicaCount"`
		Max      int32                                   `json:"maxReplicaCount"`
		Polling  int32                                   `json:"pollingInterval"`
		Cooldown int32                                   `json:"cooldownPeriod"`
		Advanced struct {
			HPA struct {
				Behavior autoscaling.HorizontalPodAutoscalerBehavior `json:"behavior"`
			} `json:"horizontalPodAutoscalerConfig"`
		} `json:"advanced"`
		Triggers []struct {
			Type     string            `json:"type"`
			Metadata map[string]string `json:"metadata"`
		} `json:"triggers"`
	} `json:"spec"`
}

// release has the objects of a rendered chart.
type release struct {
	coordinators *apps.StatefulSet
	workers      *apps.Deployment
	services     []*core.Service
	account      *core.ServiceAccount
	budget       *policy.PodDisruptionBudget
	hpa          *autoscaling.HorizontalPodAutoscaler
	keda         *scaledObject
}

// decode refuses what the API server's strict validation does: unknown and repeated fields, and wrong types.
func (r *release) decode(document []byte) error {
	raw, err := toJSON.YAMLToJSONStrict(document)
	if err != nil || string(raw) == "null" {
		return err
	}
	var kind meta.TypeMeta
	if err := strict.UnmarshalCaseSensitivePreserveInts(raw, &kind); err != nil {
		return err
	}
	var service *core.Service
	into := map[string]any{
		"apps/v1 StatefulSet": &r.coordinators, "apps/v1 Deployment": &r.workers, "v1 Service": &service, "policy/v1 PodDisruptionBudget": &r.budget,
		"autoscaling/v2 HorizontalPodAutoscaler": &r.hpa, "keda.sh/v1alpha1 ScaledObject": &r.keda, "v1 ServiceAccount": &r.account,
	}[kind.APIVersion+" "+kind.Kind]
	if into == nil {
		return fmt.Errorf("unknown kind %v", kind)
	}
	faults, err := strict.UnmarshalStrict(raw, into)
	if service != nil {
		r.services = append(r.services, service)
	}
	return errors.Join(append(faults, err)...)
}

// required are the values without a default.
const required = `{image: "gavel:1", store: {url: "s3://builds?endpoint=http://s3.invalid", secret: s3}}`

// render renders the chart as the release gavel in the namespace farm. values override required.
func render(values string) (*release, error) {
	chart, err := loader.Load("../gavel")
	if err != nil {
		return nil, err
	}
	var base, given map[string]any
	if err := errors.Join(toJSON.Unmarshal([]byte(required), &base), toJSON.Unmarshal([]byte(values), &given)); err != nil {
		return nil, err
	}
	maps.Copy(base, given)
	all, err := util.ToRenderValues(chart, base, common.ReleaseOptions{Name: "gavel", Namespace: "farm", IsInstall: true}, nil)
	if err != nil {
		return nil, err
	}
	files, err := engine.Engine{Strict: true}.Render(chart, all)
	r := new(release)
	for name, text := range files {
		for documents := yaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text))); strings.HasSuffix(name, ".yaml"); {
			document, err := documents.Read()
			if err == io.EOF {
				break
			}
			if err = errors.Join(err, r.decode(document)); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return r, err
}

func selects(selector, labels map[string]string) bool {
	for key, value := range selector {
		if labels[key] != value {
			return false
		}
	}
	return len(selector) > 0
}

// portOf returns the number of a container's named port, or 0.
func portOf(c *core.Container, name string) int32 {
	for _, p := range c.Ports {
		if p.Name == name {
			return p.ContainerPort
		}
	}
	return 0
}

func TestObjectsFitTogether(t *testing.T) {
	for values, scaler := range map[string]string{
		`{}`:                        "none",
		`{autoscaler: {kind: hpa}}`: "hpa",
		`{autoscaler: {kind: keda, prometheus: "http://prometheus.invalid"}}`: "keda",
		`{private: false, authorities: ca, imagePullSecrets: [{name: pull}], coordinators: {replicas: 5, storageClass: fast, nodeSelector: {disk: ssd}},
		  workers: {replicas: 0, onePerNode: false, tolerations: [{key: spot, operator: Exists}]}}`: "none",
	} {
		r, err := render(strings.ReplaceAll(values, "\t", " "))
		if err != nil {
			t.Fatalf("%s: %v", values, err)
		}
		want := func(holds bool, what string) {
			t.Helper()
			if !holds {
				t.Errorf("%s: want that %s", values, what)
			}
		}
		coordinator, worker := r.coordinators.Spec.Template, r.workers.Spec.Template
		selectors := []map[string]string{r.coordinators.Spec.Selector.MatchLabels, r.budget.Spec.Selector.MatchLabels}
		headless := false
		for _, s := range r.services {
			selectors = append(selectors, s.Spec.Selector)
			headless = headless || s.Name == r.coordinators.Spec.ServiceName && s.Spec.ClusterIP == core.ClusterIPNone && s.Spec.PublishNotReadyAddresses
			for _, p := range s.Spec.Ports {
				want(portOf(&coordinator.Spec.Containers[0], p.TargetPort.StrVal) == p.Port, "coordinators have the port "+p.Name)
			}
		}
		for _, s := range selectors {
			want(selects(s, coordinator.Labels) && !selects(s, worker.Labels), fmt.Sprint(s, " selects the coordinators alone"))
		}
		want(headless, "coordinators have names before they are ready")
		want(selects(r.workers.Spec.Selector.MatchLabels, worker.Labels), "the Deployment selects its pods")
		want(len(worker.Spec.Containers[0].EnvFrom) == 0, "workers do not get the store's credentials")
		want((r.workers.Spec.Replicas != nil) == (scaler == "none"), "an upgrade leaves the autoscaler's replicas alone")
		want((r.hpa != nil) == (scaler == "hpa") && (r.keda != nil) == (scaler == "keda"), "the autoscaler is "+scaler)
		want(r.hpa == nil || r.hpa.Spec.ScaleTargetRef.Name == r.workers.Name && *r.hpa.Spec.MinReplicas == 0, "the HPA scales the workers from zero")
		want(r.keda == nil || r.keda.Spec.Target.Name == r.workers.Name && r.keda.Spec.Min == 0, "KEDA scales the workers from zero")
	}
}

func TestOnlyCoordinatorsGetTheRole(t *testing.T) {
	r, err := render(`{store: {url: "s3://b?endpoint=https://s3.invalid"}, serviceAccount: {annotations: {eks.amazonaws.com/role-arn: builds}}}`)
	if err != nil {
		t.Fatal(err)
	}
	pod := r.coordinators.Spec.Template.Spec
	if r.account == nil || r.account.Annotations["eks.amazonaws.com/role-arn"] != "builds" || pod.ServiceAccountName != r.account.Name || len(pod.Containers[0].EnvFrom) > 0 {
		t.Errorf("the service account is %v, and the coordinators have %v", r.account, pod)
	}
	if name := r.workers.Spec.Template.Spec.ServiceAccountName; name != "" {
		t.Errorf("workers have the service account %s", name)
	}
	if r, err = render(`{}`); err != nil || r.account != nil || r.coordinators.Spec.Template.Spec.ServiceAccountName != "" {
		t.Errorf("without annotations there is a service account: %v", err)
	}
}

func TestSizesAndRetentionReachTheNodes(t *testing.T) {
	const store = `store: {url: "s3://b?endpoint=https://s3.invalid", secret: s3, size: 20GB, retain: forever, retainLogs: 7d}`
	for storage, caches := range map[string]string{"40Gi": "30720MiB", "1.5Ti": "1179648MiB", "10G": "7152MiB", "4000000000": "2861MiB"} {
		r, err := render(fmt.Sprintf(`{%s, workers: {resources: {requests: {ephemeral-storage: %s}}}}`, store, storage))
		if err != nil {
			t.Fatal(err)
		}
		if args := r.workers.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--store-size="+caches) {
			t.Errorf("workers that request %s have %q, want a size of %s", storage, args, caches)
		}
		args := strings.Join(r.coordinators.Spec.Template.Spec.Containers[0].Args, " ")
		if !strings.Contains(args, "--retain=forever --retain-logs=7d --store-size=20GB") || strings.Contains(args, "--retain-proofs") {
			t.Errorf("the coordinators have %s", args)
		}
	}
}

func TestBadValuesAreRefused(t *testing.T) {
	for values, want := range map[string]string{
		`{image: ""}`:                       "image",
		`{store: {url: /blobs, secret: s}}`: "url",
		`{store: {url: "s3://b?endpoint=https://s3.invalid"}}`:          "store.secret",
		`{coordinators: {replicas: 10}}`:                                "replicas",
		`{workers: {slot: 4}}`:                                          "slot",
		`{workers: {resources: {limit: {memory: 1Gi}}}}`:                `unknown field "spec.template.spec.containers[0].resources.limit"`,
		`{workers: {resources: {requests: {ephemeral-storage: 40Mi}}}}`: "at least 1Gi",
		`{store: {url: "s3://b", secret: s, retain: long}}`:             "retain",
		`{coordinators: {disk: much}}`:                                  "quantities must match",
		`{autoscaler: {kind: keda}}`:                                    "autoscaler.prometheus",
		`{autoscaler: {min: 30}}`:                                       "autoscaler.max",
	} {
		if _, err := render(values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want a refusal that names %s", values, err, want)
		}
	}
}
