package receivedresults

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// bucketUploads records, for each account, the uploaded results that it has made or used, or whose withdrawal it must
// be told about.
//
// A key is the concatenation of an hour, an account and an upload's id. The value is the last wall time of the record
// in that hour, followed by a gavelv1.UploadedResult. The bucket's bbolt sequence number holds the time before which
// all records have been deleted.
var bucketUploads = []byte("uploads")

// NoteUpload records an upload for an account. The record is on the disk when it returns.
func (b *Book) NoteUpload(account build.ID, u *gavelv1.UploadedResult, wallMillis int64) error {
	raw, err := proto.Marshal(u)
	if err != nil {
		return err
	}
	id := build.ID(u.Id)
	if u.Differs != "" { // a use at the same time must not replace it, nor another uploader of the same result
		id = wire.NewHasher("withdrawal").Fixed(id).Var(u.Uploader).Sum()
	}
	b.mu.Lock()
	b.uploads[keyOf(account, id, wallMillis)] = append(binary.BigEndian.AppendUint64(nil, uint64(wallMillis)), raw...)
	b.mu.Unlock()
	return b.flush()
}

// putUploads writes records, and drops old ones.
func putUploads(to *bbolt.Bucket, all map[key][]byte, ageMillis int64) error {
	var now int64
	for k, v := range all {
		now = max(now, int64(binary.BigEndian.Uint64(v)))
		if err := to.Put(k[:], v); err != nil {
			return err
		}
	}
	return dropOld(to, now-ageMillis)
}

// UploadsSince returns the uploads that were recorded since the given wall time and for which `wanted` returns true.
func (b *Book) UploadsSince(wallMillis int64, wanted func(account build.ID, u *gavelv1.UploadedResult) bool) (all []*gavelv1.UploadedResult, _ error) {
	err := b.db.View(func(tx *bbolt.Tx) error {
		uploads := tx.Bucket(bucketUploads)
		if max(0, wallMillis) < int64(uploads.Sequence()) {
			return errForgotten
		}
		c := uploads.Cursor()
		for k, v := c.Seek(hourOf(wallMillis)); k != nil; k, v = c.Next() {
			u := &gavelv1.UploadedResult{}
			if len(k) != len(key{}) || len(v) < 8 || proto.Unmarshal(v[8:], u) != nil {
				return fmt.Errorf("upload record %x is damaged", k)
			}
			if int64(binary.BigEndian.Uint64(v)) >= wallMillis && wanted(build.ID(k[8:40]), u) {
				all = append(all, u)
			}
		}
		return nil
	})
	return all, err
}

// NoteUpload records that an account has used an uploaded result, or must be told that the result was withdrawn.
func (s *Server) NoteUpload(ctx context.Context, account build.ID, u *gavelv1.UploadedResult) error {
	if err := s.Book.NoteUpload(account, u, time.Now().UnixMilli()); err != nil {
		s.Farm.Log.Error("an upload cannot be recorded", "error", err)
		return err
	}
	if u.Differs != "" { // the call has withdrawn the upload, and does not get it
		return nil
	}
	return s.shareUpload(ctx, account, u, false)
}

// NoteOwnUpload records that the caller's invocation has built a result itself and uploaded it. The invocation also
// uses that result, so it is added to the account's record too.
func (s *Server) NoteOwnUpload(ctx context.Context, account build.ID, u *gavelv1.UploadedResult) error {
	if assurancepb.MetadataOf(ctx).GetToolInvocationId() == "" {
		return nil
	}
	if err := s.shareUpload(ctx, account, u, true); err != nil { // first, because it counts the account's quota
		return err
	}
	u = proto.CloneOf(u)
	u.Made = true
	return s.Book.NoteUpload(account, u, time.Now().UnixMilli())
}

func (s *Server) shareUpload(ctx context.Context, account build.ID, u *gavelv1.UploadedResult, made bool) error {
	m := assurancepb.MetadataOf(ctx)
	u = proto.CloneOf(u)
	u.Made = made
	u.Target = shortTarget(m.GetTargetId())
	return s.replicate(ctx, account, m.GetToolInvocationId(), &gavelv1.InvocationRecord{Uploads: []*gavelv1.UploadedResult{u}}, false)
}

// uploadsHere returns the uploads that this coordinator has recorded for an account. If withdrawn is set, it returns
// all withdrawn uploads that the account may see instead.
func (s *Server) uploadsHere(account build.ID, from time.Time, withdrawn bool) ([]*gavelv1.UploadedResult, error) {
	team, admin := s.teamOf(account)
	var customer bool
	s.Farm.FSM.Read(func(st *raftfsm.State) { customer = st.Teammate(account, "").Customer })
	all, err := s.Book.UploadsSince(from.UnixMilli(), func(of build.ID, u *gavelv1.UploadedResult) bool {
		if !withdrawn {
			return of == account
		}
		u.Wrong = nil
		mine := of == account || team != "" && u.Team == team
		if !mine || customer && of != account {
			u.Command = nil // it may have a secret, and the admin and customers cannot read those of builds either
		}
		return u.Differs != "" && (mine || admin)
	})
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%s cannot list the uploaded results that it served: %v", s.Farm.Name, err)
	}
	return all, nil
}

// teamOf returns the team whose records an account may see, and reports whether the account is the admin.
func (s *Server) teamOf(account build.ID) (team string, admin bool) {
	s.Farm.FSM.Read(func(st *raftfsm.State) {
		if m := st.Teammate(account, ""); !m.Isolated {
			team = m.Team
		}
		a, known := st.Account(account)
		admin = known && a.Role == escrow.Admin
	})
	return team, admin
}

// sortUploads removes duplicate uploads, and separates the uploads that a verified build has confirmed from the rest.
func (s *Server) sortUploads(ctx context.Context, all []*gavelv1.UploadedResult) (doubted, confirmed []*gavelv1.UploadedResult, _ error) {
	once := map[string]*gavelv1.UploadedResult{}
	for _, u := range all {
		if k := string(u.Id) + string(u.Uploader); once[k].GetDiffers() == "" {
			once[k] = u
		}
	}
	all = slices.SortedFunc(maps.Values(once), func(a, b *gavelv1.UploadedResult) int {
		return cmp.Or(slices.Compare(a.Outputs, b.Outputs), bytes.Compare(a.Id, b.Id), bytes.Compare(a.Uploader, b.Uploader))
	})
	if len(all) > 0 {
		if err := s.Judged(ctx, all); err != nil {
			return nil, nil, status.Errorf(codes.Unavailable, "%s cannot report the state of the uploads: %s", s.Farm.Name, status.Convert(err).Message())
		}
	}
	for _, u := range all {
		if len(u.Build) > 0 && u.Differs == "" {
			confirmed = append(confirmed, u)
		} else {
			doubted = append(doubted, u)
		}
	}
	return doubted, confirmed, nil
}

// partUploadBytes is the message size at which no further upload is added to the message. One upload takes less than
// 512 KiB.
const partUploadBytes = 1 << 20

func sendUploads(send func(*gavelv1.GivenBuilds) error, all []*gavelv1.UploadedResult) error {
	for len(all) > 0 {
		var n, size int
		for ; n < len(all) && size < partUploadBytes; n++ {
			size += proto.Size(all[n])
		}
		if err := send(&gavelv1.GivenBuilds{Uploads: all[:n]}); err != nil {
			return err
		}
		all = all[n:]
	}
	return nil
}
