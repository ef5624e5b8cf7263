package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"gavel/internal/farmdir"
)

const (
	// credits is what a team has and what its proxy may spend. A run on the priced pool costs up to 2,000.
	credits = "1000000"
	// marketWorkers is the number of workers that gavel up gives a market.
	marketWorkers = 8
	// sinceMargin lets gavel confirm look back to before the build, even if it is slow to start.
	sinceMargin = 10 * time.Second
)

// farms starts the farms and proxies of a benchmark, and ends them.
type farms struct {
	gavel, dir string
	workers    int
	metrics    int               // the first farm's first port for metrics and profiles; 0 for none
	addresses  map[string]string // of the farms that run, by name
	pid        int               // of the command that was started last
	stops      []func()
	line       *line // between the coordinators and everything else; nil for one machine
}

func (f *farms) path(name string) string { return filepath.Join(f.dir, name) }

// beside returns the farms of another program, which end with those of f.
func (f *farms) beside(program string) (*farms, error) {
	other := &farms{gavel: program, dir: f.path("against"), workers: f.workers, line: f.line, addresses: map[string]string{}}
	f.stops = append(f.stops, other.stop)
	return other, os.Mkdir(other.dir, 0o755)
}

// door is a team's access to a farm.
type door struct {
	gavel string
	env   []string // the farm's address and the team's key, as another machine has them
	flags string   // for Bazel
	line  *line
}

func (d door) command(ctx context.Context, args ...string) *exec.Cmd {
	c := d.line.command(ctx, d.gavel, args...)
	c.Env = append(os.Environ(), d.env...)
	return c
}

// confirm waits for the verdicts about all results since began, and returns the seconds that this took.
func (d door) confirm(ctx context.Context, began time.Time) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	now := time.Now()
	_, err := output(d.command(ctx, "confirm", "--since", (now.Sub(began) + sinceMargin).String()))
	return time.Since(now).Seconds(), err
}

// open gives a way an account of its own on its farm, and a proxy or a token.
func (f *farms) open(ctx context.Context, w way) (d door, err error) {
	address, err := f.up(ctx, w.farm)
	if err != nil {
		return d, err
	}
	farm, key := filepath.Join(f.dir, w.farm), filepath.Join(f.dir, w.name+".key")
	allow := []string{"account", "admit", w.name, key + ".pub", "--farm", farm}
	if w.farm == "priced" {
		allow = []string{"account", "mint", w.name, credits, "--farm", farm}
	}
	var line string
	for _, args := range [][]string{
		{"keys", "new", key},
		{"account", "open", w.name, "--key", key, "--farm", farm},
		allow,
		{"keys", "export", key, "--farm", farm},
	} {
		if line, err = output(command(ctx, f.gavel, args...)); err != nil {
			return d, err
		}
	}
	// The account has only the farm's address, and all workers are on this computer.
	d = door{gavel: f.gavel, line: f.line, env: []string{"GAVEL_FARM=" + address, "GAVEL_KEY=" + line, "GAVEL_ALLOW_TRIAL=1"}}
	order := append([]string{"--for", "12h"}, w.flags...)
	if w.early {
		order = append(order, "--early")
	}
	if w.farm == "priced" {
		order = append(order, "--total", credits)
	}
	if w.token {
		token, err := output(d.command(ctx, append([]string{"keys", "token"}, order...)...))
		if err == nil && f.line != nil {
			address, err = f.tunnel(ctx, w.name, address)
		}
		d.flags = fmt.Sprintf(`--remote_executor=grpc://%s --remote_header=authorization="Bearer %s"`, address, token)
		return d, err
	}
	address, err = f.serve(ctx, w.name+"-proxy", "^ready ", func(life context.Context) *exec.Cmd {
		return d.command(life, append([]string{"proxy", "--listen", "127.0.0.1:0"}, order...)...)
	})
	d.flags = "--remote_executor=grpc://" + address
	return d, err
}

// up returns the address of a farm, which it starts if it does not run yet.
func (f *farms) up(ctx context.Context, name string) (address string, err error) {
	if f.addresses[name] == "" {
		args, workers := []string{"--coordinators", "3"}, marketWorkers
		if name != "priced" {
			args, workers = append(args, "--private"), f.workers
		}
		args = append(args, "--workers", fmt.Sprint(workers))
		if name == "direct" {
			args = append(args, "--direct")
		}
		if f.metrics != 0 {
			first := fmt.Sprint("127.0.0.1:", f.metrics+100*len(f.addresses))
			fmt.Fprintf(os.Stderr, "%s-up serves profiles from http://%s/debug/pprof/ on, a port for each node\n", name, first)
			args = append(args, "--metrics-listen", first)
		}
		if f.addresses[name], err = f.start(ctx, name, args...); err == nil && f.line != nil {
			err = f.moveWorkers(ctx, name, workers)
		}
	}
	return f.addresses[name], err
}

// start runs gavel up in the directory with this name, and returns the farm's address.
func (f *farms) start(ctx context.Context, name string, flags ...string) (string, error) {
	host := "127.0.0.1"
	if f.line != nil {
		host = nearAddress
	}
	args := append([]string{"up", "--dir", f.path(name), "--listen", host + ":0"}, flags...)
	return f.serve(ctx, name+"-up", "^ready ", func(life context.Context) *exec.Cmd { return command(life, f.gavel, args...) })
}

// serve starts a command that runs until stop. It waits for a line that matches ready, and returns the rest of that line.
func (f *farms) serve(ctx context.Context, name, ready string, command func(life context.Context) *exec.Cmd) (string, error) {
	log, err := os.Create(f.path(name + ".log"))
	if err != nil {
		return "", err
	}
	defer log.Close()
	life, end := context.WithCancel(context.Background())
	c := command(life)
	c.Stdout, c.Stderr = log, log
	if err := c.Start(); err != nil {
		end()
		return "", err
	}
	ended := make(chan struct{})
	go func() { c.Wait(); close(ended) }()
	f.pid = c.Process.Pid
	f.stops = append(f.stops, func() { end(); <-ended })
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	for line := regexp.MustCompile(`(?m)` + ready + `(.*)\n`); ; pause(ctx, 20*time.Millisecond) {
		said, err := os.ReadFile(log.Name())
		if m := line.FindSubmatch(said); m != nil {
			fmt.Fprintf(os.Stderr, "%s is process %d: %s\n", name, c.Process.Pid, m[1])
			return string(m[1]), nil
		}
		select {
		case <-ended:
		case <-ctx.Done():
		default:
			continue
		}
		return "", errors.Join(fmt.Errorf("%s did not get ready:\n%s", c, said), err, ctx.Err())
	}
}

// stop ends all that was started, the newest first, and waits for it.
func (f *farms) stop() {
	for _, stop := range slices.Backward(f.stops) {
		stop()
	}
	f.stops = nil
}

// stopWorkers stops the n workers that gavel up runs in a farm, and returns the coordinators.
func stopWorkers(farm string, n int) (coordinators []farmdir.Node, err error) {
	file, err := farmdir.Dir(farm).Read()
	if err != nil {
		return nil, err
	}
	first := len(file.Nodes) - n
	for _, worker := range file.Nodes[first:] {
		err = errors.Join(err, syscall.Kill(worker.PID, syscall.SIGTERM))
	}
	return file.Nodes[:first], err
}
