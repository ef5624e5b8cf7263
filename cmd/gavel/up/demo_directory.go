package up

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"
	"github.com/opencontainers/go-digest"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/testdata/projects"
	"gavel/verify/dossier"
)

// demoPlace describes the demo's directories: a temporary one for the projects and downloads, and the farm's directory.
// The farm's directory is inside the temporary one, unless --dir names another.
type demoPlace struct {
	scratch string
	farm    farmdir.Dir
	named   bool // the farm's directory was chosen, and stays
	keep    bool
}

func newDemoPlace(f *demoFlags) (*demoPlace, error) {
	scratch, err := os.MkdirTemp("", "gavel-demo-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary directory: %w. Nothing was started. Set TMPDIR to a directory with room for 500 MB", err)
	}
	p := &demoPlace{scratch: scratch, farm: farmdir.Dir(filepath.Join(scratch, "farm")), keep: f.keep}
	// Commands in a sandbox run as another user, who must be able to enter the directory.
	if err := os.Chmod(scratch, 0o755); err != nil {
		return nil, fmt.Errorf("opening the temporary directory: %w", err)
	}
	if f.dir == "" {
		return p, nil
	}
	p.farm, p.named = farmdir.Dir(f.dir), true
	if _, err := os.Stat(p.farm.Settings()); err == nil {
		err = cli.Refused(fmt.Errorf("%s has a farm already: nothing was started. Name a new or empty directory with --farm, or start that farm with `gavel up --farm %s`", f.dir, shellquote.Join(f.dir)))
		return nil, errors.Join(err, os.RemoveAll(scratch))
	}
	return p, nil
}

// cleanUp removes the demo's temporary files, unless the user asked to keep them. It also keeps them if the demo
// failed, because the farm's logs may show why. A usage error or an interrupt does not count as such a failure.
func (p *demoPlace) cleanUp(s *screen, failure error) error {
	if p.keep || failure != nil && cli.StatusOf(failure) != client.ExitUsage && !errors.Is(failure, context.Canceled) {
		s.line("")
		s.line("  All files are in " + p.scratch)
		return nil
	}
	if p.named && failure == nil {
		s.line("")
		s.line(fmt.Sprintf("  The farm is in %s: gavel up --farm %s starts it again", p.farm, shellquote.Join(string(p.farm))))
	}
	if err := os.RemoveAll(p.scratch); err != nil {
		return fmt.Errorf("removing the demonstration's files: %w", err)
	}
	return nil
}

// copyProject writes a project's files below scratch/below/name.
func (p *demoPlace) copyProject(name, below string) (string, error) {
	files, err := fs.Sub(projects.Files, name)
	if err != nil {
		return "", fmt.Errorf("unpacking %s: %w", name, err)
	}
	dir := filepath.Join(p.scratch, below, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("unpacking %s: %w", name, err)
	}
	if err := os.CopyFS(dir, files); err != nil {
		return "", fmt.Errorf("unpacking %s: %w", name, err)
	}
	return dir, nil
}

// download fetches the outputs of a build, computes each file's digest from the disk, and
// checks the attestations against the files.
func (p *demoPlace) download(ctx context.Context, f *client.Farm, id [32]byte, b *demoBuild) error {
	b.served = make(map[string]digest.Digest)
	if !b.view.Delivered {
		return nil
	}
	to := filepath.Join(p.scratch, "downloads", b.report.Build)
	if err := f.DownloadUnchecked(ctx, id, to); err != nil {
		return err
	}
	for _, o := range b.report.Outputs {
		digest, err := fileDigest(filepath.Join(to, filepath.FromSlash(o.Path)))
		if err != nil {
			return err
		}
		b.served[o.Path] = digest
	}
	b.checkAttestations(ctx, filepath.Join(to, b.output))
	return nil
}

// checkAttestations verifies offline the attestation of each worker that got the delivered result. It records the outcomes in
// b.proven and b.doubts.
func (b *demoBuild) checkAttestations(ctx context.Context, file string) {
	for _, path := range b.report.Attestations {
		name := strings.TrimSuffix(filepath.Base(path), ".sigstore.json")
		agreed := func(a *gavelv1.Attempt) bool {
			return a.Worker == name && a.Agreed && a.Round != build.RoundRecheck.String()
		}
		if !slices.ContainsFunc(b.view.Attempts, agreed) {
			continue
		}
		// If the result is contested, an attestation proves only that its author made it.
		contested := b.verdict != build.Agreed && b.verdict != build.Judged
		request := dossier.Request{Bundle: path, File: file, Lax: true, Alone: contested, Key: filepath.Join(filepath.Dir(path), name+".pub")}
		report, err := request.Check(ctx)
		if err == nil && !report.Verified() {
			err = errors.New(report.Failures[0])
		}
		if err != nil {
			b.doubts = append(b.doubts, fmt.Sprintf("the attestation of %s does not verify: %v", name, err))
			continue
		}
		b.proven = append(b.proven, name)
	}
}

func fileDigest(path string) (digest.Digest, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", fmt.Errorf("reading %s: %w", path, err)
	}
	return client.SHA256(h.Sum(nil)), nil
}

// forgerStake returns the stake that a worker must lock for one build on the demo's farm. The forger gets exactly that,
// so it cannot bid again after it is slashed.
func forgerStake() (escrow.Credits, error) {
	others := demoWorkers - 1
	p := build.DefaultParams()
	colluders := auction.Colluders(uint64(p.GammaPPM), others)
	rates := build.DefaultRateRules()
	maximumPrice := rates.Most(&build.Terms{TimeoutMillis: demoTimeout.Milliseconds(), Size: build.Size{Millis: demoDeclared.Milliseconds()}})
	return auction.Stake(others, colluders, demoValidators, auction.PanelSize(others, demoValidators), maximumPrice, 0, auction.PPM)
}
