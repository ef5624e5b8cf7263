package fetchproof

import (
	"context"
	"crypto/sha256"
	"path/filepath"
	"slices"

	"gavel/api/client"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/proof/check"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
)

// Steps asks a farm for the steps that made files.
type Steps struct {
	*lineageclient.Farm
	client  *client.Farm
	configs map[lineage.Sum][]byte // of images; nil for one that the farm lacks
}

// StepsOf returns a source of steps that waits for their verdicts.
func StepsOf(farm *client.Farm) *Steps {
	waiting := lineageclient.Waiting(farm.Client, func(sentence string) { farm.Tell("%s", sentence) })
	return &Steps{Farm: waiting, client: farm, configs: map[lineage.Sum][]byte{}}
}

// AddImages implements check.JobFarm. A check of a job needs its image's variables.
func (s *Steps) AddImages(ctx context.Context, p *lineage.Proof) error {
	blobs := lineage.NewBlobs(p.Blobs)
	for _, b := range p.Builds {
		for _, a := range b.Actions {
			r, err := blobs.Recipe(a.Digest)
			if err != nil || r.Withheld || !r.MayBeJob() {
				continue // the check reports a step that cannot be read
			}
			sum, hasImage := r.ImageConfig()
			if _, asked := s.configs[sum]; hasImage && !asked {
				image, _ := s.client.OpenImage(ctx, r.Root) // the check says that a configuration is missing
				s.configs[sum] = image.Config
			}
			if config := s.configs[sum]; blobs[sum] == nil && sha256.Sum256(config) == sum {
				blobs.Add(config)
				p.Blobs = append(slices.Clip(p.Blobs), config)
			}
		}
	}
	return ctx.Err()
}

// find returns a proof of the request's file, and its last step. If the reader's commit has a job for the file, the proof
// has the steps of that job. Otherwise it has steps that made the file's bytes.
func (s *Steps) find(ctx context.Context, r *check.Request, file lineage.Sum, o gather.Options) (*lineage.Proof, lineage.Step, error) {
	o.BazelPath = check.BazelPath(r.File)
	if r.Checkout != nil {
		o.Committed = r.Checkout.Has
	} else {
		o.Name = filepath.Base(r.File)
		o.Head = gitcheckout.ReadHead(ctx, filepath.Dir(r.File)).Commit
	}
	p, last, err := gather.File(ctx, s, file, o)
	if err != nil {
		return nil, last.Step, err
	}
	if r.Checkout != nil {
		if ofJob, step, err := r.FindJob(ctx, s, p, o.Build); ofJob != nil || err != nil {
			return ofJob, step, err
		}
	}
	return p, last.Step, s.AddImages(ctx, p)
}
