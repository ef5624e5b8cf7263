//go:build itest

package test

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	core "k8s.io/api/core/v1"
)

var asProcesses = flag.Bool("workers-as-processes", false, "run the workers' arguments and probes outside containers, where Docker starts no privileged ones")

// publish writes the names of running pods into the file that processes have as /etc/hosts.
func (c *cluster) publish(pods []*pod) {
	var text string
	for _, p := range pods {
		text += p.address() + " " + strings.Join(p.dns, " ") + "\n"
	}
	check(c.t, os.WriteFile(filepath.Join(c.dir, "hosts"), []byte(text), 0o644))
}

// beginProcess runs a container's arguments as a process of this machine that has only the image's files and the
// volumes. It shares the machine's network, so the address of its metrics is replaced.
func (p *pod) beginProcess(c *core.Container) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	check(p.t, err)
	p.metrics = free.Addr().String()
	check(p.t, free.Close())
	script := fmt.Sprintf("cp -al ../root/usr .; mkdir tmp etc proc sys dev outside; ln ../hosts etc/hosts; mount --bind . .; cd %q\n", p.volume(p.podName))
	script += "mount -t proc proc proc; mount --rbind /sys sys; mount --rbind /dev dev\n"
	for _, m := range c.VolumeMounts {
		source, _ := p.source(m)
		script += fmt.Sprintf("mkdir .%s; mount --bind %q .%[1]s\n", m.MountPath, source)
	}
	args := []string{"--mount", "sh", "-ec", script + `pivot_root . outside; exec /usr/bin/gavel "$@"`, "sh"}
	for _, arg := range c.Args {
		args = append(args, strings.Replace(arg, fmt.Sprint("=0.0.0.0:", portOf(c, "metrics")), "="+p.metrics, 1))
	}
	var log strings.Builder
	p.process = exec.Command("unshare", args...)
	p.process.Dir, p.process.Env, p.process.Stderr = p.volume(p.podName), []string{"PATH=" + os.Getenv("PATH")}, &log
	check(p.t, p.process.Start())
	p.t.Cleanup(func() {
		_, _ = p.process.Process.Kill(), p.process.Wait() // it has ended already, unless the test has failed
		if p.t.Failed() {
			p.t.Logf("%s:\n%s", p.podName, &log)
		}
	})
}

// terminateProcess wants exit status 0 within the grace time.
func (p *pod) terminateProcess(grace time.Duration) {
	check(p.t, p.process.Process.Signal(syscall.SIGTERM))
	defer time.AfterFunc(grace, func() { _ = p.process.Process.Kill() }).Stop()
	check(p.t, p.process.Wait())
}
