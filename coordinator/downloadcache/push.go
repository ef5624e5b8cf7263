package downloadcache

import (
	"context"
	"errors"
	"slices"
	"time"

	rapb "github.com/bazelbuild/remote-apis/build/bazel/remote/asset/v1"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gavel/cas"
	"gavel/raftfsm/build"
)

// pushRequest has the methods that PushBlobRequest and PushDirectoryRequest share.
type pushRequest interface {
	request
	GetExpireAt() *timestamppb.Timestamp
	GetReferencesBlobs() []*repb.Digest
	GetReferencesDirectories() []*repb.Digest
}

// PushBlob implements rapb.PushServer.
func (s *Server) PushBlob(ctx context.Context, q *rapb.PushBlobRequest) (*rapb.PushBlobResponse, error) {
	return new(rapb.PushBlobResponse), s.publicError(ctx, s.push(ctx, q, q.BlobDigest, false))
}

// PushDirectory implements rapb.PushServer.
func (s *Server) PushDirectory(ctx context.Context, q *rapb.PushDirectoryRequest) (*rapb.PushDirectoryResponse, error) {
	return new(rapb.PushDirectoryResponse), s.publicError(ctx, s.push(ctx, q, q.RootDirectoryDigest, true))
}

// push records the request's URIs as names for a blob or directory. The caller must be able to read that content.
func (s *Server) push(ctx context.Context, q pushRequest, content *repb.Digest, directory bool) error {
	who, err := s.caller(ctx)
	if err != nil {
		return err
	}
	if err := s.config.Blobs.Access().MayWrite(ctx, who.reader, cas.Empty); err != nil {
		return err
	}
	about, err := subjectOf(q, directory)
	if err != nil {
		return err
	}
	r, err := recordOf(q, content, who)
	if err != nil {
		return err
	}
	view := s.config.Blobs.View(who.reader)
	if _, err := reachableBlobs(ctx, view, r, directory); errors.Is(err, cas.ErrNotFound) {
		return invalid("%v: upload it before you push it", err)
	} else if err != nil {
		return err
	}
	if ok, err := about.matches(ctx, view, r.content); err != nil {
		return err
	} else if !ok {
		return invalid("blob %s does not match the checksum in %s", r.content, checksumQualifier)
	}
	var names []build.ID
	for _, uri := range about.uris {
		names = append(names, about.name(uri))
	}
	if !directory {
		names = append(names, nameOfSum(r.content.Sum()))
	}
	return s.config.Records.put(ctx, keysOf(who.namespaces(true), names), r)
}

// recordOf builds the record that a push request wants stored.
func recordOf(q pushRequest, content *repb.Digest, who caller) (*record, error) {
	blobs := q.GetReferencesBlobs()
	all := slices.Concat([]*repb.Digest{content}, blobs, q.GetReferencesDirectories())
	if n := len(all) - 1; n > maxReferences {
		return nil, invalid("the request has %d references, but the limit is %d: put them into a directory", n, maxReferences)
	}
	ds := make([]cas.Digest, len(all))
	for i, p := range all {
		var err error
		if ds[i], err = cas.FromProto(p); err != nil {
			return nil, invalid("%v", err)
		}
	}
	r := &record{pusher: who.reader, account: who.account, rule: who.Rule, pushedMicros: time.Now().UnixMicro(), content: ds[0], blobs: ds[1 : 1+len(blobs)], directories: ds[1+len(blobs):]}
	if at := q.GetExpireAt(); at.GetSeconds() != 0 { // some clients send an empty time for none
		if err := at.CheckValid(); err != nil {
			return nil, invalid("expire_at: %v", err)
		}
		r.expiresMicros = max(1, at.AsTime().UnixMicro())
	}
	return r, nil
}
