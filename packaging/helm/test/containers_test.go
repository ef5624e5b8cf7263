//go:build itest

package test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

// startBucket runs an S3 server with TLS, and makes the Secret s3 and the ConfigMap ca for it. It returns the
// directory with the objects.
func (c *cluster) startBucket() string {
	dir, secret := c.volume("server"), rand.Text()
	program := filepath.Join(cmp.Or(os.Getenv("GAVEL_TOOLS"), os.Getenv("HOME")+"/.cache/gavel-tools"), "versitygw")
	_, err := os.Stat(program)
	check(c.t, err) // sh .ci/tools builds it
	c.output("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=s3", "-addext", "subjectAltName=DNS:s3.test", "-keyout", dir+"/key", "-out", dir+"/crt")
	c.put("ca", "ca.crt", c.output("cat", dir+"/crt")+"\n")
	c.put("s3", "AWS_ACCESS_KEY_ID", "farm")
	c.put("s3", "AWS_SECRET_ACCESS_KEY", secret)
	objects := c.volume("server/buckets/builds")
	c.run("s3", "--network-alias=s3.test", "--volume="+dir+":/srv", "--volume="+program+":/versitygw:ro", "--entrypoint=/versitygw",
		"--env=ROOT_ACCESS_KEY=farm", "--env=ROOT_SECRET_KEY="+secret, "--env=AWS_EC2_METADATA_DISABLED=true",
		c.image(), "--quiet", "--port", ":7070", "--cert", "/srv/crt", "--key", "/srv/key", "posix", "/srv/buckets")
	return objects
}

// client runs gavel in a container of its own, which knows only the Service's name and a key.
func (c *cluster) client(key string, args ...string) string {
	c.t.Helper()
	return c.output("timeout", slices.Concat([]string{fmt.Sprint(patience.Seconds()), "docker", "run", "--rm", "--pull=never", "--network", c.name, "--label", c.name,
		"--env=HOME=/tmp", "--env=GAVEL_FARM=gavel.farm.svc.cluster.local:7300", "--env=GAVEL_KEY=" + key, "--volume=" + c.volume("work") + ":/work", "--workdir=/work", c.image()}, args)...)
}

// metric returns the value of a series at a pod, or 0.
func (p *pod) metric(series string) (value float64) {
	text, _ := p.get("metrics", "/metrics")
	if m := regexp.MustCompile(`\n` + regexp.QuoteMeta(series) + ` (\S+)`).FindStringSubmatch(text); m != nil {
		value, _ = strconv.ParseFloat(m[1], 64)
	}
	return value
}

// replicas is what KEDA would make of the trigger and a coordinator's metrics.
func (r *release) replicas(at *pod) int {
	trigger := r.keda.Spec.Triggers[0].Metadata
	threshold, err := strconv.ParseFloat(trigger["threshold"], 64)
	check(at.t, err)
	series := strings.TrimSuffix(strings.TrimPrefix(strings.Replace(trigger["query"], `job="gavel",`, "", 1), "max("), ")")
	return int(math.Ceil(at.metric(series) / threshold))
}

// The steps are those of docs/guides/operating/ELASTIC.md.
func TestFarmInContainers(t *testing.T) {
	c := newCluster(t)
	objects := c.startBucket()
	r, err := render(fmt.Sprintf(`{image: %q, authorities: ca, store: {url: "s3://builds/farm?endpoint=https://s3.test:7070&region=us-east-1", secret: s3},
  autoscaler: {kind: keda, prometheus: "http://prometheus.invalid"}}`, c.image()))
	check(t, err)
	var coordinators []*pod
	for i := range *r.coordinators.Spec.Replicas {
		p := &pod{cluster: c, podName: fmt.Sprint(r.coordinators.Name, "-", i), spec: r.coordinators.Spec.Template.Spec}
		for _, s := range r.services {
			name := s.Name + ".farm.svc.cluster.local"
			if s.Spec.ClusterIP == core.ClusterIPNone {
				p.dns = append(p.dns, p.podName+"."+name)
			} else {
				p.dns = append(p.dns, name)
			}
		}
		p.create()
		coordinators = append(coordinators, p)
	}
	first := coordinators[0]
	first.start()
	first.ready()
	admin, requester := first.gavel("keys", "export", "/data/farm/keys/admin"), first.gavel("keys", "export", "/data/farm/keys/requester")
	for _, p := range coordinators[1:] {
		c.put("gavel-invitations", p.podName, first.gavel("cluster", "invite"))
	}
	c.put("gavel-invitations", "worker", first.gavel("cluster", "invite", "--worker", "--operator", "cluster", "--reusable", "--at-once", "20", "--expires", "8760h"))
	for _, step := range []func(*pod){(*pod).start, (*pod).ready} {
		for _, p := range coordinators[1:] {
			step(p)
		}
	}
	t.Log(first.gavel("cluster", "status", "--wait"))

	c.output("sh", "-ec", `mkdir -p $0/root/bin $0/src; cp $(command -v busybox) $0/root/bin; ln -s busybox $0/root/bin/sh; echo text >$0/src/in`, c.volume("work"))
	c.client(requester, "image", "add", "busybox", "dir:root")
	submit := func(word string) string {
		return c.client(requester, "submit", "--detach", "--image", "busybox", "--output", "out", "src", "--", "sh", "-c", "busybox cat in >out; echo "+word+" >>out")
	}
	delivered := func(build, word string) {
		t.Helper()
		c.client(requester, "wait", build)
		c.client(requester, "download", build, "-o", word)
		if got := c.output("cat", filepath.Join(c.volume("work"), word, "out")); got != "text\n"+word {
			t.Fatalf("the build has made %q", got)
		}
	}

	// From zero.
	c.publish(coordinators)
	if n := r.replicas(first); n != 0 {
		t.Errorf("an idle farm wants %d workers", n)
	}
	build := submit("first")
	var workers []*pod
	scale := func() {
		for n := r.replicas(coordinators[1]); len(workers) < n; {
			p := &pod{cluster: c, podName: fmt.Sprint(r.workers.Name, "-", len(workers)), spec: r.workers.Spec.Template.Spec}
			if *asProcesses {
				p.beginProcess(&p.spec.Containers[0])
			} else {
				p.create()
			}
			p.ready()
			workers = append(workers, p)
		}
	}
	c.eventually("the figure asks for a builder and two validators", func() bool { scale(); return len(workers) >= 3 })
	delivered(build, "first")
	if blobs, _ := os.ReadDir(filepath.Join(objects, "farm", "blobs")); len(blobs) == 0 {
		t.Error("the bucket has no blobs")
	}
	if *asProcesses {
		t.Log("NOT TESTED: the workers' privileged container")
	} else if said := workers[0].gavel("doctor"); !strings.Contains(said, "isolation  full") {
		t.Errorf("in a worker's pod:\n%s", said)
	}
	if said, err := exec.Command("docker", "run", "--rm", "--pull=never", "--network=none", c.image(), "doctor").Output(); err == nil || !strings.Contains(string(said), "start the container with docker run --privileged") {
		t.Errorf("in a container without privileges: %v\n%s", err, said)
	}

	whole := func() {
		for _, p := range coordinators {
			c.eventually(p.podName+" reaches the others", func() bool {
				return !slices.ContainsFunc(coordinators, func(o *pod) bool { return o != p && p.metric(`gavel_peer_up{peer="`+o.podName+`"}`) != 1 })
			})
		}
	}

	// A rolling update, in which every pod gets another address.
	for _, p := range slices.Backward(coordinators) {
		before := p.address()
		p.terminate()
		c.run("after-"+p.podName, c.image(), "cluster", "prepare", "--name=idle", "--invitations=/tmp") // it only takes the free address
		p.create()
		p.start()
		c.publish(coordinators)
		p.ready()
		whole()
		if p.address() == before {
			t.Errorf("%s has its old address", p.podName)
		}
	}
	delivered(submit("second"), "second")

	// The founder loses its disk, and founds no second farm.
	first.terminate()
	check(t, os.RemoveAll(c.volume(first.podName+"-data")))
	first.create()
	c.client(admin, "cluster", "remove", first.podName)
	c.put("gavel-invitations", first.podName, c.client(admin, "cluster", "invite"))
	first.start()
	c.publish(coordinators)
	first.ready()
	whole()
	t.Log(c.client(admin, "cluster", "status", "--wait"))
	delivered(submit("third"), "third")
	t.Log(c.client(requester, "audit"))

	// To zero.
	c.eventually("no worker is wanted", func() bool { return r.replicas(first) == 0 })
	for _, p := range workers {
		p.terminate()
	}
	c.eventually("the workers have said goodbye", func() bool { return first.metric(`gavel_workers{pool="default",state="present"}`) == 0 })
	if first.metric(`gavel_store_bytes{place="bucket"}`) == 0 {
		t.Error("the bucket has no size")
	}
}
