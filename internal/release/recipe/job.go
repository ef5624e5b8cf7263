package recipe

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/cas/tree/secret"
	"gavel/internal/base/imageenv"
	"gavel/internal/deps"
	"gavel/internal/deps/fetch"
	"gavel/internal/farmdir"
	"gavel/internal/project/buildoptions"
	"gavel/internal/project/jobfile"
	"gavel/sandbox"
	"gavel/verify/attest"
)

// These are a job's default limits. The action states them explicitly, because a command can read its limits, and so its
// result could otherwise depend on the sandbox's defaults.
const (
	memoryBytes = 2 << 30
	diskBytes   = 4 << 30
	pids        = 512
)

// maxPathBytes limits the path of a gavel.toml. It is Linux's PATH_MAX.
const maxPathBytes = 4096

// Job holds everything that a job's action depends on, except the outputs of other jobs.
type Job struct {
	*jobfile.Job
	// Order holds the job's settings from gavel.toml. Its action has no inputs yet.
	Order *client.Order

	files    *directory
	own      []attest.EnvVar // the environment variables that gavel.toml sets
	packages *deps.Set
	fetched  []deps.Here
}

// Image returns the job's image as gavel.toml names it, or sandbox.HostRoot if there is none. pinned is false if gavel.toml
// gives a name instead of a digest, because a name could later refer to another image.
func Image(j *jobfile.Job) (image string, pinned bool) {
	return j.Image(), sandbox.ValidRoot(j.Image())
}

// Prepare reads a job's files and fetches its packages. `config` is the configuration of the job's image, or nil if the job
// has no image.
func (c *Commit) Prepare(ctx context.Context, of *jobfile.Job, config []byte) (j *Job, err error) {
	if image, _ := Image(of); image != sandbox.HostRoot && image != cas.Of(config).OCI().String() {
		return nil, fmt.Errorf("the configuration of image %.100q is not available", image)
	}
	if j = c.prepared[of]; j != nil {
		return j, nil
	}
	j = &Job{Job: of}
	if j.files, err = c.filesOf(ctx, path.Join(c.top, of.Dir)); err != nil {
		return nil, err
	}
	if err = j.command(c, config); err == nil {
		err = j.fetchDependencies(ctx, c, config)
	}
	if refused, ok := errors.AsType[*refusal.OptionError](err); ok {
		if located := of.Locate(refused.Option, refused.Value, err.Error()); located != nil {
			return nil, c.Locate(located)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", of.Name, err)
	}
	c.prepared[of] = j
	return j, nil
}

// command fills in the job's action, except for its inputs and packages.
func (j *Job) command(c *Commit, config []byte) (err error) {
	options := buildoptions.Options{}
	for _, o := range j.Options {
		options[o.Flag] = append(options[o.Flag], o.Value)
	}
	command := j.Command
	if c.Version >= jobfile.PipefailRecipe {
		if command, err = j.GuardedCommand(); err != nil {
			return err
		}
	}
	if j.Order, err = options.Order(j.files.dir, command); err != nil {
		return err
	}
	a := &j.Order.Action
	a.Silo = jobfile.ReleaseSalt(c.Version, j.Name, c.File, c.ID, c.Tag)
	a.LaterInputs, j.own = true, slices.Clone(a.Env)
	a.Limits.MemoryBytes, a.Limits.DiskBytes, a.Limits.Pids = cmp.Or(a.Limits.MemoryBytes, memoryBytes), cmp.Or(a.Limits.DiskBytes, diskBytes), cmp.Or(a.Limits.Pids, pids)
	reports := slices.Sorted(slices.Values(j.Reports()))
	j.Order.Reports = nil
	declared := jobfile.DeclareResults(a.Outputs, reports)
	a.Outputs, a.Reports = declared.Outputs, declared.Reports
	a.Test, a.Annexed = declared.Test, declared.Annexed
	var image imageenv.Settings
	if a.Root != sandbox.HostRoot {
		if image, err = imageenv.Of(config); err != nil {
			return err
		}
	}
	for _, pair := range append(image.Env, "SOURCE_DATE_EPOCH="+c.seconds, "GAVEL_GIT_DESCRIBE="+c.Tag) {
		name, value, _ := strings.Cut(pair, "=")
		if !slices.ContainsFunc(a.Env, func(v attest.EnvVar) bool { return v.Name == name }) {
			a.Env = append(a.Env, attest.EnvVar{Name: name, Value: value})
		}
	}
	slices.SortFunc(a.Env, func(a, b attest.EnvVar) int { return strings.Compare(a.Name, b.Name) })
	a.Argv = image.Command(a.Argv, j.hasInput)
	return nil
}

// FileIn returns the path of the gavel.toml from which an encoded action of a release was computed. The action records
// that path in its salt, a free text that is part of its digest. FileIn returns "" if the action is not for this job
// and commit.
func FileIn(action []byte, job, commit string) string {
	before, _, isAction := bytes.Cut(action, []byte(", commit "+commit+", tag "))
	if _, file, found := bytes.Cut(before, []byte(": job "+job+" of ")); isAction && found && len(file) <= maxPathBytes {
		return string(file)
	}
	return ""
}

// hasInput reports whether the path p is, or lies below, a file of the commit or an output of a job that j needs.
func (j *Job) hasInput(p string) bool {
	leads := func(top string) bool { return strings.HasPrefix(path.Clean(p)+"/", top+"/") }
	for _, need := range j.Needs {
		for _, output := range need.Outputs() {
			if seen, ok := j.Sees(need, output); ok && leads(seen) {
				return true
			}
		}
	}
	return slices.ContainsFunc(j.files.entries, func(e tree.Entry) bool { return e.Type != tree.Dir && leads(e.Path) })
}

// fetchDependencies downloads the files in the job's fetch list and the packages in its lock files. It verifies each against the
// hash in the commit.
func (j *Job) fetchDependencies(ctx context.Context, c *Commit, config []byte) (err error) {
	o, locks, toolchain := j.Order, j.Order.Locks, ""
	if locks == nil || len(locks) > 0 {
		toolchain = deps.Toolchain(o.Action.Env)
	}
	if locks == nil {
		locks = deps.Find(o.Dir, o.Action.Argv)
	} else if locks, err = deps.Check(o.Dir, locks); err != nil {
		return refusal.OfOption("lock", err)
	}
	j.packages = (&deps.Set{})
	if len(locks)+len(toolchain)+len(o.Fetch) == 0 {
		return nil
	}
	cache, err := deps.CacheDir()
	if err != nil {
		return fmt.Errorf("the cache directory for downloaded packages cannot be used: %w", err)
	}
	unread := c.unpacked(packagesDir)
	if _, err := os.Stat(c.Packages.Copies); err == nil && c.Packages.Foreign {
		// The release's folder is untrusted. Keep its Go modules out of the user's cache, where later checks would take them for the registry's.
		cache = filepath.Join(c.temp, fmt.Sprint("packages-", c.Version))
	}
	web := fetch.New(cache)
	web.Release = new(c.Packages)
	if web.Release.ByContent = c.Version >= 2; web.Release.ByContent {
		var image struct{ Architecture string }
		if o.Action.Root != sandbox.HostRoot {
			_ = json.Unmarshal(config, &image) // j.command has already parsed config
		}
		web.Release.Arch = cmp.Or(image.Architecture, "amd64") // without an image, assume amd64: a commit does not name its farm's architecture
	}
	if at := slices.IndexFunc(o.Action.Env, func(v attest.EnvVar) bool { return v.Name == "PYTHON_VERSION" }); at >= 0 {
		web.Release.Python = o.Action.Env[at].Value // the official Python images set this variable
	}
	if j.fetched, err = deps.Files(ctx, web, o.Fetch, c.Observer); err != nil {
		return refusal.OfOption("fetch", errors.Join(withoutSubmission(err), unread))
	}
	if j.packages, err = deps.Bring(ctx, web, o.Dir, locks, toolchain, c.Observer); err != nil {
		return errors.Join(withoutSubmission(err), unread)
	}
	return nil
}

// withoutSubmission removes "Nothing was submitted" from an error of package deps. A job is also prepared for checks that use no farm.
func withoutSubmission(err error) error {
	if refused, ok := errors.AsType[*refusal.Error](err); ok {
		return refusal.Because(refused.Err)
	}
	return err
}

// FromLFS lists the files in the job's directory that are stored in Git LFS.
func (j *Job) FromLFS() (paths []string) {
	for _, e := range j.files.lfs {
		paths = append(paths, e.Path)
	}
	return paths
}

// LeftOut lists the paths in the job's directory that are in the commit but excluded from the build.
func (j *Job) LeftOut() []string { return j.files.leftOut }

// LeftLinks returns the links of LeftOut that lead out of the job's directory.
func (j *Job) LeftLinks() []tree.Entry { return j.files.links }

// CheckIgnoreFiles returns an error if gavel submit would refuse a .gavelignore of the job. A stored release with such
// a file is still checked, but a new one must not be uploaded.
func (j *Job) CheckIgnoreFiles() error { return j.files.guessed }

// Secrets lists the job's files that gavel submit would refuse to upload as secrets, such as a farm's keys that were committed.
func (j *Job) Secrets() (paths []string) {
	for _, e := range j.files.entries {
		local := filepath.Join(j.files.dir, filepath.FromSlash(e.Path))
		kind := farmdir.SecretAt(local)
		if kind != secret.None && (kind != secret.Key || bytes.HasPrefix(farmdir.Head(local+".pub"), []byte("-----BEGIN PUBLIC KEY-----"))) {
			paths = append(paths, e.Path)
		}
	}
	return paths
}
