// Package platform interprets the REAPI platform properties of a client's action. It derives the image, resource
// limits, pool and kind of machine with which a farm runs the action. It stores nothing. A proxy and every coordinator
// derive the same result from the same platform.
package platform

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/kballard/go-shellquote"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxProperties limits the number of an action's platform properties. The limit bounds the work, because each property
// is compared with every entry of the farm's platform table.
const maxProperties = 1000

// Farm is a snapshot of the settings with which a farm interprets platform properties.
type Farm struct {
	Images   Images
	Settings build.Platforms
	Pools    []string // the names of all pools

	unread error // why Settings are not the farm's
}

// Of returns a Farm with the settings from a farm's InfoResponse.
func Of(info *gavelv1.InfoResponse, images Images) Farm {
	f := Farm{Images: images}
	f.Settings, f.unread = SettingsOf(info)
	for _, p := range info.Pools {
		f.Pools = append(f.Pools, p.Name)
	}
	return f
}

// SettingsOf returns the admin's settings. A farm before build.RulePlatforms has none.
func SettingsOf(info *gavelv1.InfoResponse) (s build.Platforms, err error) {
	if len(info.Platforms) > 0 {
		if err = wire.Decode(info.Platforms, &s); err != nil {
			err = fmt.Errorf("this gavel cannot read the farm's table of platform properties, so use the same gavel release as the farm: %w", err)
		}
	}
	return s, err
}

// Place translates a platform to the image, limits, pool and kind with which an action runs. Errors wrap
// action.ErrMalformed or have a gRPC status.
func (f Farm) Place(ctx context.Context, p *repb.Platform) (action.Place, error) {
	r := propertyParser{Farm: &f}
	err := f.unread
	if err == nil {
		err = r.read(p.GetProperties())
	}
	if err != nil {
		return action.Place{}, fmt.Errorf("%w: %w", action.ErrMalformed, err)
	}
	r.at.Root = build.PlatformHost
	for i, name := range r.images { // last, because an image may be pulled
		image := Image{Root: build.PlatformHost}
		if name != build.PlatformHost {
			if image, err = f.Images(ctx, name); err != nil {
				return action.Place{}, err
			}
		}
		if i > 0 && image.Root != r.at.Root {
			return action.Place{}, fmt.Errorf("%w: the platform names two images, %.200q and %.200q: leave one out", action.ErrMalformed, r.images[0], name)
		}
		r.at.Root, r.at.Env = image.Root, image.Env
	}
	return r.at, nil
}

// propertyParser collects the requirements from the properties of one platform.
type propertyParser struct {
	*Farm
	at            action.Place
	amounts       amounts
	images, silos []string
	architecture  string
}

// read applies all properties, and sets every field of r.at except the image.
func (r *propertyParser) read(properties []*repb.Platform_Property) error {
	if len(properties) > maxProperties {
		return fmt.Errorf("the platform has %d properties, at most %d are allowed", len(properties), maxProperties)
	}
	for _, p := range properties {
		if err := r.applyProperty(p.GetName(), p.GetValue()); err != nil {
			return err
		}
	}
	// The route is part of the silo, so that no result of other machines answers the action.
	// The usual architecture is left out: see usualArchitecture.
	if r.architecture != "" && r.architecture != usualArchitecture {
		r.silos = append(r.silos, r.architecture)
	}
	if len(r.silos) > 0 || r.at.Routed() {
		slices.Sort(r.silos)
		r.at.Silo = fmt.Sprintf("%q %q %q", r.at.Pool, r.at.Kind, slices.Compact(r.silos))
	}
	if r.architecture != "" {
		r.at.Kind = path.Join(r.architecture, r.at.Kind)
		if len(r.at.Kind) > build.MaxNameBytes {
			return fmt.Errorf("the architecture and the kind of worker, %q, are longer than the limit of %d bytes", r.at.Kind, build.MaxNameBytes)
		}
	}
	return r.amounts.applyTo(Limits(r.Settings.Limits), &r.at)
}

// applyProperty applies one property, as the platform table defines it.
func (r *propertyParser) applyProperty(name, value string) (err error) {
	row := findRow(r.Settings.Rows, name, value)
	if declaresLogs(name, row) {
		return r.takeLogs(value)
	}
	if row == nil {
		return fmt.Errorf("the platform property %.100q is unknown on this farm. If it does not affect results, %s; gavel platform set --help lists the other ways to treat a property", name, r.adminAdvice("set", name, "ignore"))
	}
	to := cmp.Or(row.To, value)
	if to == "" { // clients unset a property in this way
		return nil
	}
	property := name + "=" + value
	switch row.Means {
	case build.MeansIgnore:
	case build.MeansWarn:
		r.at.Warnings = append(r.at.Warnings, fmt.Sprintf("the platform property %.100q has no effect: %s", property, cmp.Or(row.Why, "this farm does not provide it")))
	case build.MeansRefuse:
		return fmt.Errorf("the platform property %.100q is refused: %s. Leave it out, or %s", property, cmp.Or(row.Why, "the farm's admin has decided so"), r.remedy(property))
	case build.MeansSilo:
		r.silos = append(r.silos, strings.ToLower(name)+"="+value)
	case build.MeansImage:
		if !slices.Contains(r.images, to) {
			r.images = append(r.images, to)
		}
	case build.MeansPool:
		i := slices.Index(r.Pools, to)
		if i < 0 {
			i = slices.IndexFunc(r.Pools, func(pool string) bool { return strings.EqualFold(pool, to) })
		}
		if i < 0 {
			return fmt.Errorf("the platform property %.100q names an unknown pool. This farm has %s. Name one of them, or %s", property, strings.Join(r.Pools, ", "), r.remedy(property))
		}
		err = route(&r.at.Pool, r.Pools[i], "pool")
	case build.MeansKind:
		err = r.takeKind(to)
	default:
		err = r.amounts.take(row, to)
	}
	if err != nil {
		return fmt.Errorf("the platform property %.100q: %w", property, err)
	}
	return nil
}

// takeKind applies a property that asks for a kind of worker, for an architecture, or for both.
func (r *propertyParser) takeKind(to string) error {
	architecture, kind := build.SplitKind(to)
	if kind != "" {
		if err := route(&r.at.Kind, kind, "kind of worker"); err != nil {
			return err
		}
	}
	if architecture == "" {
		return nil
	}
	return route(&r.architecture, architecture, "architecture")
}

// route stores in *set the name of the pool or the machine kind that a platform property asks for. The argument `to` is
// the name, and `what` says in errors what it names. It is an error if the name is too long, or if another property has
// already set a different name.
func route(set *string, to, what string) error {
	if len(to) > build.MaxNameBytes {
		return fmt.Errorf("the %s name is longer than the limit of %d bytes", what, build.MaxNameBytes)
	}
	if *set != "" && *set != to {
		return fmt.Errorf("it asks for the %s %q, but another property asks for %q: leave one out", what, to, *set)
	}
	*set = to
	return nil
}

// remedy returns advice for an action whose platform property the farm does not accept. The advice names the commands
// with which the admin can allow the property.
func (f *Farm) remedy(property string) string {
	return f.adminAdvice("set", property, "kind=KIND") + " (workers of that kind run it), or the same with pool=POOL, or with ignore (any worker runs it)"
}

// adminAdvice returns advice that the admin should run gavel platform with args.
func (f *Farm) adminAdvice(args ...string) string {
	for i := range args {
		args[i] = fmt.Sprintf("%.*s", build.MaxPlatformText, args[i])
	}
	return "the farm's admin runs: gavel platform " + shellquote.Join(args...)
}

// findRow returns the row of the platform table that applies to a property, or nil. The row with the most specific name
// wins. Ties go to the admin's row before a default, and then to the most specific value.
func findRow(own []build.PlatformRow, name, value string) (best *build.PlatformRow) {
	var rank []int
	for source, rows := range [][]build.PlatformRow{defaults, own} {
		for i := range rows {
			if n := match(rows[i].Name, name); n > 0 {
				if is := []int{n, source, match(rows[i].Value, value)}; is[2] > 0 && slices.Compare(is, rank) > 0 {
					best, rank = &rows[i], is
				}
			}
		}
	}
	return best
}

// match returns 0 if a pattern does not match a text, and else a number that is higher for a more exact pattern.
func match(pattern, text string) int {
	prefix, open := strings.CutSuffix(pattern, "*")
	switch {
	case len(text) < len(prefix) || !open && len(text) > len(prefix) || !strings.EqualFold(prefix, text[:len(prefix)]):
		return 0
	case open:
		return len(prefix) + 1
	}
	return len(prefix) + 2
}
