// Command cmd probes every runner that this machine can have: native (with the host's root
// and with an image, as root and as an unprivileged user, and with boxes that earlier
// attempts have used), docker, oci with runc and crun, and the weaker process. If a runner can vary the
// environment, the attempts to get out are made again with a variation. The command prints
// package sandboxescape's table, and then a sentence for each attempt that succeeded or could not be
// made. If there is any, it exits with 1. It needs root, a Docker engine, both runtimes, and
// its own source.
package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"gavel/internal/testkit/sandboxescape"
	"gavel/sandbox/native"
	"gavel/sandbox/process"
)

// options are the command line.
type options struct {
	verbose bool
	only    *regexp.Regexp
	runners *regexp.Regexp
	vary    *regexp.Regexp
	varyAll bool
	share   uint64 // only one in so many probes is made; 1 means all
	seed    uint64 // chooses these probes
	child   string // directory of a suite that runs as another user and writes its reports as JSON
	program string // the program that makes attempts; it is compiled unless given
}

func main() {
	native.MaybeInit()
	process.MaybeInit()
	if err := sandboxescape.Expose(); err != nil {
		fmt.Fprintln(os.Stderr, "probe:", err)
		os.Exit(2)
	}
	o := parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	held, err := run(ctx, o)
	if err != nil {
		fmt.Fprintln(os.Stderr, "probe:", err)
	}
	if err != nil || !held {
		stop()
		os.Exit(1)
	}
}

func parse() options {
	var o options
	flag.BoolVar(&o.verbose, "v", false, "print every probe as it ends")
	only := flag.String("only", "", "only probes whose name or category matches")
	runners := flag.String("runner", "", "only runners whose name matches")
	vary := flag.String("vary", "", "repeat the attempts to get out with a varied environment, only with runners whose name matches")
	flag.BoolVar(&o.varyAll, "vary-all", false, "also repeat the attempts of outputs, exhaustion and orphans, which takes minutes for each runner")
	flag.Uint64Var(&o.share, "share", 1, "make only one in `N` probes, and different ones with each runner")
	flag.Uint64Var(&o.seed, "seed", 1, "`SEED` that chooses these probes; over many seeds, each runner gets every probe")
	flag.StringVar(&o.child, "child", "", "for its own use")
	flag.StringVar(&o.program, "program", "", "the compiled `FILE` of internal/testkit/sandboxescape/inside, on a machine without Go")
	flag.Parse()
	o.share = max(o.share, 1)
	o.only, o.runners, o.vary = regexp.MustCompile(*only), regexp.MustCompile(*runners), regexp.MustCompile(*vary)
	return o
}

func run(ctx context.Context, o options) (held bool, err error) {
	if o.child != "" {
		return true, runChild(ctx, o)
	}
	if os.Getuid() != 0 {
		return false, errors.New("only root can put secrets where a sandbox must hide them; run this command as root")
	}
	base, err := os.MkdirTemp("/var/tmp", "gavel-probe-")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(base)
	if err := os.Chmod(base, 0o755); err != nil {
		return false, err
	}
	if o.program == "" {
		if o.program, err = sandboxescape.Build(ctx, base); err != nil {
			return false, err
		}
	}
	planted, err := plant(filepath.Join(base, "worker"))
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, planted.Remove()) }()
	reports, err := probeAll(ctx, o, base, planted)
	if err != nil {
		return false, err
	}
	held = true
	for _, r := range reports {
		held = held && r.Held()
	}
	if o.share > 1 {
		fmt.Printf("one in %d of %d probes with each runner; repeat them with -share %d -seed %d\n", o.share, len(sandboxescape.Probes()), o.share, o.seed)
	} else {
		fmt.Printf("%d probes\n", len(sandboxescape.Probes()))
	}
	return held, sandboxescape.WriteTable(os.Stdout, reports)
}

func plant(dir string) (*sandboxescape.Planted, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return sandboxescape.Plant(dir)
}

// selected returns whether the patterns and the seed choose a probe for this runner.
func (o options) selected(runner string, p sandboxescape.Probe) bool {
	if !o.only.MatchString(p.Name) && !o.only.MatchString(string(p.Category)) {
		return false
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%d/%s/%s", o.seed, runner, p.Name))
	return binary.BigEndian.Uint64(sum[:])%o.share == 0
}

func (o options) each(runner string) func(sandboxescape.Outcome) {
	return func(out sandboxescape.Outcome) {
		if o.verbose {
			fmt.Fprintf(os.Stderr, "%-14s %s\n", runner, strings.TrimSpace(out.Line()))
		}
	}
}
