package lineageclient

import (
	"context"

	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Graph returns the content of lineage.GraphFile for the build with this id and this encoded manifest. The graph has the
// steps that led to each of the build's files, with the workers' provenances, which a policy may need. The result is nil
// if the build has no earlier steps and is not refuted, or if the farm shows the caller no steps.
func Graph(ctx context.Context, farm lineage.Farm, id build.ID, manifest []byte) ([]byte, error) {
	var m build.Manifest
	if err := wire.Decode(manifest, &m); err != nil {
		return nil, err
	}
	var files []lineage.Sum
	for _, o := range m.Outputs {
		if o.Type == build.OutputFile {
			files = append(files, o.Digest)
		}
	}
	if len(files) == 0 {
		return nil, nil
	}
	p, err := gather.Outputs(ctx, farm, files, OptionsOf(id))
	switch {
	case showsNoSteps(err):
		return nil, nil
	case err != nil || p == nil:
		return nil, err
	}
	return lineage.Encode(p)
}
