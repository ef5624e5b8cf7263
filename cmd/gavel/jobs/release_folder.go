package jobs

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/cas/tree"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/durable"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/display/words"
	"gavel/internal/project/placeoutputs"
	"gavel/internal/project/upload"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/internal/release/comparefolder"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// signRelease returns the Sigstore bundle of a proof's release and the key that signed it, by their names in the folder.
func (r *run) signRelease(ctx context.Context, p *lineage.Proof) (map[string][]byte, error) {
	var steps []lineage.Step
	for _, id := range verifying.ReleasedBuilds(r.release.commit, p) {
		steps = append(steps, lineage.Step{Build: id, Row: lineage.Alone})
	}
	bundle, err := lineageclient.FetchRelease(ctx, r.farm.Client, steps)
	if err == nil && bundle == nil {
		r.term.Say("warning: the folder gets no %s for cosign, because the coordinator is too old to sign one", verifying.BundleName)
		return nil, nil
	}
	var key []byte
	if err == nil {
		key, err = verifying.CheckBundle(r.release.commit, p, bundle)
	}
	if err != nil {
		return nil, fmt.Errorf("nothing was written, because the farm gave no sound Sigstore bundle: %w", refusal.Plain(err))
	}
	return map[string][]byte{verifying.BundleName: bundle, verifying.KeyName: keys.PEM(key)}, nil
}

// avoidNewFiles keeps the release from overwriting a file that somebody has put into its folder while the command ran.
// If there is such a file, it points rel.folder at a new subdirectory, and returns an error that names this location.
func (rel *release) avoidNewFiles(layout []verifying.Placed) error {
	names := append([]string{verifying.ProofName, verifying.SumsName, verifying.BundleName, verifying.KeyName, verifying.InputsName, verifying.InputsArchive}, comparefolder.IgnoreNames...)
	for _, p := range layout {
		top, _, _ := strings.Cut(p.Path, "/")
		names = append(names, top)
	}
	slices.Sort(names)
	taken := slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		_, err := os.Lstat(filepath.Join(rel.folder, name))
		return err != nil
	})
	if len(taken) == 0 {
		return nil
	}
	wanted := rel.folder
	rel.folder = filepath.Join(wanted, "release-"+strings.ToLower(rand.Text()[:8]))
	return fmt.Errorf("not written: %s in %s (created while gavel ran, and kept). The whole release is in %s", words.Paths(taken), wanted, rel.folder)
}

// writeFolder writes the release's files into the empty directory dir. The proof comes last, because it lists the
// additional files, such as the signature bundle.
func (r *run) writeFolder(ctx context.Context, dir string, layout []verifying.Placed, signed map[string][]byte, p *lineage.Proof) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	own := map[string][]byte{verifying.SumsName: verifying.Sums(layout)}
	maps.Copy(own, signed)
	if gitcheckout.InWorkTree(dir) {
		for _, name := range comparefolder.IgnoreNames {
			own[name] = []byte(comparefolder.IgnoreAll)
		}
	}
	for name, content := range own {
		if err := root.WriteFile(name, content, 0o666); err != nil {
			return err
		}
	}
	for _, placed := range layout {
		if err := placeoutputs.Put(root, placed.Made); err != nil {
			return fmt.Errorf("writing %s: %w", placed.Path, err)
		}
	}
	r.nameRenamed(layout)
	inputs, err := r.writeInputs(ctx, dir)
	if err != nil {
		return err
	}
	for _, name := range slices.AppendSeq(inputs, maps.Keys(signed)) {
		sum, err := digestIn(root, name)
		if err != nil {
			return err
		}
		p.Release.Attached = append(p.Release.Attached, lineage.Attached{Name: name, SHA256: sum})
	}
	_, err = fetchproof.Write(filepath.Join(dir, verifying.ProofName), p, durable.Ordinary)
	return err
}

func digestIn(root *os.Root, name string) (lineage.Sum, error) {
	if name == verifying.InputsName {
		return verifying.SumOfInputs(root.Name())
	}
	f, err := root.Open(name)
	if err != nil {
		return lineage.Sum{}, err
	}
	defer f.Close()
	return attest.DigestOf(f)
}

// nameRenamed tells the user about outputs that are hard to recognise in the release's folder. In a folder without
// subdirectories (a flat folder), a pattern can rename the outputs. An output is listed if its new name lacks the part
// of its old name before the first dot.
func (r *run) nameRenamed(layout []verifying.Placed) {
	var renamed []string
	for _, p := range layout {
		if stem, _, _ := strings.Cut(path.Base(p.Output), "."); r.release.commit.Flat && (stem == "" || !strings.Contains(p.Path, stem)) {
			renamed = append(renamed, p.Output+" is "+p.Path)
		}
	}
	if len(renamed) > 0 {
		r.term.Say("in the flat folder, %s", words.Paths(renamed))
	}
}

// warnOfEqualNames warns, before the jobs run, if their declared outputs would have colliding names in the release's
// folder. It is only a warning, because an output may turn out to be a directory, whose own name does not matter.
func (r *run) warnOfEqualNames() {
	c, declared := r.release.commit, recipe.Results{}
	for _, j := range c.Jobs {
		declared[j] = nil
		for _, p := range j.Outputs() {
			if path.Ext(p) != "" {
				declared[j] = append(declared[j], upload.Made{Entry: tree.Entry{Path: p, Type: tree.File}})
			}
		}
	}
	if _, err := verifying.Layout(c, declared); err != nil {
		r.term.Say("warning: unless they are directories, %v", err)
	}
}

// checkLinks handles the outputs that are symbolic links, which a flat folder leaves out. It refuses a new release
// unless the folder has each link's target. A rebuild must give the same folder as the release, and refuses nothing.
func (r *run) checkLinks() error {
	if !r.release.commit.Flat || r.release.first != nil {
		return nil
	}
	outputs := verifying.ReleasedOutputs{}
	for _, t := range r.released() {
		for _, m := range t.Result.Outputs {
			outputs[path.Join(t.Dir, m.Path)] = m.Entry
		}
	}
	aliases, lost := outputs.Links()
	if len(lost) > 0 {
		return fmt.Errorf("nothing was written, because a flat folder has no links, and the release lacks the targets of these: %s. "+
			"Let the job copy each target with cp -L, or pack its outputs into an archive. Then commit, and tag the new commit", words.Paths(lost))
	}
	if len(aliases) > 0 {
		r.term.Say("a flat folder has only files, so it gets the targets of these links, and not the links: %s", words.Paths(aliases))
	}
	return nil
}
