package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// credits is what a team has and what its proxy may spend. A run on the priced pool costs up to 2,000.
	credits = "1000000"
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
}

// door is a team's access to a farm.
type door struct {
	gavel string
	env   []string // the farm's address and the team's key, as another machine has them
	flags string   // for Bazel
}

func (d door) command(ctx context.Context, args ...string) *exec.Cmd {
	c := command(ctx, d.gavel, args...)
	c.Env = append(os.Environ(), d.env...)
	return c
}

// confirm waits for the verdicts about all results since began, and returns the seconds that this took.
func (d door) confirm(ctx context.Context, began time.Time) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	now := time.Now()
	_, err := output(d.command(ctx, "confirm", "--strict", "--since", (now.Sub(began) + sinceMargin).String()))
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
	d = door{gavel: f.gavel, env: []string{"GAVEL_FARM=" + address, "GAVEL_KEY=" + line}}
	order := append([]string{"--for", "12h"}, w.flags...)
	if w.early {
		order = append(order, "--early")
	}
	if w.farm == "priced" {
		order = append(order, "--total", credits)
	}
	if w.token {
		token, err := output(d.command(ctx, append([]string{"keys", "token"}, order...)...))
		d.flags = fmt.Sprintf(`--remote_executor=grpc://%s --remote_header=authorization="Bearer %s"`, address, token)
		return d, err
	}
	address, err = f.serve(ctx, d, w.name+"-proxy", append([]string{"proxy", "--listen", "127.0.0.1:0"}, order...))
	d.flags = "--remote_executor=grpc://" + address
	return d, err
}

// up returns the address of a farm, which it starts if it does not run yet.
func (f *farms) up(ctx context.Context, name string) (address string, err error) {
	if f.addresses[name] == "" {
		args := []string{"--coordinators", "3"}
		if name != "priced" { // a market needs its default number of workers
			args = append(args, "--private", "--workers", fmt.Sprint(f.workers))
		}
		if name == "direct" {
			args = append(args, "--direct")
		}
		if f.metrics != 0 {
			first := fmt.Sprint("127.0.0.1:", f.metrics+100*len(f.addresses))
			fmt.Fprintf(os.Stderr, "%s-up serves profiles from http://%s/debug/pprof/ on, a port for each node\n", name, first)
			args = append(args, "--metrics-listen", first)
		}
		f.addresses[name], err = f.start(ctx, name, args...)
	}
	return f.addresses[name], err
}

// start runs gavel up in the directory with this name, and returns the farm's address.
func (f *farms) start(ctx context.Context, name string, flags ...string) (string, error) {
	args := append([]string{"up", "--dir", filepath.Join(f.dir, name), "--listen", "127.0.0.1:0"}, flags...)
	return f.serve(ctx, door{gavel: f.gavel}, name+"-up", args)
}

// serve starts a command that runs until stop, and returns the address in its line "ready".
func (f *farms) serve(ctx context.Context, d door, name string, args []string) (string, error) {
	log, err := os.Create(filepath.Join(f.dir, name+".log"))
	if err != nil {
		return "", err
	}
	defer log.Close()
	life, end := context.WithCancel(context.Background())
	c := d.command(life, args...)
	c.Stderr = log
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		end()
		return "", err
	}
	f.pid = c.Process.Pid
	f.stops = append(f.stops, func() { end(); c.Wait() })
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	defer context.AfterFunc(ctx, end)()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if address, ok := strings.CutPrefix(lines.Text(), "ready "); ok {
			fmt.Fprintf(os.Stderr, "%s is process %d, at %s\n", name, c.Process.Pid, address)
			return address, nil
		}
	}
	said, err := os.ReadFile(log.Name())
	return "", errors.Join(fmt.Errorf("%s ended before it was ready:\n%s", c, said), err)
}

// stop ends all that was started, the newest first, and waits for it.
func (f *farms) stop() {
	for _, stop := range slices.Backward(f.stops) {
		stop()
	}
	f.stops = nil
}
