package proving

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/api/client"
	"gavel/api/client/farmdir"
	"gavel/api/refusal"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
)

// SaveGraph writes the graph of the steps that led to a build into each of dirs that contains that build's
// attestations. If no other build made any of the inputs and the build is not refuted, it writes nothing, and removes
// an old graph.
func SaveGraph(ctx context.Context, farm *client.Farm, dirs []string) error {
	var m build.Manifest
	var targets []string
	for _, dir := range dirs {
		raw, err := farmdir.ReadFile(filepath.Join(dir, dossier.FileManifest), build.MaxManifestBytes)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // the farm's directory may be another user's
			continue
		}
		m = (build.Manifest{})
		if err == nil {
			err = wire.Decode(raw, &m)
		}
		if err != nil {
			return err
		}
		targets = append(targets, filepath.Join(dir, lineage.GraphFile))
	}
	var files []lineage.Sum
	for _, o := range m.Outputs {
		if o.Type == build.OutputFile && o.Size > 0 {
			files = append(files, o.Digest)
		}
	}
	if len(files) == 0 {
		return nil
	}
	p, err := walk.Outputs(ctx, lineageOf(farm), files, walk.Options{})
	if err != nil {
		return refusal.Plain(err)
	}
	for _, path := range targets {
		if p != nil {
			_, err = Write(path, p, 0o600)
		} else if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) { // it may be of another build
			err = nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Write writes the file of a proof, and returns its size.
func Write(path string, p *lineage.Proof, mode fs.FileMode) (sizeBytes int64, _ error) {
	raw, err := lineage.Encode(p)
	if err != nil {
		return 0, err
	}
	return int64(len(raw)), farmdir.WriteFile(path, raw, mode)
}
