//go:build linux

package rebuild

import (
	"context"
	"crypto"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cas/plaindir"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/fetchproof"
	"gavel/cmd/gavel/proof"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/release/verifying"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	"gavel/sandbox/image"
	"gavel/sandbox/rootfs"
	"gavel/verify/attest"
	"gavel/verify/diff"
	"gavel/verify/dossier"
	"gavel/verify/keys"
	"gavel/worker/engine"
	"gavel/worker/rebuild"
)

// LocalFlags are the flags for running a build on this machine, without a farm.
type LocalFlags struct {
	Sandbox string
	runtime string
	work    string
	log     string
	output  string
}

func (f *LocalFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.Sandbox, "sandbox", engine.Native, userinput.Choice(engine.Kinds))
	flags.StringVar(&f.runtime, "runtime", "", "the OCI runtime: with --sandbox docker one that the Docker engine knows, with --sandbox oci a program such as crun or runc")
	flags.StringVar(&f.work, "work", "", "unpack images in `DIR` and keep them for the next time (default: a temporary directory)")
	flags.StringVar(&f.log, "log", "", "write what the command prints to `FILE`")
	flags.StringVarP(&f.output, "output", "o", "", "keep the outputs in `DIR`, which must be new or empty")
}

// bench holds the sandbox and the directories in which a build runs on this machine.
type bench struct {
	runner sandbox.Runner
	dir    string // its work directory
	output string // where outputs go
	log    io.Writer
	Tail   *client.Tail // the log's end

	close []func() error
}

// Open starts the sandbox. Call it while this process is still small, before anything that
// needs much memory.
func (f *LocalFlags) Open(ctx context.Context) (_ *bench, err error) {
	known := false
	for _, kind := range engine.Kinds {
		known = known || kind == f.Sandbox
	}
	if !known {
		return nil, cli.Usage("--sandbox %q: want one of %s", f.Sandbox, strings.Join(engine.Kinds, ", "))
	}
	if f.output != "" {
		if err := client.CheckTarget(f.output); err != nil {
			return nil, err
		}
	}
	b := &bench{Tail: &client.Tail{}}
	defer func() {
		if err != nil {
			err = errors.Join(err, b.Close())
		}
	}()
	if err := b.makeDirs(f); err != nil {
		return nil, err
	}
	b.log = b.Tail
	if f.log != "" {
		file, err := os.Create(f.log)
		if err != nil {
			return nil, cli.Refused(fmt.Errorf("writing the log: %w", err))
		}
		b.close = append(b.close, file.Close)
		b.log = io.MultiWriter(file, b.Tail)
	}
	if err := engine.CheckPrivate(f.Sandbox, nil); err != nil {
		return nil, cli.Refused(err)
	}
	owner := sha256.Sum256([]byte(b.dir)) // the next run with the same --work then finds the images
	b.runner, err = engine.OpenRunner(ctx, engine.RunnerConfig{
		Kind: f.Sandbox, Runtime: f.runtime, Dir: b.dir, ImageBytes: sandbox.MaxImageBytes, Owner: hex.EncodeToString(owner[:16]), DropImages: f.work == "",
	})
	if err != nil {
		return nil, cli.Refused(fmt.Errorf("starting the %s sandbox: %w", f.Sandbox, err))
	}
	b.close = append(b.close, b.runner.Close)
	return b, nil
}

// makeDirs creates the work directory and chooses the output directory. The sandbox runs as another user, who must be
// able to traverse them.
func (b *bench) makeDirs(f *LocalFlags) error {
	dir := f.work
	if dir == "" {
		temp, err := os.MkdirTemp("", "gavel-rebuild-")
		if err != nil {
			return err
		}
		dir = temp
		b.close = append(b.close, func() error { return rootfs.Remove(temp) })
	}
	if err := dataformat.Check(dataformat.Worker(dir)...); err != nil { // it may be a worker's
		return err
	}
	abs, err := filepath.Abs(dir)
	if err == nil {
		err = os.MkdirAll(filepath.Join(abs, "sandbox"), 0o755)
	}
	if err == nil && f.work == "" {
		err = os.Chmod(abs, 0o755)
	}
	if err != nil {
		return cli.Refused(fmt.Errorf("creating a work directory: %w", err))
	}
	b.dir, b.output = abs, filepath.Join(abs, "outputs")
	if f.output != "" {
		if b.output, err = filepath.Abs(f.output); err != nil {
			return err
		}
	} else if f.work != "" {
		b.close = append(b.close, func() error { return os.RemoveAll(b.output) })
	}
	return nil
}

// Close stops the sandbox and removes temporary files.
func (b *bench) Close() error {
	var errs []error
	for _, closer := range slices.Backward(b.close) {
		errs = append(errs, closer())
	}
	b.close = nil
	return errors.Join(errs...)
}

// rebuildFlags are the flags of gavel rebuild.
type rebuildFlags struct {
	LocalFlags
	farm         string
	inputs       string
	image        string
	key          string
	outputs      string
	release      verifying.Request
	published    bool
	jobFile      string
	allowChanged bool
	json         bool
}

func Command() *cobra.Command {
	f := &rebuildFlags{}
	c := &cobra.Command{
		Use:   "rebuild BUILD | JOB | BUNDLE | FOLDER | FILE --release TAG | --published FILE…",
		Short: "repeat a build on this machine, and compare the results",
		Long: `Repeats a build on this machine, and compares the result with the build's
attestation. With BUILD, an id or at least its first 8 digits, gavel first
fetches the inputs from the farm. With BUNDLE it needs no farm and no network.
JOB stands for that job's last build, as in gavel logs. A bundle or a release's
folder of the same name comes first.

  gavel rebuild 5f2c91aa --farm farm

  gavel download BUILD --farm farm --inputs inputs  # while the farm is there
  cd inputs/attestations
  gavel rebuild worker-3.sigstore.json --key worker-3.pub

BUNDLE is a provenance, as a Sigstore bundle or a raw DSSE envelope. It names
the inputs, the image and the command. gavel checks the digests of all inputs,
and runs the command in the same sandbox as a worker does.

Inputs are taken from --inputs, or from an OCI layout (blobs/sha256/DIGEST)
beside BUNDLE or one directory above. The image is taken from there too, unless
you name another SOURCE with --image; it must be the image that BUNDLE names.
With --key, gavel also checks who signed BUNDLE.

If an input has changed, gavel names it and builds nothing. With --allow-changed
it builds with the inputs that are there, and the result says so.

A build without an image (--image host) used the tools of the worker's machine.
The report says whether this machine has the same.

A release's FOLDER, or its FILE with --release, is first checked as gavel verify
does. gavel then builds all jobs from the clone, and compares every output. If one
differs, it names the cause, as gavel diff does. The image and the packages come
from the folder, or from their registries. With --farm a second farm builds them,
and gavel writes that farm's proof beside the first one, or into the directory of
-o.

  gavel rebuild downloads --source clone

--published checks files that gavel did not release, such as those of your own CI.
It needs no proof and no farm, and writes no proof. It builds the jobs of the tag
in a clone, and compares each file with the output of the same name:
  same bytes     only this result gives status 0
  same contents  an archive has the same files, and is packed otherwise
  different      with the files, functions, lines or settings that differ
  not built      no job makes a file of that name
The jobs are those of --file, or of the commit's gavel.toml, or else those that
gavel init would write. --image is for the jobs that pin no image.

  gavel rebuild --published dist --release v1.0.0

rebuild deb and rebuild gotoolchain compare with packages that others published.

Exit status:
  0  equal
  1  different
  2  wrong usage, the inputs are not those that BUNDLE names, or the release is
     not verified`,
		Args: func(c *cobra.Command, args []string) error {
			if f.published && len(args) > 0 {
				return nil
			}
			if f.published || f.release.Tag != "" {
				return cli.Wants("FILE")(c, args)
			}
			return cli.Wants("BUNDLE")(c, args)
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if f.published {
				return rebuildPublished(ctx, c, f, args)
			}
			if f.jobFile != "" {
				return cli.Usage("--file needs --published: a release with a proof is built as its commit says")
			}
			if f.release.Tag == "" && proof.IsProof(args[0]) {
				return cli.Usage("%s is a proof, which has no inputs to build from. `gavel verify FILE --proof %[1]s -v` lists its builds. "+
					"Repeat one with `gavel rebuild BUILD`, or keep its inputs with `gavel download BUILD --inputs DIR`. For a release, give its FOLDER", args[0])
			}
			if f.namesJob(args[0]) {
				return rebuildJob(ctx, cli.NewTerminal(c), f, args[0])
			}
			if f.release.Tag != "" || verifying.IsFolder(args[0]) {
				return rebuildRelease(ctx, c, f, args[0])
			} else if f.release.Source != "" || len(f.release.Proofs) > 0 {
				return cli.Usage("--source and --proof need a release's FOLDER, or --release TAG")
			}
			if fetchproof.NamesBuild(args[0]) {
				return rebuildBuild(ctx, cli.NewTerminal(c), f, args[0])
			}
			if f.farm != "" {
				return cli.Usage("--farm needs a build id, and %s is not one: leave --farm out for a BUNDLE", args[0])
			}
			bundle, err := fetchproof.WholePath(args[0])
			if err != nil {
				return err
			}
			return rebuildBundle(ctx, cli.NewTerminal(c), f, bundle)
		}),
	}
	f.LocalFlags.add(c)
	c.AddCommand(rebuildDebCommand(), rebuildToolchainCommand())
	flags := c.Flags()
	cli.FarmFlag(c, &f.farm)
	flags.StringVar(&f.inputs, "inputs", "", "the inputs: a `DIR` that gavel download --inputs wrote")
	flags.StringVar(&f.image, "image", "", "take the image from `SOURCE`, as for gavel image add")
	flags.StringVar(&f.key, "key", "", "the public `KEY`, in PEM, that must have signed BUNDLE; with BUILD, the key of the account that asks the farm")
	flags.StringVar(&f.outputs, "outputs", "", "the farm's outputs, a `DIR` that gavel download -o wrote: if they differ, the report says where and why")
	flags.StringVar(&f.release.Tag, "release", "", "build the release of this `TAG`, to which FILE belongs; with --published, the default is the tag of HEAD")
	flags.BoolVar(&f.published, "published", false, "compare files or folders that have no proof with what the tag builds")
	flags.StringVar(&f.jobFile, "file", "", "with --published: build the jobs of this `FILE`, and not those of the commit")
	flags.StringVar(&f.release.Source, "source", "", "with --release or --published: the `CLONE` that has the tag (default: the working directory)")
	flags.Var(proof.ProofsFlag{Paths: &f.release.Proofs}, "proof", "with --release: its `PROOF` (default: release.proof beside FILE, or above it)")
	flags.BoolVar(&f.allowChanged, "allow-changed", false, "build even if inputs have changed; the result says so")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON; progress goes to standard error")
	return c
}

// rebuildJob repeats a job's last build.
func rebuildJob(ctx context.Context, term *cli.Terminal, f *rebuildFlags, job string) error {
	ids, err := connect.BuildIDs(ctx, term, f.farm, f.key, fetchproof.NamesBuild, job)
	if err != nil {
		return cli.Refused(err) // exit status 1 would say that the results differ
	}
	return rebuildBuild(ctx, term, f, ids[0])
}

// rebuildBuild fetches a build's inputs, into --inputs or a temporary directory, and builds it again.
func rebuildBuild(ctx context.Context, term *cli.Terminal, f *rebuildFlags, id string) error {
	at, err := logins.Locate(f.farm)
	if err != nil {
		return err
	}
	n, err := fetchproof.Find(ctx, at, f.key, id)
	if err != nil {
		return cli.Refused(err) // exit status 1 would say that the results differ
	}
	defer n.Farm.Close()
	if f.inputs == "" {
		if f.inputs, err = os.MkdirTemp("", "gavel-inputs-"); err != nil {
			return cli.Refused(err)
		}
		defer os.RemoveAll(f.inputs)
	}
	stop := term.During(ctx, "fetching the inputs")
	err = n.Farm.DownloadInputs(ctx, n.ID, f.inputs)
	stop()
	if err != nil {
		return cli.Refused(err)
	}
	bundle, err := n.Attestation(filepath.Join(f.inputs, client.AttestationsDir))
	if err != nil {
		return err
	}
	f.key = strings.TrimSuffix(bundle, dossier.BundleSuffix) + ".pub" // as the farm knows it
	return rebuildBundle(ctx, term, f, bundle)
}

func rebuildBundle(ctx context.Context, term *cli.Terminal, f *rebuildFlags, bundle string) (err error) {
	recipe, err := ReadRecipe(bundle, f.key)
	if err != nil && verifying.InFolder(bundle) {
		return cli.Refused(fmt.Errorf("%w. For a file of a release, add --release TAG", err))
	} else if err != nil {
		return err
	}
	dir, err := findInputs(f.inputs, bundle)
	if err != nil {
		return err
	}
	b, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	in, err := plaindir.Open(dir)
	if err != nil {
		return cli.Refused(err)
	}
	defer in.Close()
	plan, err := rebuild.Open(ctx, recipe, in)
	if err != nil {
		return unusable(err)
	}
	img, err := openImage(ctx, term, f.image, dir, plan.Action.Root)
	if err != nil {
		return err
	}
	profile, known := profileBeside(bundle, recipe.Build)
	o := rebuild.Options{
		Runner: b.runner, Profile: profile, Dir: b.dir, OutputDir: b.output, AllowChanged: f.allowChanged, Log: b.log,
		Progress: func(line string) { term.Say("%s", line) },
	}
	if img != nil {
		defer img.Close()
		o.Image = &img.Image
	}
	built, err := plan.Build(ctx, o)
	if err != nil {
		return unusable(err)
	}
	compared, err := plan.Compare(ctx, built.Manifest)
	if err != nil {
		return unusable(err)
	}
	report := newRebuildReport(plan, built, compared)
	report.noteHostTools(ctx, f.Sandbox, recipe)
	if !known && !report.Equal {
		report.Notes = append(report.Notes, "the build's sandbox profile is unknown, because its "+dossier.FileTranscript+" is not beside the bundle. Another profile can be the reason for a difference")
	}
	if f.outputs != "" && !report.Equal {
		if report.Explained, err = diffTrees(ctx, "the farm's", "this machine's", f.outputs, b.output); err != nil {
			return cli.Refused(fmt.Errorf("comparing with the farm's outputs: %w", err))
		}
	}
	if err := report.print(term, b.Tail, f.json); err != nil {
		return err
	}
	if !report.Equal {
		return &cli.Exit{Code: client.ExitFailed}
	}
	return nil
}

// profileBeside returns the sandbox profile of a build, which identifies how its sandbox behaved. It reads the profile
// from the build's full record (its transcript), a file in the same directory as the attestation `bundle`.
//
// It does not verify that record. A wrong profile can at worst make the rebuilt result differ.
func profileBeside(bundle string, id build.ID) (_ sandbox.Profile, known bool) {
	var t build.Transcript
	raw, err := farmdir.ReadFile(filepath.Join(filepath.Dir(bundle), dossier.FileTranscript), build.MaxTranscriptBytes)
	if err != nil || wire.Decode(raw, &t) != nil || t.Build.ID != id {
		return sandbox.Profile{}, false
	}
	return sandbox.Profile(t.Build.Profile), true
}

// unusable gives errors about the inputs exit status 2, and returns other errors unchanged.
func unusable(err error) error {
	if errors.Is(err, rebuild.ErrInputs) {
		return cli.Refused(fmt.Errorf("nothing was built: %w", err))
	}
	return err
}

// ReadRecipe reads an attestation. If a key is given, it must have signed the attestation.
func ReadRecipe(bundle, key string) (*attest.Recipe, error) {
	raw, err := farmdir.ReadFile(bundle, attest.MaxBundleBytes)
	if err != nil {
		return nil, cli.Refused(fmt.Errorf("reading the bundle: %w", err))
	}
	var public crypto.PublicKey
	if key != "" {
		pem, err := farmdir.ReadFile(key, farmdir.MaxPublicKeyBytes)
		if err != nil {
			return nil, cli.Refused(fmt.Errorf("reading the key: %w", err))
		}
		if public, err = keys.ParsePublic(pem); err != nil {
			return nil, cli.Refused(fmt.Errorf("%s: %w", key, err))
		}
	}
	recipe, err := attest.ReadRecipe(raw, public)
	if err != nil {
		return nil, cli.Refused(fmt.Errorf("%s: %w", bundle, err))
	}
	return recipe, nil
}

// findInputs returns the directory with a build's inputs. Unless one is given, it tries the bundle's directory, its
// parent, and the working directory.
func findInputs(given, bundle string) (string, error) {
	if given != "" {
		return given, nil
	}
	abs, err := filepath.Abs(bundle)
	if err != nil {
		return "", err
	}
	for _, dir := range []string{filepath.Dir(abs), filepath.Dir(filepath.Dir(abs)), "."} {
		if plaindir.Is(dir) {
			return dir, nil
		}
	}
	return "", cli.Usage("there are no inputs beside the bundle: give --inputs DIR. `gavel download BUILD --inputs DIR` writes them")
}

// diffTrees explains how two directories differ.
func diffTrees(ctx context.Context, nameA, nameB, a, b string) (*diff.Report, error) {
	o := (&builds.DiffFlags{}).Options()
	o.ResultModes = true
	return builds.DiffDirectories(ctx, nameA, nameB, a, b, o)
}

// openImage opens the image in which a build runs, or returns nil if the build uses the
// machine's own tools.
func openImage(ctx context.Context, term *cli.Terminal, given, dir, root string) (*image.Source, error) {
	switch {
	case root == sandbox.HostRoot && given != "" && given != sandbox.HostRoot:
		return nil, cli.Usage("this build used the machine's own tools and no image: leave --image out")
	case root == sandbox.HostRoot:
		return nil, nil
	}
	source := given
	if source == "" {
		source = "oci:" + dir
	}
	src, err := image.Open(ctx, source, image.Options{Progress: func(line string) { term.Say("%s", line) }})
	if err != nil {
		if given == "" {
			err = fmt.Errorf("the inputs contain no usable copy of the build's image %s (you can name another source with --image): %w", root, err)
		}
		return nil, cli.Refused(err)
	}
	return src, nil
}
