package docker

import (
	"context"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"gavel/sandbox/container"
)

// imageFacts are the parts of an image's config that affect a run.
type imageFacts struct {
	// id is the engine's id of the image. For an image that the runner took, it differs from the image's name.
	id string
	// hasVolumes says that the config declares volumes. The engine would mount them in every container.
	hasVolumes bool
	// hasOddPorts says that the config exposes something other than single ports, such as a range. Every container would
	// inherit that, and the client cannot decode the engine's description of such a container.
	hasOddPorts bool
	// variables are the names of the config's environment variables.
	variables []string
	// copyBytes is the size of the image's last modified copy, if that copy was too large to load.
	copyBytes int64
}

// image returns the facts about an image, from the cache or from the engine. It refuses images that Roots does not
// list.
func (r *Runner) image(ctx context.Context, id string) (imageFacts, error) {
	facts, known := r.images.Get(id)
	if known {
		return facts, nil
	}
	err := r.retry(ctx, "looking for image "+id, func(ctx context.Context) error {
		found, err := r.inspect(ctx, id)
		if err != nil {
			return err
		}
		facts = imageFacts{id: found.ID}
		if found.Config != nil {
			facts.hasVolumes = len(found.Config.Volumes) > 0
			for port := range found.Config.ExposedPorts {
				if _, err := network.ParsePort(port); err != nil {
					facts.hasOddPorts = true
				}
			}
			for _, variable := range found.Config.Env {
				name, _, _ := strings.Cut(variable, "=")
				facts.variables = append(facts.variables, name)
			}
		}
		return nil
	})
	if cerrdefs.IsNotFound(err) {
		return imageFacts{}, unknownImage(id)
	}
	if err != nil {
		return imageFacts{}, err
	}
	r.images.Add(id, facts)
	return facts, nil
}

// inspect asks the Docker engine about the named image. It looks for the tag that this runner gives to such an image.
// If there is none, and Config.Images lists the name, it looks for an image with that id.
func (r *Runner) inspect(ctx context.Context, name string) (client.ImageInspectResult, error) {
	found, err := r.engine.ImageInspect(ctx, r.tag(name))
	if cerrdefs.IsNotFound(err) && r.config.lists(name) {
		return r.engine.ImageInspect(ctx, name)
	}
	return found, err
}

// unknownImage returns the error for an image that cannot be used. The text is the same whether the engine lacks the
// image or Roots does not list it.
func unknownImage(id string) error {
	return container.Refuse("this worker's Docker engine has no image %s for builds; add it to the farm with gavel image add, or list it under docker_images in the worker's configuration", id)
}
