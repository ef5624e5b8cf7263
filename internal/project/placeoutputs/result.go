package placeoutputs

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cas/tree"
	"gavel/internal/project/upload"
	"gavel/internal/protocol/buildlog"
)

// notCompared is the subdirectory of a download that contains the build's reports.
const notCompared = "not-compared"

// Stage downloads the result of build id into a new directory, whose path is the argument `stage`. It returns the
// downloaded entries, each with its path on this machine.
func Stage(ctx context.Context, farm *client.Farm, id [32]byte, stage string) ([]upload.Made, error) {
	silent := *farm
	silent.Detail = func(string, ...any) {} // the details would name the stage
	if err := silent.DownloadUnchecked(ctx, id, stage); err != nil {
		return nil, err
	}
	return scanStage(ctx, stage)
}

func scanStage(ctx context.Context, stage string) ([]upload.Made, error) {
	entries, err := tree.Scan(ctx, stage, tree.Options{})
	if err != nil {
		return nil, err
	}
	var all []upload.Made
	for _, e := range entries {
		all = append(all, upload.Made{Entry: e, Local: filepath.Join(stage, filepath.FromSlash(e.Path))})
	}
	return all, nil
}

// Declared has the paths of a build's outputs and reports, relative to the directory that was uploaded.
type Declared struct{ Outputs, Reports []string }

func (d Declared) paths() []string { return slices.Concat(d.Outputs, d.Reports) }

// Result lists a build's downloaded files, which are still in a staging directory. Their paths are relative to the
// directory that was uploaded.
type Result struct {
	Outputs, Reports []upload.Made
}

// Fetch downloads a build's reports into a new directory, and its outputs if the build has passed. If the
// results differ and the build has not passed, the reports are those of the failing run.
func (d Declared) Fetch(ctx context.Context, farm *client.Farm, report *client.Report, passed bool, stage string) (Result, error) {
	var r Result
	if x := report.FailingRun; x != nil && !x.Delivered && !passed {
		return d.stageReports(ctx, x.Files, stage)
	}
	wantsOutputs := passed && len(d.Outputs) > 0
	if !report.Delivered || len(report.NotCompared) == 0 && !wantsOutputs {
		return r, nil
	}
	id, err := hex.DecodeString(report.Build)
	if err != nil {
		return r, err
	}
	all, err := Stage(ctx, farm, [32]byte(id), stage)
	if err != nil {
		return r, fmt.Errorf("downloading the result: %w", err)
	}
	for _, m := range all {
		p, isReport := strings.CutPrefix(m.Path, notCompared+"/")
		switch {
		case isReport && Within(p, d.Reports):
			m.Path = p
			r.Reports = append(r.Reports, m)
		case passed && Within(m.Path, d.Outputs):
			r.Outputs = append(r.Outputs, m)
		}
	}
	return r, nil
}

// stageReports writes a failing run's reports into a new directory. One worker has chosen their paths, so stageReports
// leaves out the files that are not declared.
func (d Declared) stageReports(ctx context.Context, files []buildlog.File, stage string) (Result, error) {
	if err := os.MkdirAll(stage, 0o777); err != nil {
		return Result{}, err
	}
	for _, f := range files {
		name, err := filepath.Localize(f.Path)
		if err != nil || !Within(f.Path, d.Reports) {
			continue
		}
		name = filepath.Join(stage, name)
		if err = os.MkdirAll(filepath.Dir(name), 0o777); err == nil {
			err = os.WriteFile(name, f.Content, 0o666)
		}
		if err != nil {
			return Result{}, fmt.Errorf("writing the failing run's reports: %w", err)
		}
	}
	all, err := scanStage(ctx, stage)
	reports := slices.DeleteFunc(all, func(m upload.Made) bool { return !Within(m.Path, d.Reports) })
	return Result{Reports: reports}, err
}

// Within reports whether p is one of the paths, or inside one.
func Within(p string, paths []string) bool {
	return slices.ContainsFunc(paths, func(top string) bool { return strings.HasPrefix(p+"/", top+"/") })
}
