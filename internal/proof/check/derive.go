//go:build !js

package check

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/imageenv"
	"gavel/internal/base/packagelocks"
	"gavel/internal/base/shortid"
	"gavel/internal/project/jobfile"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// A job's action is derived from the commit. A step may fill in only this list, and the digest compares all the rest:
//
//   - the limits on time, memory, disk, processors and processes; the terms of a build are no part of its action
//   - the packages of a lock file within the bounds of packagelocks.Pins, with the variables that lead to them, and which
//     lock files a job with inputs gets
//   - the form of a file's line ends, or of a file in Git LFS
//   - empty directories
//   - which of the clone's tags and ancestors .git had
//   - an image that the commit names without its digest
//   - the spelling: that of gavel run or of gavel release, with or without a guard for pipelines
//
// Each read of derivation.filled is one of these.

// derivation is the action of a job at the reader's commit.
type derivation struct {
	lineage.Recipe
	job    *commitJob
	filled *jobStep // the step that fills in the list above
	needs  map[*commitJob]*jobStep

	digest lineage.Sum
	blobs  lineage.Blobs           // the action, its command and its directories
	files  map[string]lineage.File // by their paths in the job's directory
	dirs   map[string]bool
	git    smallGit

	release  string // the tag, if the step has the spelling of gavel release
	unpinned bool   // the step has chosen the image
	noConfig bool   // the evidence lacks the image's configuration, so the step has filled in the image's variables too
	// uncheckedPackages says that the step has chosen settings with which a package manager may take or run anything, or
	// has no packages although its job may get some.
	uncheckedPackages bool
	// wrongPackages says how the step's packages contradict the job's lock files. The digest does not show that.
	wrongPackages error
}

// derive returns the action that a job has at the commit. needs has the step of each job that gives it files.
func (b *jobBook) derive(j *commitJob, filled *jobStep, needs map[*commitJob]*jobStep) (*derivation, error) {
	d := &derivation{job: j, filled: filled, needs: needs, blobs: lineage.Blobs{}}
	d.Resources, d.LaterInputs = filled.recipe.Resources, true
	d.spell(b.Checkout)
	d.declareResults()
	if err := d.addInputs(b.Checkout); err != nil {
		return nil, err
	}
	env := j.Variables()
	if limits := j.Limits(); limits != nil && d.release == "" {
		env[lineage.LimitsVariable] = strings.Join(limits, ",")
	}
	own := maps.Clone(env)
	if err := cmp.Or(d.addImage(env), d.addCommitVariables(env, b.Checkout)); err != nil {
		return nil, err
	}
	d.InputRoot = d.encodeInputs()
	d.addPackages(b, env, own)
	for _, name := range slices.Sorted(maps.Keys(env)) {
		d.Env = append(d.Env, attest.EnvVar{Name: name, Value: env[name]})
	}
	action, command := d.Encode()
	d.blobs.Add(action, command)
	d.digest = lineage.DigestOf(action).SHA256
	return d, nil
}

// spell sets the command, and the salt of a release.
func (d *derivation) spell(c *Checkout) {
	j, r := d.job, d.filled.recipe
	d.Argv, _ = j.GuardedCommand() // a pipeline that cannot be guarded stays as typed, and ef2a0a81 has run it so
	if n := len(d.Argv) - 1; len(r.Argv) <= n || !slices.Equal(r.Argv[len(r.Argv)-n:], d.Argv[1:]) {
		d.Argv = j.Command
	}
	tag := r.Variable(lineage.DescribeVariable)
	for version := range uint8(jobfile.NewestRecipe) {
		if salt := jobfile.ReleaseSalt(version+1, j.Name, j.file, c.Commit, tag); salt == r.Salt && c.history.hasTag(tag) {
			d.Salt, d.release = salt, tag
		}
	}
}

// declareResults sets the outputs and the reports.
func (d *derivation) declareResults() {
	clean := func(paths []string) []string {
		for i := range paths {
			paths[i] = path.Clean(paths[i])
		}
		slices.Sort(paths)
		return slices.Compact(paths)
	}
	declared := jobfile.DeclareResults(clean(d.job.Outputs()), clean(d.job.Reports()))
	d.Outputs, d.Reports = declared.Outputs, declared.Reports
	d.Test, d.Annexed = declared.Test, declared.Annexed
}

// declares reports whether a path is one of the action's outputs or reports, or lies in one.
func (d *derivation) declares(p string) bool {
	above := func(declared string) bool { return within(p, declared) }
	return slices.ContainsFunc(d.Outputs, above) || slices.ContainsFunc(d.Reports, above)
}

// addImage sets the image, and adds those of its variables that the job does not set.
func (d *derivation) addImage(env map[string]string) error {
	d.Root = d.job.Image()
	ran := d.filled.recipe
	if _, pinned := d.ImageConfig(); !pinned && d.Root != jobfile.NoImage {
		digits := strings.TrimPrefix(d.Root, "sha256:")
		if _, isImage := ran.ImageConfig(); isImage && (!shortid.Valid(digits) || strings.HasPrefix(ran.Root, "sha256:"+digits)) {
			d.Root, d.unpinned = ran.Root, true
		}
	}
	if _, isImage := d.ImageConfig(); !isImage {
		return nil
	}
	var image imageenv.Settings
	d.noConfig = d.Root != ran.Root || d.filled.image == nil
	if d.noConfig {
		for _, v := range ran.Env {
			if v.Name != lineage.LimitsVariable {
				image.Env = append(image.Env, v.Name+"="+v.Value)
			}
		}
	} else {
		var err error
		image, err = imageenv.Of(d.filled.image)
		if err != nil {
			return fmt.Errorf("reading the configuration of the image %s: %w", d.Root, err)
		}
	}
	for _, pair := range image.Env {
		name, value, _ := strings.Cut(pair, "=")
		setDefault(env, name, value)
	}
	d.Argv = image.Command(d.Argv, func(p string) bool { return d.files[path.Clean(p)].Path != "" })
	return nil
}

func setDefault(env map[string]string, name, value string) {
	if _, set := env[name]; !set {
		env[name] = value
	}
}

// addCommitVariables adds the commit's time and description, unless the job has git = false.
func (d *derivation) addCommitVariables(env map[string]string, c *Checkout) error {
	if !d.getsCommit() {
		return nil
	}
	seconds, err := c.history.seconds()
	setDefault(env, "SOURCE_DATE_EPOCH", seconds)
	described, undescribed := d.release, error(nil)
	if described == "" {
		described, undescribed = c.history.describe(d.filled.recipe.Variable(lineage.DescribeVariable))
	}
	setDefault(env, lineage.DescribeVariable, described)
	return errors.Join(err, undescribed)
}

func (d *derivation) getsCommit() bool { return d.release != "" || !d.job.NoGit }

// jobStep is a step that may be a job's.
type jobStep struct {
	*step
	files    map[string]lineage.File // its inputs, by their paths among the sources
	dirs     map[string]lineage.Sum  // the digests of its directories, likewise
	copied   []string                // the files that packagelocks.CopyCommand would put among the sources
	packages map[string]string       // the SHA-256 in hex of each file among its packages, by its path there
	image    []byte                  // the configuration of its image, if the evidence has it
	filled   map[string]bool         // the cache of filledDirs
}

// readJobStep lists the sources of a step whose recipe is read.
func (g *graph) readJobStep(s *step) (*jobStep, error) {
	out := &jobStep{step: s, files: map[string]lineage.File{}, dirs: map[string]lineage.Sum{}, packages: map[string]string{}}
	if config, isImage := s.recipe.ImageConfig(); isImage {
		out.image = g.imageConfig(config)
	}
	sources := tree{beside: s.recipe.Beside}
	entries := 0
	err := g.blobs.Visit(s.recipe.InputRoot, func(f lineage.File, isDir bool) {
		entries += 1 + (len(f.Path)+len(f.Target))/entryBytes
		if name, below := strings.CutPrefix(f.Path, attest.DependenciesDir+"/"); below && !isDir && s.recipe.Beside {
			out.packages[name] = hex.EncodeToString(f.SHA256[:])
			if name, copied := strings.CutPrefix(name, packagelocks.ProjectDir+"/"); copied {
				out.copied = append(out.copied, name)
			}
		}
		name, isSource := sources.sourcePath(f.Path)
		f.Path = name
		if isSource && isDir {
			out.dirs[name] = f.SHA256
		} else if isSource {
			out.files[name] = f
		}
	})
	if err == nil && s.tree != nil && s.tree.shared { // graph.load has charged a shared directory only once
		err = g.work.spend(entries)
	}
	return out, err
}

// imageConfig returns the configuration of an image, or nil. A release has these apart from its blobs.
func (g *graph) imageConfig(sum lineage.Sum) []byte {
	if g.proof.Release == nil {
		return g.blobs[sum]
	}
	if g.images == nil {
		g.images = lineage.NewBlobs(g.proof.Release.Images)
	}
	return g.images[sum]
}

// fileOf returns a step's output as the input of another step.
func fileOf(o build.Output) lineage.File {
	f := lineage.File{Path: o.Path, Target: o.Target}
	if o.Type == build.OutputFile {
		f.Digest, f.Executable = lineage.Digest{SHA256: o.Digest, SizeBytes: int64(o.Size)}, o.Executable
	}
	return f
}
