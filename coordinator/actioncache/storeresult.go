package actioncache

import (
	"context"
	"errors"
	"slices"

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
	"gavel/raftfsm/wire"
)

// Keep stores r in the cache as the result of the caller's action. r names a build in its metadata, and that build must
// have delivered exactly r. Keep also compares r with the results that clients have uploaded for the same action.
//
// `prepared` is the action in the farm's format, or nil if the caller has not translated it. If r has the exit code
// pipeline.Unkept, nothing is cached. The uploads are then only compared with the result of the build that r names.
func (s *Server) Keep(ctx context.Context, q Query, prepared *pipeline.Prepared, r *repb.ActionResult) error {
	id, row, err := pipeline.BuildOf(r.GetExecutionMetadata().GetWorker())
	if err != nil {
		return status.Errorf(codes.PermissionDenied, "the action cache takes only results that this farm delivered: %v. To upload results, use a token or a newer gavel proxy", err)
	}
	b, err := s.config.Build(ctx, id) // may wait for a leader
	if err != nil {
		return err
	}
	leave, err := s.acquireSlot(ctx)
	if err != nil {
		return err
	}
	defer leave()
	who := s.config.readerOf(q.Caller)
	q.origin = assurancepb.Execute
	who.Isolated = who.Isolated || b.Isolated
	if r.ExitCode == pipeline.Unkept {
		s.judge(ctx, who, q, true, func() (*outcome, error) { return s.outcomeOf(ctx, who, q.Action, prepared, b, row, r) })
		return nil
	}
	c, err := s.check(ctx, who.account, q.Action, prepared, b, row, r)
	if err == nil {
		err = checkBuiltOn(b, c.Place)
	}
	if err == nil && c.result.ExitCode != 0 {
		err = errors.New("its command failed, so its result is not kept")
	}
	if err == nil && prepared == nil && s.describe(ctx, q.Caller, q.names()[0]).doNotCache {
		err = errDoNotCache
	}
	if cas.StoreFailed(err) {
		return err
	} else if err != nil {
		return status.Errorf(codes.InvalidArgument, "action %s: %v", q.Action, err)
	}
	if c.blobs, err = s.withDirectories(ctx, who.id, c.result, c.blobs); err != nil {
		return err
	}
	q = s.verifyBlake3Claim(ctx, q)
	err = s.store(ctx, who, q, c, b.RowAssurance(row).Meets(assurance.Strict()) == nil)
	s.judge(ctx, who, q, true, func() (*outcome, error) { return &outcome{c.result, who.author(), c.Action.Test}, nil })
	return err
}

// checkBuiltOn returns nil if a build ran in the pool and on the kind of machine that its action's platform requires. The
// check is needed because the requester chose the build's terms, and may have left those requirements out.
func checkBuiltOn(b *build.Build, at action.Place) error {
	architecture, kind := build.SplitKind(at.Kind)
	_, ordered := build.SplitKind(b.Terms.Kind)
	// The runs show the architecture, because a proxy of an earlier release leaves it out of the terms.
	foreign := architecture != "" && slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool {
		return a.State == build.AttemptOpened && build.ArchitectureOf(a.Class) != architecture
	})
	if at.Pool != "" && at.Pool != b.Terms.Pool || kind != "" && kind != ordered || foreign {
		return errors.New("the build that the result refers to ran on machines that do not match the action's platform")
	}
	return nil
}

var errDoNotCache = errors.New("the action sets do_not_cache, so its result is not kept")

// verifyBlake3Claim verifies the BLAKE3 digest that a caller claims for the action. It returns the query, with that digest
// cleared if it is wrong.
func (s uploads) verifyBlake3Claim(ctx context.Context, q Query) Query {
	if q.claimed {
		if own, err := s.config.Names.View(s.config.Blobs.View(q.Caller)).Action(ctx, q.Blake3); err != nil || own != q.Action {
			q.Blake3 = cas.Digest{}
		}
	}
	q.claimed = false
	return q
}

// store writes a farm-built result into the rows of everyone who may use it: its owner, its team and, if it is verified
// and public, all accounts.
func (s entries) store(ctx context.Context, who reader, q Query, c *checkedResult, verified bool) error {
	k := &kept{author: who.author(), Streams: c.streams, Test: c.Action.Test, resolvedPlatform: resolvedPlatform{route: routeOf(c.Place)}}
	var err, failed error
	k.Result, err = proto.Marshal(c.result)
	k.Platform, failed = proto.Marshal(c.Platform)
	e := &entry{Owner: who.id, Blobs: c.blobs, Verified: verified && c.public}
	if len(k.Result) <= maxResultBytes {
		e.Result = wrapped(k)
	}
	if err != nil || failed != nil || e.Result == nil || len(e.Result) > maxResultBytes {
		return status.Errorf(codes.InvalidArgument, "the result has %d bytes, but at most %d are allowed", len(k.Result), maxResultBytes)
	}
	var all []string
	for _, n := range q.names() {
		at := s.slots(who, n, q.Instance, false)
		keys := []string{at.own, at.team, ""}
		if verified {
			keys[1] = at.teamVerified
		}
		if e.Verified {
			keys[2] = at.public
		}
		if who.Isolated {
			keys = keys[:1]
		}
		all = append(all, slices.DeleteFunc(keys, func(key string) bool { return key == "" })...)
	}
	if err := s.set.Write(wire.Encode(e), all...); err != nil {
		return s.writeError(err)
	}
	return s.set.Spread(ctx, all...)
}

// outcomeOf returns the result that the caller's build b produced for an action, so that uploaded results can be
// compared with it. It is used for a result that will not be cached. Of the argument r, only the metadata that names
// the build is used.
func (s *Server) outcomeOf(ctx context.Context, who reader, d cas.Digest, p *pipeline.Prepared, b *build.Build, row int, r *repb.ActionResult) (*outcome, error) {
	if b.Requester != who.account {
		return nil, errors.New("the build belongs to another account")
	}
	if p == nil {
		raw, command, err := s.config.Blobs.Encoded(ctx, who.account, d)
		if err != nil {
			return nil, err
		}
		if p, err = pipeline.Prepare(ctx, cas.InProcess{Store: s.config.Blobs.View(who.account)}, s.config.Platforms(who.account), raw, command); err != nil {
			return nil, err
		}
	}
	if err := checkBuiltOn(b, p.Place); err != nil {
		return nil, err
	}
	m, err := s.result(ctx, who.account, b, p.Action, row)
	if err != nil || m.Status == build.StatusTimeout || m.Status == build.StatusOOM { // the uploader had other limits
		return nil, err
	}
	run, err := s.annexRun(ctx, who.account, b, row)
	if err != nil {
		return nil, err
	}
	made, _, _, err := pipeline.ResultOf(p.Action, m, run)
	if err != nil {
		return nil, err
	}
	made.ExecutionMetadata = trustedMetadata(r.ExecutionMetadata)
	pipeline.Describe(made.ExecutionMetadata, false, pipeline.ComparedOf(p.Action, m, b.StreamsCompared(), row))
	return &outcome{made, who.author(), p.Action.Test}, nil
}
