package actioncache

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/visibility"
	"gavel/internal/assurance"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// uploadPrefix starts the worker name in the metadata of an uploaded result. No result that the farm built has such a
// name.
const uploadPrefix = "unverified upload of "

// uploads is the part of the cache that holds the results that clients built and uploaded themselves.
type uploads struct{ entries }

// storeUpload stores a client's result as an upload, and returns the result in its stored form.
func (s *Server) storeUpload(ctx context.Context, q Query, r *repb.ActionResult) (*repb.ActionResult, error) {
	leave, err := s.acquireSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	who, n := s.config.readerOf(q.Caller), q.names()[0]
	u, r, err := s.validateUpload(ctx, who, q.token, n, r)
	if err != nil {
		return nil, s.refusal(ctx, n, err)
	}
	if made := s.config.Made; made != nil { // before any refusal, because the client uses its result in either case
		if err := made(ctx, who.account, u.toProto(n, q.Instance)); err != nil {
			return nil, err
		}
	}
	lists, results := s.lists(n, q.Instance, who.writeCircles()...), s.resultKeys(who, n, q.Instance)
	var judgements []string
	for _, circle := range who.readCircles() {
		judgements = append(judgements, keyOf(n.Digest, new(u.idIn(n, q.Instance, circle))))
	}
	if err := s.set.Fetch(ctx, slices.Concat(lists, results, judgements)...); err != nil {
		return nil, err
	}
	for _, key := range judgements {
		if j, err := s.readJudgement(key); err != nil {
			return nil, s.refusal(ctx, n, err)
		} else if j.GetDiffers() != "" {
			return nil, status.Errorf(codes.FailedPrecondition, "this result of action %s was withdrawn, because the verified build %x contradicts it: %s. Let the farm build the action, or use the farm's tools", n.Digest, j.Build, j.Differs)
		}
	}
	if err := s.changeLists(lists, func(l *list) { l.add(*u) }); err != nil {
		return nil, s.writeError(err)
	}
	if err := s.set.Spread(ctx, lists...); err != nil {
		return nil, err
	}
	// The farm may have built the action before. A hit compares the uploads with its result.
	_, _ = s.findIn(ctx, who, q, assurance.Order{Confirmations: 1}, results)
	return r, nil
}

// validateUpload checks that a client's result is well-formed REAPI and that the client can read all its blobs. It returns the
// result in the form in which it is stored.
func (s uploads) validateUpload(ctx context.Context, who reader, token Token, n name, r *repb.ActionResult) (*upload, *repb.ActionResult, error) {
	if r == nil {
		return nil, nil, cas.Malformed(errors.New("the request has no result"))
	}
	if token.Limits&tokens.ReadOnly != 0 {
		return nil, nil, fmt.Errorf("%w: the token is read-only. Give Bazel --noremote_upload_local_results", visibility.ErrDenied)
	}
	if may := s.config.MayUpload; may != nil {
		if err := may(ctx, who.id); err != nil {
			return nil, nil, err
		}
	}
	about := s.describe(ctx, who.id, n)
	if about.doNotCache {
		return nil, nil, cas.Malformed(errDoNotCache)
	}
	r = proto.CloneOf(r)
	r.ExecutionMetadata = trustedMetadata(r.ExecutionMetadata)
	r.ExecutionMetadata.Worker = uploadPrefix + who.Name
	if err := storeInlineContents(ctx, s.config.view(who.id, n), n, r); err != nil {
		return nil, nil, err
	}
	made, err := s.listingOf(ctx, who.id, n.blake3, r)
	if err != nil {
		return nil, nil, err
	}
	if !n.blake3 {
		if made.blobs, err = s.withDirectories(ctx, who.id, r, made.blobs); err != nil {
			return nil, nil, err
		}
	}
	circles := who.writeCircles()
	u := &upload{
		author: who.author(), Name: who.Name, Circle: circles[len(circles)-1], Content: made.sum(), WallMicros: time.Now().UnixMicro(),
		Command: about.command, Outputs: truncateWords(made.declared[:min(len(made.declared), maxShownOutputs)]), Blobs: made.blobs,
		resolvedPlatform: s.config.resolvePlatform(ctx, who, about.platform), token: token.Order,
	}
	if !who.Isolated {
		u.Team = who.Team
	}
	if u.Result, err = proto.Marshal(r); err != nil {
		return nil, nil, cas.Malformed(err)
	}
	if len(u.Result) > maxUploadBytes || len(u.Blobs) > maxBlobs || len(wire.Encode(u)) > maxUploadBytes {
		return nil, nil, fmt.Errorf("%w: the result and the list of its blobs have more than %d bytes", cas.ErrTooLarge, maxUploadBytes)
	}
	return u, r, nil
}

// storeInlineContents moves a result's inlined contents into the store, and replaces them with their digests.
func storeInlineContents(ctx context.Context, to cas.Store, n name, r *repb.ActionResult) error {
	for _, p := range partsOf(r) {
		if len(*p.raw) == 0 {
			continue
		}
		d := digestOf(*p.raw, n.blake3)
		if said := *p.digest; said != nil && (said.Hash != d.Hash || said.SizeBytes != d.Size) {
			return cas.Malformed(fmt.Errorf("the inline content of %s does not match its digest", p.name))
		}
		if err := to.Put(ctx, d, bytes.NewReader(*p.raw)); err != nil {
			return err
		}
		*p.raw, *p.digest = nil, d.Proto()
	}
	return nil
}

// refusal returns the gRPC status for a rejected upload.
func (s uploads) refusal(ctx context.Context, n name, err error) error {
	missing, lacks := errors.AsType[*blake3names.MissingError](err)
	switch {
	case ctx.Err() != nil:
		return status.FromContextError(ctx.Err()).Err()
	case lacks:
		p := status.Convert(pipeline.Missing(n.blake3, missing.Digests...)).Proto()
		p.Message = fmt.Sprintf("the result of action %s names blob %s, which is not in the store: upload its outputs first", n.Digest, missing.Digests[0])
		return status.ErrorProto(p)
	case errors.Is(err, cas.ErrMalformed), errors.Is(err, cas.ErrTooLarge):
		return status.Errorf(codes.InvalidArgument, "the result of action %s: %v", n.Digest, err)
	case errors.Is(err, visibility.ErrDenied):
		return status.Errorf(codes.PermissionDenied, "the result of action %s: %v", n.Digest, err)
	case cas.StoreFailed(err):
		return err
	}
	return s.writeError(err)
}

// description holds the fields of an action and its command that matter for an upload.
type description struct {
	doNotCache bool
	command    []string // its beginning
	platform   *repb.Platform
}

// describe reads an action and its command, and leaves fields empty if the store does not have them. REAPI requires
// clients to upload the action before its result, but the build tool Please never does.
func (s uploads) describe(ctx context.Context, caller build.ID, n name) (out description) {
	view := s.config.view(caller, n)
	decode := func(d cas.Digest, maximum int64, m proto.Message) bool {
		if d.Size > maximum {
			return false
		}
		raw, err := cas.ReadAll(ctx, view, d)
		return err == nil && cas.Unmarshal(raw, m) == nil
	}
	var a repb.Action
	var c repb.Command
	if decode(n.Digest, cas.MaxActionBytes, &a) {
		out.doNotCache, out.platform = a.DoNotCache, a.Platform
		if d, err := parseDigest(a.CommandDigest, n.blake3); err == nil && decode(d, cas.MaxCommandBytes, &c) {
			//lint:ignore SA1019 clients of REAPI 2.0 put it here
			out.command, out.platform = truncateWords(c.Arguments), cmp.Or(a.Platform, c.GetPlatform())
		}
	}
	return out
}

// maxShownOutputs limits how many output paths describe an upload to users. maxShownBytes limits the length of those
// paths together, and the length of the command.
const maxShownOutputs, maxShownBytes = 4, 1024

// truncateWords truncates a list of words to maxShownBytes in total.
func truncateWords(words []string) (out []string) {
	room := maxShownBytes - len("…")
	for _, w := range words {
		if len(w) >= room {
			return append(out, strings.ToValidUTF8(w[:room], "")+"…")
		}
		out, room = append(out, w), room-len(w)-1
	}
	return out
}

// findUpload returns the newest upload that a reader may use, and records the use. It ignores the caller's verification
// requirements, because a client that only uses the cache must get its hits. gavel confirm checks those hits
// afterwards.
func (s uploads) findUpload(ctx context.Context, who reader, q Query, n name) (*repb.ActionResult, error) {
	lists := s.lists(n, q.Instance, who.readCircles()...)
	for _, u := range s.listed(lists) {
		if u.Owner != who.id && !s.config.sharesUpload(who, u.author) || s.config.sameRoute(ctx, who, u.resolvedPlatform) != nil {
			continue
		}
		if u.token != (build.ID{}) && (s.config.Valid == nil || !s.config.Valid(u.token)) {
			continue
		}
		key, r := keyOf(n.Digest, new(u.idIn(n, q.Instance, u.Circle))), &repb.ActionResult{}
		if err := s.set.Fetch(ctx, key); err != nil {
			return nil, err
		}
		if j, err := s.readJudgement(key); err != nil || j.GetDiffers() != "" || proto.Unmarshal(u.Result, r) != nil {
			continue
		}
		if err := s.config.Blobs.Share(ctx, who.id, digestsOf(u.Blobs)); cas.StoreFailed(err) {
			return nil, err
		} else if err != nil {
			continue
		}
		if err := s.config.Note(ctx, who.account, u.toProto(n, q.Instance)); err != nil {
			return nil, status.Error(codes.Unavailable, "the farm cannot write its record of answers; ask its operator")
		}
		for _, key := range lists {
			s.use(key)
		}
		return r, nil
	}
	return nil, notFound(n)
}
