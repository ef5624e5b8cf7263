package up

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/display/words"
	"gavel/internal/proof/check"
	"gavel/verify/dossier"
)

// demoArchive is the file whose proof ends the demo.
const demoArchive = "release.tar"

// demoProof is the proof of an archive, and its check without the farm.
type demoProof struct {
	of        *demoBuild // that made the program in the archive
	sizeBytes int64
	report    *check.Report
}

// prove has the farm pack a build's program into an archive. It then writes the archive's proof, and verifies it
// offline as an outside user would.
func (d *demonstration) prove(ctx context.Context, b *demoBuild) (*demoProof, error) {
	d.screen.showActivity("packing " + b.output + " …")
	archive, err := d.pack(ctx, b)
	if err != nil {
		return nil, fmt.Errorf("packing %s: %w", b.output, err)
	}
	cluster := d.farm.Cluster()
	r := check.Request{Request: dossier.Request{File: archive, Cluster: fmt.Sprintf("%x", cluster), Own: [][32]byte{cluster}}}
	if err := commitAll(ctx, b.dir); err == nil {
		r.Source = b.dir
	} else if !errors.Is(err, exec.ErrNotFound) {
		d.screen.warn("git cannot make a commit here, so the proof names none")
	}
	g, err := fetchproof.Gather(ctx, d.farm, r, false)
	if err != nil {
		return nil, err
	}
	p := &demoProof{of: b, report: g.Report}
	if g.Proof == nil {
		return p, nil
	}
	r.Proof = filepath.Join(d.place.scratch, "release.proof")
	if p.sizeBytes, err = fetchproof.Write(r.Proof, g.Proof, 0o644); err == nil {
		p.report, err = r.Check(ctx)
	}
	return p, err
}

// pack runs a fourth build, which packs the output of b and its project's README into an archive. It returns the path
// of the downloaded archive.
func (d *demonstration) pack(ctx context.Context, b *demoBuild) (archive string, _ error) {
	dir, to := filepath.Join(d.place.scratch, "downloads", b.report.Build), filepath.Join(d.place.scratch, "release")
	readme, err := os.ReadFile(filepath.Join(b.dir, "README.md"))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "README.md"), readme, 0o644)
	}
	if err != nil {
		return "", err
	}
	packing := &demoProject{dir: dir, output: demoArchive, command: []string{"tar", "--numeric-owner", "--owner=0", "--group=0", "--mtime=@0", "-cf", demoArchive, b.output, "README.md"}}
	order, err := packing.order(d.root)
	if err != nil {
		return "", err
	}
	id, err := d.farm.Submit(ctx, order)
	if err == nil {
		_, err = d.farm.Wait(ctx, id, nil)
	}
	if err == nil {
		err = d.farm.Download(ctx, id, to)
	}
	return filepath.Join(to, demoArchive), err
}

// commitAll makes a directory a repository with one commit. The user's settings of git have no effect.
func commitAll(ctx context.Context, dir string) error {
	var err error
	for _, args := range [][]string{{"init"}, {"add", "--force", "."}, {"-c", "user.name=gavel demo", "-c", "user.email=demo@example.org", "commit", "-m", "sources"}} {
		err = errors.Join(err, gitcheckout.Isolated(ctx, dir, args...).Run())
	}
	return err
}

// broken returns a message for each failure of the proof's check, and for an unexpected number of steps.
func (p *demoProof) broken() (broken []string) {
	for _, failure := range p.report.Failures {
		broken = append(broken, demoArchive+": "+failure)
	}
	if n := len(p.report.Steps); n != 2 && len(broken) == 0 {
		broken = append(broken, fmt.Sprintf("%s: its proof has %s, want 2", demoArchive, words.Count(n, "step")))
	}
	return broken
}

func (p *demoProof) write(to *screen) {
	source := ""
	if p.report.Compared {
		source = " --source " + p.of.name
	}
	to.heading("From a file back to its sources")
	to.step("packed", "one more build put %s of %s into %s", p.of.output, p.of.name, demoArchive)
	to.step("proof", "gavel prove %s -o release.proof%s: %s", demoArchive, source, words.Size(p.sizeBytes))
	to.because("The farm found the file by its digest, and then the build that made each of its inputs.")
	to.step("offline", "gavel verify %s --proof release.proof%s --farm FARM", demoArchive, source)
	to.line("")
	for line := range strings.Lines(p.report.Brief(demoArchive)) {
		to.line("  " + strings.TrimSuffix(line, "\n"))
	}
}
