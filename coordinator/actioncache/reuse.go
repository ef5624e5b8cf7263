package actioncache

import (
	"context"
	"errors"
	"slices"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// Find looks up a result for an Execute call. It returns only a result that the farm built and that meets the
// verification requirement o.
func (s *Server) Find(ctx context.Context, q Query, o assurance.Order) (*repb.ActionResult, error) {
	q.origin = assurancepb.Execute
	r, err := s.find(ctx, s.config.readerOf(q.Caller), q, name{Digest: q.Action}, o)
	return s.recordHit(ctx, q, r, err)
}

func notFound(n name) error {
	return status.Errorf(codes.NotFound, "there is no result of action %s that this account may use", n.Digest)
}

// find looks up a result that the farm built, first locally and then at the other coordinators. After a miss, this
// machine also has the newest lists of uploads for the action.
func (s *Server) find(ctx context.Context, who reader, q Query, n name, o assurance.Order) (*repb.ActionResult, error) {
	keys := s.resultKeys(who, n, q.Instance)
	r, err := s.findIn(ctx, who, q, o, keys)
	if status.Code(err) != codes.NotFound || s.set.Copies == nil {
		return r, err
	}
	if err := s.set.Fetch(ctx, slices.Concat(keys, s.lists(n, q.Instance, who.readCircles()...))...); err != nil {
		return nil, err
	}
	return s.findIn(ctx, who, q, o, keys)
}

// resultKeys returns the keys of the rows in which a reader looks for a farm-built result. The rows of the reader and its
// team come first, because they include standard output and standard error.
func (s entries) resultKeys(who reader, n name, instance string) []string {
	named, all := s.slots(who, n, instance, false), slots{}
	if !n.blake3 {
		all = s.slots(who, n, instance, true)
	}
	keys := []string{named.own, named.teamVerified, named.team, all.own, all.teamVerified, all.team, named.public, all.public}
	return slices.DeleteFunc(keys, func(key string) bool { return key == "" })
}

// findIn returns the first result under the given keys that the reader may use. It reads only this machine's rows.
func (s *Server) findIn(ctx context.Context, who reader, q Query, o assurance.Order, keys []string) (*repb.ActionResult, error) {
	for _, key := range keys {
		e := parseEntry(s.read(key, time.Time{}))
		if e == nil {
			continue
		}
		r, k, err := s.config.releaseResult(ctx, who, q, o, e)
		if err == nil {
			s.use(key)
			s.judge(ctx, who, q, q.origin == assurancepb.Execute, func() (*outcome, error) { return &outcome{r, k.author, k.Test}, nil })
			return r, nil
		} else if cas.StoreFailed(err) {
			return nil, err
		}
	}
	return nil, notFound(q.names()[0])
}

// releaseResult checks that a reader may use a cached result and that its blobs still exist. It then grants the reader access to
// the blobs, and returns the result.
func (c *Config) releaseResult(ctx context.Context, to reader, q Query, o assurance.Order, e *entry) (*repb.ActionResult, *kept, error) {
	k, err := e.kept()
	r := &repb.ActionResult{}
	if err == nil {
		err = proto.Unmarshal(k.Result, r)
	}
	if err != nil {
		return nil, nil, err
	}
	blobs := slices.Concat(e.Blobs, k.Streams)
	id, row, err := pipeline.BuildOf(r.ExecutionMetadata.GetWorker())
	if err == nil && to.Customer && k.Owner != to.id {
		err = c.requirePriced(ctx, id)
	}
	if err != nil {
		return nil, nil, err
	}
	if k.Owner != to.id && !c.inTeam(to, k.author) {
		if !e.Verified || to.Outsider || q.Action == (cas.Digest{}) {
			return nil, nil, errors.New("the result is not shared with other accounts")
		}
		if err := c.Blobs.Holds(ctx, to.id, q.Action); err != nil {
			return nil, nil, err
		}
		r.StdoutRaw, r.StderrRaw, r.StdoutDigest, r.StderrDigest, blobs = nil, nil, nil, nil, e.Blobs
	}
	if err := c.sameRoute(ctx, to, k.resolvedPlatform); err != nil {
		return nil, nil, err
	}
	if err := c.Release(ctx, to.account, id, row, o.For(k.Test, k.Pool, k.Kind)); err != nil {
		return nil, nil, err
	}
	if len(r.ExecutionMetadata.AuxiliaryMetadata) == 0 { // it was kept by a release, or under rules without an annex
		pipeline.Describe(r.ExecutionMetadata, false, nil)
	}
	if !e.Verified { // the build decides, because entries of releases have no mark
		b, err := c.Build(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		if b.RowAssurance(row).Verdict == assurance.NotReproducible {
			pipeline.MarkNotReproducible(r.ExecutionMetadata)
		}
	}
	return r, k, c.Blobs.Share(ctx, to.id, digestsOf(blobs))
}

// requirePriced returns an error unless a build ran in a pool with prices. Customers get no result of a private pool.
func (c *Config) requirePriced(ctx context.Context, id build.ID) error {
	b, err := c.Build(ctx, id)
	if err == nil && (c.Priced == nil || !c.Priced(b.Terms.Pool)) {
		err = errors.New("the result of a private pool is not shared with customers")
	}
	return err
}

func routeOf(at action.Place) route { return route{at.Root, at.Pool, at.Kind, at.Silo} }

// resolvePlatform resolves platform properties with the farm's current settings. It returns the zero value if they cannot be
// resolved, because a client that only uses the cache may name any platform.
func (c *Config) resolvePlatform(ctx context.Context, to reader, asked *repb.Platform) resolvedPlatform {
	raw, err := proto.Marshal(asked)
	if err != nil || len(raw) == 0 {
		return resolvedPlatform{}
	}
	at, err := c.Platforms(to.account).Place(ctx, asked)
	if err != nil {
		return resolvedPlatform{}
	}
	return resolvedPlatform{raw, routeOf(at)}
}

// sameRoute returns nil if a result's platform properties still resolve as they did when the result was stored. They
// may not, because an image's tag may have moved, or the admin may have changed the platform table.
func (c *Config) sameRoute(ctx context.Context, to reader, k resolvedPlatform) error {
	if k.route == (route{}) {
		return nil
	}
	asked := &repb.Platform{}
	if err := proto.Unmarshal(k.Platform, asked); err != nil {
		return err
	}
	at, err := c.Platforms(to.account).Place(ctx, asked)
	if err == nil && routeOf(at) != k.route {
		err = errors.New("the farm's platform settings for this action have changed")
	}
	return err
}
