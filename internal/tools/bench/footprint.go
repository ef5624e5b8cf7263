package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"gavel/internal/tools/bench/load"
)

// workload is what a new farm is given to do.
type workload struct {
	name     string
	flags    []string // of gavel up
	single   bool     // builds of gavel submit, whose blobs and logs then expire; else trivial actions, which keep theirs
	aimBytes int64    // for each action or build
}

func (w workload) String() string { return w.name }

// buildsPerInode is the aim for inodes, for actions too.
const buildsPerInode = 10

// workersAimBytes is the aim for what a short action leaves on all workers together.
const workersAimBytes = 10_000

// footprint is a farm's disk, by directory.
type footprint struct{ coordinator, workers map[string]usage }

// footprintCommand prints what each workload leaves on the first coordinator and on the workers, and fails if that is more than the aim.
func footprintCommand() runner {
	loads := []workload{
		{"shifts", privateFarm, false, 4000},
		{"private", append([]string{"--store-lease", "1s"}, privateFarm...), true, 10_000},
		{"priced", []string{"--store-lease", "1s", "--workers", "6"}, true, 10_000},
	}
	choice(&loads, "loads")
	actions := flag.Int("actions", 20_000, "trivial actions of the load shifts")
	singles := flag.Int("singles", 1000, "builds of the loads private and priced")
	up := flag.String("up", "", "further `FLAGS` of gavel up")
	return func(ctx context.Context, f *farms) (missed error) {
		if *actions < 1 || *singles < 1 {
			return errors.New("-actions and -singles must be at least 1")
		}
		for _, w := range loads {
			w.flags = slices.Concat(w.flags, strings.Fields(*up))
			count := *actions
			if w.single {
				count = *singles
			}
			before, after, err := w.run(ctx, f, count)
			if err != nil {
				return fmt.Errorf("%s: %w", w, err)
			}
			fmt.Printf("%s: %d on gavel up %s\n", w, count, strings.Join(w.flags, " "))
			aim := usage{w.aimBytes * int64(count), int64(count / buildsPerInode)}
			if grown := printGrowth(before.coordinator, after.coordinator, aim, count); grown.bytes > aim.bytes || grown.inodes > aim.inodes {
				missed = errors.Join(missed, fmt.Errorf("%s leaves more than its aim", w))
			}
			if w.single {
				continue
			}
			fmt.Printf("%s: on all workers together\n", w)
			aim.bytes = workersAimBytes * int64(count)
			if grown := printGrowth(before.workers, after.workers, aim, count); grown.bytes > aim.bytes || grown.inodes > aim.inodes {
				missed = errors.Join(missed, fmt.Errorf("%s leaves more than its aim on the workers", w))
			}
		}
		return missed
	}
}

// run starts a farm, and returns what it has on the disk before and after the workload.
func (w workload) run(ctx context.Context, f *farms, count int) (before, after footprint, err error) {
	farm := filepath.Join(f.dir, w.name)
	address, err := f.start(ctx, w.name, w.flags...)
	if err != nil {
		return before, after, err
	}
	pause(ctx, 5*time.Second) // for the reserve, and for the workers to register
	if before, err = diskUsage(farm); err != nil {
		return before, after, err
	}
	gc := []string{"store", "gc", "--farm", farm}
	if w.single {
		gc, err = append(gc, "--all"), submitAndAge(ctx, f, farm, count)
	} else {
		err = load.Run(ctx, load.Options{Address: address, Actions: count, InFlight: 200})
	}
	if err != nil {
		return before, after, err
	}
	pause(ctx, 15*time.Second) // for the last epoch, and for the index of files
	if _, err := output(command(ctx, f.gavel, gc...)); err != nil {
		return before, after, err
	}
	f.stop()
	after, err = diskUsage(farm)
	return before, after, err
}

// submitAndAge runs single builds, eight at once, and then makes their logs old enough to expire.
func submitAndAge(ctx context.Context, f *farms, farm string, count int) error {
	project := farm + "-project"
	if err := errors.Join(os.Mkdir(project, 0o755), os.WriteFile(filepath.Join(project, "in"), []byte("text\n"), 0o644)); err != nil {
		return err
	}
	submits, ctx := errgroup.WithContext(ctx)
	submits.SetLimit(8)
	for n := range count {
		submits.Go(func() error {
			_, err := output(command(ctx, f.gavel, "submit", "--farm", farm, "--output", "out", project, "--", "sh", "-c", fmt.Sprintf("echo %d >out", n)))
			return err
		})
	}
	if err := submits.Wait(); err != nil {
		return err
	}
	old := time.Now().AddDate(0, 0, -31)
	return walk(filepath.Join(farm, "store"), func(path string, info fs.FileInfo) error {
		if info.IsDir() || !strings.Contains(path, "/logs/") {
			return nil
		}
		return os.Chtimes(path, old, old)
	})
}

// walk visits all below a directory. The farm may be running, so files that vanish meanwhile are left out.
func walk(dir string, visit func(string, fs.FileInfo) error) error {
	return filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			err = visit(path, info)
		}
		if path != dir && errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// usage counts bytes by blocks of the disk, as du does.
type usage struct{ bytes, inodes int64 }

func (u usage) plus(v usage) usage  { return usage{u.bytes + v.bytes, u.inodes + v.inodes} }
func (u usage) minus(v usage) usage { return usage{u.bytes - v.bytes, u.inodes - v.inodes} }

// diskUsage sums the first coordinator's own directory, its store and all workers' directories, by their top entries.
func diskUsage(farm string) (footprint, error) {
	f := footprint{map[string]usage{}, map[string]usage{}}
	err := errors.Join(addUsage(f.coordinator, "own", farm+"/coordinator-1"), addUsage(f.coordinator, "store", farm+"/store/coordinators/coordinator-1"))
	for n := 1; err == nil; n++ {
		if err = addUsage(f.workers, "workers", fmt.Sprint(farm, "/worker-", n)); n > 1 && errors.Is(err, fs.ErrNotExist) {
			delete(f.workers, "workers/sandbox") // a worker empties it when it stops, which would hide growth
			return f, nil
		}
	}
	return f, err
}

func addUsage(sums map[string]usage, kind, dir string) error {
	return walk(dir, func(path string, info fs.FileInfo) error {
		parts := append(strings.Split(kind+strings.TrimPrefix(path, dir), "/"), "", "")
		name := parts[0] + "/" + parts[1]
		if name == "workers/cache" || name == "own/tlog" && (parts[2] == "history" || parts[2] == "tile") {
			name += "/" + parts[2]
		}
		sums[name] = sums[name].plus(usage{info.Sys().(*syscall.Stat_t).Blocks * 512, 1})
		return nil
	})
}

// printGrowth prints the growth for each of count builds, and returns it for all of them.
func printGrowth(before, after map[string]usage, aim usage, count int) (grown usage) {
	row := func(name string, u usage) {
		fmt.Printf("%-28s %8.2f kB %7.3f inodes\n", name, float64(u.bytes)/float64(count)/1000, float64(u.inodes)/float64(count))
	}
	var empty, listed usage
	for _, u := range before {
		empty = empty.plus(u)
	}
	grown = grown.minus(empty)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		grown = grown.plus(after[name])
		if more := after[name].minus(before[name]); more.bytes >= 20*int64(count) {
			row(name, more)
			listed = listed.plus(more)
		}
	}
	row("other", grown.minus(listed))
	if raft, has := after["own/raft"]; has {
		row("growth without Raft", grown.minus(raft).plus(before["own/raft"]))
	}
	row("growth", grown)
	row("aim", aim)
	row("with what the new farm had", grown.plus(empty))
	fmt.Printf("The new farm had %.1f MB, with any reserve, and %d inodes.\n\n", float64(empty.bytes)/1e6, empty.inodes)
	return grown
}
