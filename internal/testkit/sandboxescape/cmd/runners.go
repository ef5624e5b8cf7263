package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"gavel/internal/testkit/sandboxescape"
	"gavel/sandbox"
	"gavel/sandbox/docker"
	"gavel/sandbox/native"
	"gavel/sandbox/oci"
	"gavel/sandbox/process"
)

// plainUser is a user that owns nothing on any machine.
const plainUser = 65533

// varied differs from the fixed environment in everything that a Variation has.
var varied = sandbox.Variation{
	WorkRoot: "/build/v7/tree", Hostname: "v7", UID: 4321, Umask: 0o077, Locale: "C", TimeZone: "Asia/Tokyo",
	Clock: &sandbox.Clock{StartSeconds: 1_900_000_000, StepSeconds: 60}, CPUs: 1, ReverseOrder: true, FixedAddresses: true,
}

// contender is one runner to probe.
type contender struct {
	name    string
	account string // whose commands all attempts are; "" for nobody's
	open    func(ctx context.Context, dir string) (r sandbox.Runner, root string, err error)
}

// keeper is an account. Each of its attempts may run in a box that earlier ones have used.
const keeper = "prober"

// contenders returns the runners that this process's user can probe.
func contenders(suffix string) []contender {
	all := []contender{{"native" + suffix, "", openNative}, {"native/image" + suffix, "", openNativeImage}}
	if suffix == "" { // only root's worker keeps boxes
		all = append(all, contender{"native, kept", keeper, openNative}, contender{"docker", "", openDocker})
		for _, runtime := range []string{"runc", "crun"} {
			all = append(all, contender{runtime, "", func(ctx context.Context, dir string) (sandbox.Runner, string, error) {
				return openOCI(ctx, dir, runtime)
			}})
		}
	} else { // the commands of process have the worker's user, so root's attempts could change the machine's files
		all = append(all, contender{"process" + suffix, "", openProcess})
	}
	return all
}

func openProcess(_ context.Context, dir string) (sandbox.Runner, string, error) {
	r, err := process.New(dir)
	return r, sandbox.HostRoot, err
}

func openNative(ctx context.Context, dir string) (sandbox.Runner, string, error) {
	r, err := native.New(ctx, native.Config{ScratchDir: dir})
	return r, sandbox.HostRoot, err
}

func openNativeImage(ctx context.Context, dir string) (sandbox.Runner, string, error) {
	r, err := native.New(ctx, native.Config{ScratchDir: dir, ImageDir: filepath.Join(dir, "images")})
	if err != nil {
		return nil, "", err
	}
	return withImage(ctx, r)
}

func openDocker(ctx context.Context, dir string) (sandbox.Runner, string, error) {
	script := exec.CommandContext(ctx, "testdata/images/busybox.sh")
	script.Stderr = os.Stderr
	id, err := script.Output()
	if err != nil {
		return nil, "", fmt.Errorf("making an image for docker: %w", err)
	}
	root := strings.TrimSpace(string(id))
	r, err := docker.New(ctx, docker.Config{ScratchDir: dir, Owner: owner(), Images: root})
	return r, root, err
}

func openOCI(ctx context.Context, dir, runtime string) (sandbox.Runner, string, error) {
	r, err := oci.New(ctx, oci.Config{Runtime: runtime, ScratchDir: dir, ImageDir: filepath.Join(dir, "images"), Owner: owner() + runtime})
	if err != nil {
		return nil, "", err
	}
	return withImage(ctx, r)
}

// owner returns a name that no worker has, and no other process of this command.
func owner() string { return "probe-" + strconv.Itoa(os.Getpid()) }

// withImage gives a runner the image to probe, and closes the runner if that fails.
func withImage(ctx context.Context, r sandbox.ImageTaker) (sandbox.Runner, string, error) {
	img, err := busybox()
	if err != nil {
		return nil, "", errors.Join(err, r.Close())
	}
	root, err := r.TakeImage(ctx, img)
	if err != nil {
		return nil, "", errors.Join(err, r.Close())
	}
	return r, root, nil
}

// probeAll probes root's runners, and then those of an unprivileged user in another
// process.
func probeAll(ctx context.Context, o options, base string, planted *sandboxescape.Planted) ([]*sandboxescape.Report, error) {
	reports, err := probeEach(ctx, o, contenders(""), base, planted)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(contenders("/user"), func(c contender) bool { return o.runners.MatchString(c.name) }) {
		return reports, nil
	}
	dir := filepath.Join(base, "user")
	if err := errors.Join(os.Mkdir(dir, 0o755), os.Chown(dir, plainUser, plainUser)); err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	args := []string{"-child", dir, "-program", o.program, "-only", o.only.String(), "-runner", o.runners.String(), "-vary", o.vary.String(), "-vary-all=" + strconv.FormatBool(o.varyAll),
		"-share", strconv.FormatUint(o.share, 10), "-seed", strconv.FormatUint(o.seed, 10)}
	if o.verbose {
		args = append(args, "-v")
	}
	c := exec.CommandContext(ctx, self, args...)
	var out bytes.Buffer
	c.Stdout, c.Stderr = &out, os.Stderr
	c.Dir = dir
	c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: plainUser, Gid: plainUser}}
	if err := c.Run(); err != nil {
		return nil, fmt.Errorf("probing as user %d: %w", plainUser, err)
	}
	var theirs []*sandboxescape.Report
	if err := json.Unmarshal(out.Bytes(), &theirs); err != nil {
		return nil, fmt.Errorf("reading the reports of user %d: %w", plainUser, err)
	}
	return append(reports, theirs...), nil
}

// runChild probes as the user of this process, and writes the reports as JSON.
func runChild(ctx context.Context, o options) (err error) {
	planted, err := plant(filepath.Join(o.child, "worker"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, planted.Remove()) }()
	reports, err := probeEach(ctx, o, contenders("/user"), o.child, planted)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(reports)
}

// probeEach probes each selected runner, and again with a variation if the runner can vary.
func probeEach(ctx context.Context, o options, all []contender, base string, planted *sandboxescape.Planted) ([]*sandboxescape.Report, error) {
	var reports []*sandboxescape.Report
	for _, c := range all {
		if !o.runners.MatchString(c.name) {
			continue
		}
		theirs, err := probeOne(ctx, o, c, base, planted)
		if err != nil {
			return nil, fmt.Errorf("probing %s: %w", c.name, err)
		}
		reports = append(reports, theirs...)
	}
	return reports, nil
}

func probeOne(ctx context.Context, o options, c contender, base string, planted *sandboxescape.Planted) (reports []*sandboxescape.Report, err error) {
	dir, err := os.MkdirTemp(base, "runner-")
	if err != nil {
		return nil, err
	}
	runs, err := os.MkdirTemp(base, "runs-")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(runs, 0o755)); err != nil {
		return nil, err
	}
	r, root, err := c.open(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	opts := sandboxescape.Options{Name: c.name, Account: c.account, Root: root, Program: o.program, Planted: planted, Dir: runs, Each: o.each(c.name)}
	opts.Only = func(p sandboxescape.Probe) bool { return o.selected(opts.Name, p) }
	report, err := sandboxescape.Run(ctx, r, opts)
	if err != nil {
		return nil, err
	}
	reports = append(reports, report)
	if c.account != "" || !o.vary.MatchString(c.name) { // with a variation, no box is kept
		return reports, nil
	}
	variation, why, err := variationFor(ctx, r, root, runs)
	if err != nil {
		return nil, err
	}
	if why != "" {
		report.Unvaried = why
	}
	if !variation.Varies() {
		return reports, nil
	}
	opts.Name, opts.Variation, opts.Each = c.name+"+varied", variation, o.each(c.name+"+varied")
	opts.Only = func(p sandboxescape.Probe) bool { return o.selected(opts.Name, p) && (o.varyAll || !slow[p.Category]) }
	if report, err = sandboxescape.Run(ctx, r, opts); err != nil {
		return nil, err
	}
	return append(reports, report), nil
}

// slow are the categories whose probes take long. A variation does not matter for their
// limits, and no box is kept with one.
var slow = map[sandboxescape.Category]bool{sandboxescape.Outputs: true, sandboxescape.Exhaustion: true, sandboxescape.Orphans: true, sandboxescape.Next: true}

// variationFor returns the largest variation that a runner supports, and why that is not
// everything.
func variationFor(ctx context.Context, r sandbox.Runner, root, dir string) (v sandbox.Variation, why string, err error) {
	withoutClock := varied
	withoutClock.Clock = nil
	for i, v := range []sandbox.Variation{varied, withoutClock} {
		err := tryVaried(ctx, r, root, filepath.Join(dir, "vary-"+strconv.Itoa(i)), v)
		if err == nil {
			return v, why, nil
		}
		if !errors.Is(err, sandbox.ErrRefused) {
			return sandbox.Variation{}, "", err
		}
		why = err.Error()
	}
	return sandbox.Variation{}, why, nil
}

// tryVaried runs an empty command with a variation. If the runner does not support the
// variation, it refuses the command.
func tryVaried(ctx context.Context, r sandbox.Runner, root, dir string, v sandbox.Variation) error {
	in, out := filepath.Join(dir, "in"), filepath.Join(dir, "out")
	if err := errors.Join(os.MkdirAll(in, 0o755), os.Mkdir(out, 0o755)); err != nil {
		return err
	}
	_, err := r.Run(ctx, sandbox.Spec{Root: root, Argv: []string{"true"}, InputDir: in, OutputDir: out, Variation: v})
	return err
}
