package toolchain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/kballard/go-shellquote"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/printable"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/installedtools"
	"gavel/internal/ociimage"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/internal/reapi/proxyserver"
	"gavel/raftfsm/build"
)

// These are the platform properties that every platform gets.
const (
	imageProperty        = "container-image"
	architectureProperty = "Arch"
)

// Request says whose compiler the user wants.
type Request struct {
	properties map[string]string
	command    string // makes the same request again
}

// NewRequest checks the values of --image and --property. An empty image means the workers' own tools.
func NewRequest(image string, properties []string) (*Request, error) {
	r := &Request{properties: map[string]string{}}
	line := strings.Fields(command)
	if image != "" {
		r.properties[imageProperty] = image
		line = append(line, "--image", image)
	}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		switch {
		case name == "" || value == "":
			return nil, refusal.Malformed("--property %q: want NAME=VALUE, such as Pool=arm64", p)
		case strings.EqualFold(name, imageProperty):
			return nil, refusal.Malformed("--property %q: name the image with --image", p)
		case r.properties[name] != "":
			return nil, refusal.Malformed("--property %q: the property %s is given twice", p, name)
		}
		r.properties[name] = value
		line = append(line, "--property", p)
	}
	r.command = shellquote.Join(line...)
	if printable.Line(r.command) != r.command {
		return nil, refusal.Malformed("--image or --property has a control character: %q", r.command)
	}
	return r, nil
}

// Target is the place at which a platform's actions run.
type Target struct {
	Request        // its properties are those of the platform
	image   string // as the user has named it
	root    string // the digest of the image's config, or "host"
	pool    *gavelv1.Pool
	kind    string // as in build.Terms
}

// Locate finds out where the farm runs actions with the request's properties. It adds the properties that keep the
// actions there: the image's digest, and the architecture. It refuses a request that workers with different tools
// could get.
func Locate(ctx context.Context, farm *client.Farm, r *Request, warn func(string)) (*Target, error) {
	info, err := farm.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	parts, err := proxyserver.Parts(farm.Client, pipeline.Order{}, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	t, warnings, err := locate(ctx, info, platform.Of(info, parts.Store.Image), r)
	if err != nil {
		return nil, err
	}
	for _, warning := range warnings {
		warn(warning)
	}
	if t.root != build.PlatformHost {
		return t, nil
	}
	workers, err := farm.Workers(ctx)
	if err != nil {
		return nil, err
	}
	classes, err := installedtools.Builders(info, t.pool, t.ofKind(workers))
	if err != nil {
		return nil, err
	}
	return t, t.checkOneClass(classes)
}

// locate reads the request's properties with the farm's table, as a proxy reads those of an action.
func locate(ctx context.Context, info *gavelv1.InfoResponse, table platform.Farm, r *Request) (_ *Target, warnings []string, _ error) {
	t := &Target{Request: Request{maps.Clone(r.properties), r.command}, image: r.properties[imageProperty]}
	at, err := t.place(ctx, table)
	if err != nil {
		return nil, nil, err
	}
	name := cmp.Or(at.Pool, buildsize.DefaultPool(info.Pools))
	i := slices.IndexFunc(info.Pools, func(p *gavelv1.Pool) bool { return p.Name == name || name == "" })
	if i < 0 {
		return nil, nil, refusal.Because(errors.New("the farm has no pool of workers"))
	}
	t.pool = info.Pools[i]
	t.root = at.Root
	t.properties[imageProperty] = pinned(t.image, t.root)
	if architecture := display.Architecture(t.pool); architecture != "" && build.ArchitectureOf(at.Kind) == "" {
		t.properties[architectureProperty] = path.Base(architecture)
	}
	final, err := t.place(ctx, table)
	if err != nil {
		return nil, nil, err
	}
	t.root = final.Root
	t.kind = final.Kind
	return t, at.Warnings, nil
}

func (t *Target) place(ctx context.Context, table platform.Farm) (action.Place, error) {
	var p repb.Platform
	for _, name := range slices.Sorted(maps.Keys(t.properties)) {
		p.Properties = append(p.Properties, &repb.Platform_Property{Name: name, Value: t.properties[name]})
	}
	at, err := table.Place(ctx, &p)
	if errors.Is(err, action.ErrMalformed) || status.Code(err) == codes.FailedPrecondition {
		return at, refusal.Because(refusal.Plain(err))
	}
	return at, refusal.Plain(err)
}

// pinned returns the value of container-image that means this root for ever. An image's name can move to another image.
func pinned(image, root string) string {
	if root == build.PlatformHost {
		return root
	}
	if ref, err := ociimage.ParseReference(image); err == nil && ref.Name != "" {
		return ociimage.Scheme + ref.Name + "@" + root
	}
	return ociimage.Scheme + root
}

// ofKind returns the workers that have the target's architecture and kind.
func (t *Target) ofKind(workers []*client.Worker) []*client.Worker {
	architecture, kind := build.SplitKind(t.kind)
	return slices.DeleteFunc(slices.Clone(workers), func(w *client.Worker) bool {
		return architecture != "" && build.ArchitectureOf(w.Class) != architecture || kind != "" && w.Kind != kind
	})
}

// checkOneClass returns an error if workers of several tool classes could get the target's actions. No platform property
// names a class, because a class is a worker's own claim. So the admin must give the workers of one class a kind.
func (t *Target) checkOneClass(classes map[string][]string) error {
	if len(classes) < 2 {
		return nil
	}
	var groups []string
	var largest []string
	for _, class := range slices.Sorted(maps.Keys(classes)) {
		groups = append(groups, words.First(classes[class]))
		if len(classes[class]) > len(largest) {
			largest = classes[class]
		}
	}
	return refusal.Because(fmt.Errorf(`the workers of pool %s have different tools, so no toolchain fits all of them. These groups differ: %s.
Give --image NAME, because an image has the same compiler on every worker. Or let the admin give one group a kind:
  gavel worker kind %s cc
  gavel platform set tools=cc kind=cc
Then give --property tools=cc`, t.pool.Name, strings.Join(groups, "; "), shellquote.Join(largest...)))
}

// checkProcessor refuses a cross compiler, because the workers could not run the tools and tests that it builds.
func (t *Target) checkProcessor(c *Compiler) error {
	if architecture := build.ArchitectureOf(t.kind); architecture != "" && path.Base(architecture) != c.processor.gavel {
		return refusal.Because(fmt.Errorf("%s compiles for %s, but the workers are %s. %s", c.Path, c.triple, architecture, t.remedy()))
	}
	return nil
}

// validators returns how many machines repeat the probe. A farm with two machines has only one validator.
func (t *Target) validators() uint32 {
	domains := t.pool.Domains
	if t.kind != "" {
		domains = t.pool.KindDomains[t.kind]
	}
	return min(client.DefaultValidators, max(2, domains)-1)
}

// Where names the target in a sentence, such as "in the image tools:1".
func (t *Target) Where() string {
	if t.root != build.PlatformHost {
		return "in the image " + cmp.Or(t.image, t.root)
	}
	if _, kind := build.SplitKind(t.kind); kind != "" {
		return "on the workers of the kind " + kind
	}
	return "on the workers of pool " + t.pool.Name
}

// remedy says how the user gets a compiler.
func (t *Target) remedy() string {
	const add = "gavel image add cc 'debootstrap:stable?include=g++', and then give --image cc"
	if t.root != build.PlatformHost {
		return "Name another image, or make one: " + add
	}
	return "Install a compiler on the workers, or use an image: " + add
}
