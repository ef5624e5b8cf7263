//go:build itest

package test

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
)

// patience bounds each wait, also on a machine with a high load.
const patience = 5 * time.Minute

// cluster runs pods as containers of Docker, on a network of their own without a way out.
type cluster struct {
	t *testing.T
	// name is that of the network and the image, and begins those of the containers.
	name string
	// dir has a directory for each Secret, ConfigMap and volume.
	dir string
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) output(program string, args ...string) string {
	c.t.Helper()
	var said strings.Builder
	command := exec.Command(program, args...)
	command.Stderr = &said
	out, err := command.Output()
	if err != nil {
		c.t.Fatalf("%s %s: %v\n%s%s", program, args[0], err, out, &said)
	}
	return strings.TrimSpace(string(out))
}

func (c *cluster) docker(args ...string) string { c.t.Helper(); return c.output("docker", args...) }

// newCluster makes an image of bin/gavel as make dist does, and the network.
func newCluster(t *testing.T) *cluster {
	c := &cluster{t, "gavel-chart-" + strings.ToLower(rand.Text()[:8]), t.TempDir()}
	c.output("sh", "-ec", `mkdir -p $0/root/usr/bin; cp ../../../bin/gavel $0/root/usr/bin
		SOURCE_DATE_EPOCH=0 sh ../../image $0/root $1 $(go env GOARCH) $0/layout; tar -C $0/layout -c . | docker load`, c.dir, c.name)
	t.Cleanup(func() { c.docker("rmi", c.image()) })
	c.docker("network", "create", "--internal", c.name)
	t.Cleanup(func() {
		for _, name := range strings.Fields(c.docker("ps", "--all", "--format={{.Names}}", "--filter=label="+c.name)) {
			if t.Failed() {
				log, _ := exec.Command("docker", "logs", "--tail=25", name).CombinedOutput()
				t.Logf("%s:\n%s", name, log)
			}
			c.docker("rm", "--force", name)
		}
		c.docker("network", "rm", c.name)
	})
	return c
}

func (c *cluster) image() string { return "gavel:" + c.name }

// run starts a container on the network, and returns its id.
func (c *cluster) run(name string, args ...string) string {
	c.t.Helper()
	return c.docker(slices.Concat([]string{"run", "--detach", "--pull=never", "--network", c.name, "--label", c.name, "--name", c.name + "-" + name}, args)...)
}

// put sets a key of a Secret or ConfigMap. Running pods see it.
func (c *cluster) put(object, key, value string) {
	dir := c.volume(object)
	check(c.t, os.WriteFile(filepath.Join(dir, ".new"), []byte(value), 0o644))
	check(c.t, os.Rename(filepath.Join(dir, ".new"), filepath.Join(dir, key)))
}

func (c *cluster) volume(name string) string {
	dir := filepath.Join(c.dir, name)
	check(c.t, os.MkdirAll(dir, 0o777))
	check(c.t, os.Chmod(dir, 0o777))
	return dir
}

// pod is a pod with one container, and at most one init container.
type pod struct {
	*cluster
	podName string
	spec    core.PodSpec
	dns     []string // the names that Services give it
	id      string   // of the container that runs

	process *exec.Cmd // in its place, with -workers-as-processes
	metrics string    // the HOST:PORT of that process
}

// source returns the directory of a volume, and the keys that the pod takes of it if not all. A volume that
// the pod does not declare is its claim.
func (p *pod) source(m core.VolumeMount) (dir string, items []core.KeyToPath) {
	for _, v := range p.spec.Volumes {
		switch {
		case v.Name != m.Name:
		case v.ConfigMap != nil:
			return p.volume(v.ConfigMap.Name), v.ConfigMap.Items
		case v.Secret != nil:
			return p.volume(v.Secret.SecretName), v.Secret.Items
		}
	}
	return p.volume(p.podName + "-" + m.Name), nil
}

// mount returns Docker's flags for a volume.
func (p *pod) mount(m core.VolumeMount) (flags []string) {
	dir, items := p.source(m)
	if items == nil {
		items = []core.KeyToPath{{}} // the whole directory
	}
	for _, item := range items {
		flags = append(flags, fmt.Sprintf("--mount=type=bind,src=%s,dst=%s,readonly=%t", filepath.Join(dir, item.Key), filepath.Join(m.MountPath, item.Path), m.ReadOnly))
	}
	return flags
}

// begin starts one container of the pod with its arguments, variables, volumes, user and rights.
func (p *pod) begin(c *core.Container) {
	p.t.Helper()
	flags, args := []string{"--hostname", p.podName}, slices.Clone(c.Args)
	for _, name := range p.dns {
		flags = append(flags, "--network-alias", name)
	}
	for _, e := range c.Env {
		if e.ValueFrom != nil {
			e.Value = map[string]string{"metadata.name": p.podName}[e.ValueFrom.FieldRef.FieldPath]
		}
		flags = append(flags, "--env", e.Name+"="+e.Value)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "$("+e.Name+")", e.Value)
		}
	}
	for _, from := range c.EnvFrom {
		files, _ := filepath.Glob(filepath.Join(p.dir, from.SecretRef.Name, "*")) // the pattern is well-formed
		for _, file := range files {
			value, err := os.ReadFile(file)
			check(p.t, err)
			flags = append(flags, "--env", filepath.Base(file)+"="+string(value))
		}
	}
	for _, m := range c.VolumeMounts {
		flags = append(flags, p.mount(m)...)
	}
	if s := p.spec.SecurityContext; s != nil {
		flags = append(flags, fmt.Sprintf("--user=%d:%d", *s.RunAsUser, *s.RunAsGroup))
	}
	if s := c.SecurityContext; s.Privileged != nil {
		flags = append(flags, fmt.Sprint("--privileged=", *s.Privileged))
	} else {
		flags = append(flags, fmt.Sprint("--read-only=", *s.ReadOnlyRootFilesystem), fmt.Sprint("--security-opt=no-new-privileges=", !*s.AllowPrivilegeEscalation), fmt.Sprint("--cap-drop=", s.Capabilities.Drop[0]))
	}
	if limit := c.Resources.Limits.Memory().Value(); limit > 0 {
		flags = append(flags, fmt.Sprint("--memory=", limit))
	}
	p.id = p.run(p.podName, slices.Concat(flags, []string{c.Image}, args)...)
}

// create starts the pod's first container.
func (p *pod) create() { p.begin(&slices.Concat(p.spec.InitContainers, p.spec.Containers)[0]) }

// start waits for the init container, and starts the other.
func (p *pod) start() {
	p.t.Helper()
	if len(p.spec.InitContainers) > 0 {
		p.ends()
		p.begin(&p.spec.Containers[0])
	}
}

// ends waits until the container has ended with exit status 0, and removes it.
func (p *pod) ends() {
	p.t.Helper()
	if status := p.output("timeout", fmt.Sprint(patience.Seconds()), "docker", "wait", p.id); status != "0" {
		p.t.Fatalf("%s has ended with exit status %s", p.podName, status)
	}
	p.docker("rm", p.id)
}

// terminate stops the pod as the kubelet does.
func (p *pod) terminate() {
	p.t.Helper()
	grace := int64(core.DefaultTerminationGracePeriodSeconds)
	if p.spec.TerminationGracePeriodSeconds != nil {
		grace = *p.spec.TerminationGracePeriodSeconds
	}
	if p.process != nil {
		p.terminateProcess(time.Duration(grace) * time.Second)
		return
	}
	p.docker("stop", "-t", fmt.Sprint(grace), p.id)
	p.ends()
}

func (p *pod) address() string {
	p.t.Helper()
	address := p.docker("inspect", "--format={{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", p.id)
	if address == "" {
		p.t.Fatalf("%s does not run", p.podName)
	}
	return address
}

// get asks the pod at a named port, and returns the answer if its status is 200.
func (p *pod) get(port, path string) (text string, ok bool) {
	direct := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	at := p.metrics
	if p.process == nil || port != "metrics" {
		at = fmt.Sprint(p.address(), ":", portOf(&p.spec.Containers[0], port))
	}
	answer, err := direct.Get("http://" + at + path)
	if err != nil {
		return "", false
	}
	defer answer.Body.Close()
	raw, err := io.ReadAll(answer.Body)
	return string(raw), err == nil && answer.StatusCode == http.StatusOK
}

// ready waits until all three probes have succeeded.
func (p *pod) ready() {
	p.t.Helper()
	c := &p.spec.Containers[0]
	for _, probe := range []*core.Probe{c.StartupProbe, c.ReadinessProbe, c.LivenessProbe} {
		p.eventually(p.podName+" answers "+probe.HTTPGet.Path, func() bool {
			_, ok := p.get(probe.HTTPGet.Port.StrVal, probe.HTTPGet.Path)
			return ok
		})
	}
}

// gavel is kubectl exec POD -- gavel.
func (p *pod) gavel(args ...string) string {
	p.t.Helper()
	return p.output("timeout", slices.Concat([]string{fmt.Sprint(patience.Seconds()), "docker", "exec", p.id, "gavel"}, args)...)
}

func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	began := time.Now()
	for deadline := began.Add(patience); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("it never happens that %s", what)
		}
	}
	c.t.Logf("%s, after %.1f s", what, time.Since(began).Seconds())
}
