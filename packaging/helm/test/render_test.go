// The tests of the chart are a module of their own, so that gavel does not depend on Helm and Kubernetes.
package test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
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
	rbac "k8s.io/api/rbac/v1"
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

// serviceMonitor has the fields of the Prometheus Operator's reference that the chart uses.
type serviceMonitor struct {
	meta.TypeMeta   `json:",inline"`
	meta.ObjectMeta `json:"metadata"`
	Spec            struct {
		Selector  meta.LabelSelector `json:"selector"`
		Endpoints []struct {
			Port        string `json:"port"`
			Interval    string `json:"interval"`
			Relabelings []struct {
				Action      string `json:"action"`
				TargetLabel string `json:"targetLabel"`
				Replacement string `json:"replacement"`
			} `json:"relabelings"`
		} `json:"endpoints"`
	} `json:"spec"`
}

// release has the objects of a rendered chart.
type release struct {
	coordinators   *apps.StatefulSet
	workers, admin *apps.Deployment
	services       map[string]*core.Service
	accounts       map[string]*core.ServiceAccount
	roles          map[string]*rbac.Role
	budget         *policy.PodDisruptionBudget
	hpa            *autoscaling.HorizontalPodAutoscaler
	keda           *scaledObject
	monitor        *serviceMonitor
	notes          string
}

// decode refuses what the API server's strict validation does: unknown and repeated fields, and wrong types.
func (r *release) decode(document []byte) error {
	raw, err := toJSON.YAMLToJSONStrict(document)
	if err != nil || string(raw) == "null" {
		return err
	}
	var head meta.PartialObjectMetadata
	if err := strict.UnmarshalCaseSensitivePreserveInts(raw, &head); err != nil {
		return err
	}
	var into any
	switch kind := head.APIVersion + " " + head.Kind; kind {
	case "apps/v1 StatefulSet":
		into = &r.coordinators
	case "apps/v1 Deployment":
		into = map[string]any{"gavel-worker": &r.workers, "gavel-admin": &r.admin}[head.Name]
	case "v1 Service":
		into = add(r.services, head.Name)
	case "v1 ServiceAccount":
		into = add(r.accounts, head.Name)
	case "rbac.authorization.k8s.io/v1 Role":
		into = add(r.roles, head.Name)
	case "rbac.authorization.k8s.io/v1 RoleBinding":
		into = new(rbac.RoleBinding)
	case "policy/v1 PodDisruptionBudget":
		into = &r.budget
	case "autoscaling/v2 HorizontalPodAutoscaler":
		into = &r.hpa
	case "keda.sh/v1alpha1 ScaledObject":
		into = &r.keda
	case "monitoring.coreos.com/v1 ServiceMonitor":
		into = &r.monitor
	default:
		return fmt.Errorf("unknown kind %s", kind)
	}
	faults, err := strict.UnmarshalStrict(raw, into)
	return errors.Join(append(faults, err)...)
}

func add[T any](objects map[string]*T, name string) *T {
	objects[name] = new(T)
	return objects[name]
}

// render renders the chart as the release gavel in the namespace farm, with an image and these values.
func render(values string) (*release, error) { return renderOver(nil, values, cluster{}) }

// renderOver takes other defaults than the chart's, as helm upgrade --reuse-values does.
func renderOver(defaults []byte, values string, in cluster) (*release, error) {
	chart, err := loader.Load("../gavel")
	if err != nil {
		return nil, err
	}
	if defaults != nil {
		if chart.Values, err = common.ReadValues(defaults); err != nil {
			return nil, err
		}
	}
	given := map[string]any{"image": "gavel:1"}
	if err := toJSON.Unmarshal([]byte(strings.ReplaceAll(values, "\t", " ")), &given); err != nil {
		return nil, err
	}
	all, err := util.ToRenderValues(chart, given, common.ReleaseOptions{Name: "gavel", Namespace: "farm", IsInstall: !in.upgrade, IsUpgrade: in.upgrade}, nil)
	if err != nil {
		return nil, err
	}
	files, err := engine.Engine{Strict: true, CustomTemplateFuncs: map[string]any{"lookup": in.lookup}}.Render(chart, all)
	r := &release{services: map[string]*core.Service{}, accounts: map[string]*core.ServiceAccount{}, roles: map[string]*rbac.Role{}}
	r.notes = files["gavel/templates/NOTES.txt"]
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
		r, err := render(values)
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
			want(selects(s, coordinator.Labels) && !selects(s, worker.Labels) && !selects(s, r.admin.Spec.Template.Labels), fmt.Sprint(s, " selects the coordinators alone"))
		}
		want(headless, "coordinators have names before they are ready")
		want(selects(r.workers.Spec.Selector.MatchLabels, worker.Labels), "the Deployment selects its pods")
		want(len(worker.Spec.Containers[0].EnvFrom) == 0, "workers do not get the store's credentials")
		want((r.workers.Spec.Replicas != nil) == (scaler == "none"), "an upgrade leaves the autoscaler's replicas alone")
		want((r.hpa != nil) == (scaler == "hpa") && (r.keda != nil) == (scaler == "keda"), "the autoscaler is "+scaler)
		want(r.hpa == nil || r.hpa.Spec.ScaleTargetRef.Name == r.workers.Name && *r.hpa.Spec.MinReplicas == 3, "the HPA keeps enough workers for a build")
		want(r.keda == nil || r.keda.Spec.Target.Name == r.workers.Name && r.keda.Spec.Min == 0, "KEDA scales the workers from zero")
	}
}

func TestOnlyCoordinatorsGetTheRole(t *testing.T) {
	r, err := render(`{store: {url: "s3://b?endpoint=https://s3.invalid"}, serviceAccount: {annotations: {eks.amazonaws.com/role-arn: builds}}}`)
	if err != nil {
		t.Fatal(err)
	}
	pod := r.coordinators.Spec.Template.Spec
	for name, account := range r.accounts {
		if hasRole := account.Annotations["eks.amazonaws.com/role-arn"] == "builds"; hasRole != (name == pod.ServiceAccountName) {
			t.Errorf("the service account %s has the role: %t", name, hasRole)
		}
	}
	if r.accounts[pod.ServiceAccountName] == nil || len(pod.Containers[0].EnvFrom) > 0 {
		t.Errorf("the coordinators have %v", pod)
	}
	if name := r.workers.Spec.Template.Spec.ServiceAccountName; name != "" {
		t.Errorf("workers have the service account %s", name)
	}
}

func TestNeitherWorkersNorCoordinatorsCanReadTheKeys(t *testing.T) {
	r, err := render(`{}`)
	if err != nil {
		t.Fatal(err)
	}
	for name, role := range r.roles {
		for _, rule := range role.Rules {
			if len(rule.ResourceNames) == 0 {
				t.Errorf("the role %s allows %v for all %v", name, rule.Verbs, rule.Resources)
			}
		}
	}
	for _, pod := range []core.PodSpec{r.workers.Spec.Template.Spec, r.coordinators.Spec.Template.Spec} {
		container := pod.Containers[0]
		hasToken := slices.ContainsFunc(container.VolumeMounts, func(m core.VolumeMount) bool { return m.Name == "account" })
		hasKeys := slices.ContainsFunc(pod.Volumes, func(v core.Volume) bool { return v.Secret != nil && v.Secret.SecretName == "gavel-keys" })
		if *pod.AutomountServiceAccountToken || hasToken || hasKeys {
			t.Errorf("the container %s has %v", container.Name, container.VolumeMounts)
		}
	}
}

func TestOperatorsValuesReachTheObjects(t *testing.T) {
	const extras = `{annotations: {team: ci}, env: [{name: HTTPS_PROXY, value: "http://proxy.invalid"}],
	  extraVolumes: [{name: more, emptyDir: {}}], extraVolumeMounts: [{name: more, mountPath: /more}]}`
	r, err := render(`{service: {type: LoadBalancer, nodePort: 30300, annotations: {team: ci}}, publicAddress: "farm.example:443,https://pages.example", tlsSecret: own,
	  serviceMonitor: {enabled: true, labels: {release: prometheus}}, coordinators: ` + extras + `, workers: ` + extras + `}`)
	if err != nil {
		t.Fatal(err)
	}
	if s := r.services["gavel"]; s.Spec.Type != core.ServiceTypeLoadBalancer || s.Spec.Ports[0].NodePort != 30300 || s.Annotations["team"] != "ci" {
		t.Errorf("the Service is %v", s)
	}
	args := strings.Join(r.coordinators.Spec.Template.Spec.Containers[0].Args, " ")
	if !strings.Contains(args, "--public-address=farm.example:443,https://pages.example --tls-certificate=/tls/tls.crt --tls-key=/tls/tls.key") {
		t.Errorf("the coordinators have %s", args)
	}
	metrics := r.services["gavel-metrics"]
	if !selects(r.monitor.Spec.Selector.MatchLabels, metrics.Labels) || r.monitor.Labels["release"] != "prometheus" {
		t.Errorf("the ServiceMonitor is %v", r.monitor)
	}
	for _, pod := range []core.PodTemplateSpec{r.coordinators.Spec.Template, r.workers.Spec.Template} {
		c := pod.Spec.Containers[0]
		if pod.Annotations["team"] != "ci" || last(c.Env).Name != "HTTPS_PROXY" || last(c.VolumeMounts).Name != "more" || last(pod.Spec.Volumes).Name != "more" {
			t.Errorf("the pod of %s is %v", c.Name, pod)
		}
		if !selects(metrics.Spec.Selector, pod.Labels) {
			t.Errorf("nobody reads the metrics of %s", c.Name)
		}
	}
}

func last[T any](items []T) T { return items[len(items)-1] }

func TestTheValuesOfTheReleasedChartAreEnough(t *testing.T) {
	released, err := exec.Command("git", "show", "818b05d0:packaging/helm/gavel/values.yaml").Output()
	if err != nil {
		t.Fatal(err)
	}
	r, err := renderOver(released, `{store: {url: "s3://b?endpoint=https://s3.invalid", secret: s3}, autoscaler: {kind: keda, prometheus: "http://prometheus.invalid"}}`, cluster{})
	if err != nil {
		t.Fatal(err)
	}
	if args := r.coordinators.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--public-address=gavel.farm.svc.cluster.local:7300") {
		t.Errorf("the coordinators have %q", args)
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
		`{image: ""}`:                                                   "image",
		`{store: {url: /blobs, secret: s}}`:                             "url",
		`{store: {url: "s3://b?endpoint=https://s3.invalid"}}`:          "store.secret",
		`{coordinators: {replicas: 10}}`:                                "replicas",
		`{workers: {slot: 4}}`:                                          "slot",
		`{workers: {resources: {limit: {memory: 1Gi}}}}`:                `unknown field "spec.template.spec.containers[0].resources.limit"`,
		`{workers: {resources: {requests: {ephemeral-storage: 40Mi}}}}`: "at least 1Gi",
		`{store: {url: "s3://b", secret: s, retain: long}}`:             "retain",
		`{coordinators: {disk: much}}`:                                  "quantities must match",
		`{autoscaler: {kind: keda}}`:                                    "autoscaler.prometheus",
		`{service: {nodePort: 30300}}`:                                  "service.type",
		`{publicAddress: "https://farm.example"}`:                       "publicAddress",
		`{autoscaler: {min: 30}}`:                                       "autoscaler.max",
	} {
		if _, err := render(values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want a refusal that names %s", values, err, want)
		}
	}
}
