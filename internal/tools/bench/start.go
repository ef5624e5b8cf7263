package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
)

// startRest is how long a farm is left alone before each build, so that it is idle.
const startRest = time.Second

// startCommand times the way from the start of gavel submit to the start of its command, on an idle farm with prices.
func startCommand() runner {
	runs := flag.Int("runs", 5, "timed builds, after one that warms the farm")
	against := flag.String("against", "", "another gavel `PROGRAM`, whose farm takes turns with that of -gavel")
	return func(ctx context.Context, f *farms) error {
		if *runs < 1 {
			return errors.New("-runs must be at least 1")
		}
		all := []*farms{f}
		if *against != "" {
			other, err := f.beside(*against)
			if err != nil {
				return err
			}
			all = append(all, other)
		}
		got := make([][]sample, len(all))
		for run := range *runs + 1 {
			for i, f := range alternately(all, run) {
				took, err := f.timeStart(ctx, run)
				if err != nil {
					return fmt.Errorf("%s: %w", f.gavel, err)
				}
				fmt.Fprintf(os.Stderr, "build %d, %s: %d ms\n", run, f.gavel, took.Milliseconds())
				if run > 0 {
					got[i] = append(got[i], sample{wall: took.Seconds()})
				}
			}
		}
		for i, f := range all {
			fmt.Printf("%s: %.0f ms from gavel submit to the command's start, with %d bidders\n", f.gavel, 1000*median(got[i], wall), marketWorkers)
		}
		if len(all) > 1 {
			fmt.Printf("%.2f times the time of %s\n", median(got[0], wall)/median(got[1], wall), *against)
		}
		return nil
	}
}

// timeStart submits a build with a new input, and returns how long after the start of gavel submit the builder began its command.
func (f *farms) timeStart(ctx context.Context, run int) (time.Duration, error) {
	if _, err := f.up(ctx, "priced"); err != nil {
		return 0, err
	}
	source := f.path("source")
	if err := errors.Join(os.MkdirAll(source, 0o755), os.WriteFile(filepath.Join(source, "in"), fmt.Append(nil, run), 0o644)); err != nil {
		return 0, err
	}
	pause(ctx, startRest)
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	began := time.Now()
	said, err := output(command(ctx, f.gavel, "submit", "--json", "--farm", f.path("priced"), "--output", "out", source, "--", "cp", "in", "out"))
	if err != nil {
		return 0, err
	}
	b, err := reportedBuild(ctx, f.path("priced"), said)
	if err != nil {
		return 0, err
	}
	if b.Bids != marketWorkers {
		return 0, fmt.Errorf("the auction had %d bids, want %d", b.Bids, marketWorkers)
	}
	return time.UnixMilli(b.BeganWallMillis).Sub(began), nil
}

// reportedBuild returns the farm's view of the build that a report in JSON names.
func reportedBuild(ctx context.Context, dir, report string) (*gavelv1.Build, error) {
	var named struct{ Build string }
	if err := json.Unmarshal([]byte(report), &named); err != nil {
		return nil, fmt.Errorf("reading the report of gavel submit: %w", err)
	}
	farm, err := client.Connect(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer farm.Close()
	id, err := farm.Build(ctx, named.Build)
	if err != nil {
		return nil, err
	}
	return farm.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
}
