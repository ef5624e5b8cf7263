package mirror

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// server implements the gRPC service Mirror. It answers only from this machine's copies.
type server struct {
	gavelv1.UnimplementedMirrorServer
	mirror *Mirror
	caller func(context.Context) (build.ID, error)
}

// Register adds the Mirror service to g. caller must return the calling coordinator's id, or an error for anybody else.
func (m *Mirror) Register(g grpc.ServiceRegistrar, caller func(context.Context) (build.ID, error)) {
	gavelv1.RegisterMirrorServer(g, &server{mirror: m, caller: caller})
}

// admit authenticates a call and checks its number of keys. It returns the named store and the calling coordinator's id.
func (s *server) admit(ctx context.Context, name string, keys int) (*Store, build.ID, error) {
	id, err := s.caller(ctx)
	if err != nil {
		return nil, id, err
	}
	if keys > maxKeys {
		return nil, id, status.Errorf(codes.InvalidArgument, "%d keys in one call, at most %d are allowed", keys, maxKeys)
	}
	for _, store := range s.mirror.allStores() {
		if store.name == name {
			return store, id, nil
		}
	}
	return nil, id, status.Errorf(codes.FailedPrecondition, "this coordinator does not mirror items of kind %.40q; it stores its blobs in %s", name, s.mirror.config.Place)
}

func (s *server) Check(ctx context.Context, q *gavelv1.MirrorCheckRequest) (*gavelv1.MirrorCheckResponse, error) {
	if _, err := s.caller(ctx); err != nil {
		return nil, err
	}
	if q.Missed {
		s.mirror.compareSoon()
	}
	a := &gavelv1.MirrorCheckResponse{Place: s.mirror.config.Place}
	if err := s.mirror.Trouble(); err != nil {
		a.Trouble = err.Error()
	}
	return a, nil
}

func (s *server) Have(ctx context.Context, q *gavelv1.MirrorKeys) (*gavelv1.MirrorVersions, error) {
	store, _, err := s.admit(ctx, q.Shelf, len(q.Keys))
	if err != nil {
		return nil, err
	}
	if !s.mirror.absenceIsReliable(asksCertain(ctx)) {
		return nil, errEmptied
	}
	versions, err := store.versions(q.Keys)
	return &gavelv1.MirrorVersions{Versions: versions}, err
}

func (s *server) Get(ctx context.Context, q *gavelv1.MirrorKeys) (*gavelv1.MirrorItems, error) {
	store, _, err := s.admit(ctx, q.Shelf, len(q.Keys))
	if err != nil {
		return nil, err
	}
	return store.pack(ctx, q.Keys)
}

func (s *server) Take(ctx context.Context, q *gavelv1.MirrorItems) (*gavelv1.MirrorTakeResponse, error) {
	store, id, err := s.admit(ctx, q.Shelf, len(q.Items))
	if err != nil {
		return nil, err
	}
	from, ok := s.mirror.config.Members.Peer(id)
	if !ok {
		return nil, status.Error(codes.PermissionDenied, "the caller is not another coordinator of this cluster")
	}
	return &gavelv1.MirrorTakeResponse{}, store.take(ctx, from, q)
}

func (s *server) Read(q *gavelv1.MirrorReadRequest, to grpc.ServerStreamingServer[gavelv1.MirrorPart]) error {
	store, _, err := s.admit(to.Context(), q.Shelf, 1)
	if err != nil {
		return err
	}
	r, size, err := store.local.Open(to.Context(), q.Key, q.From)
	if err == nil {
		defer r.Close()
		err = sendParts(r, size, to)
	}
	if errors.Is(err, cas.ErrNotFound) {
		return status.Error(codes.NotFound, err.Error())
	}
	return store.wrapLocalError(err)
}

func sendParts(r io.Reader, size int64, to grpc.ServerStreamingServer[gavelv1.MirrorPart]) error {
	// Start with small messages if the size is unknown. The item is then a log, whose new data is usually only a few lines.
	for room := max(size, 4<<10); ; room *= 2 {
		room = min(room, partBytes)
		part := make([]byte, room)
		n, err := io.ReadFull(r, part)
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return err
		}
		if failed := to.Send(&gavelv1.MirrorPart{Content: part[:n]}); failed != nil || err != nil {
			return failed
		}
	}
}

func (s *server) List(q *gavelv1.MirrorListRequest, to grpc.ServerStreamingServer[gavelv1.MirrorStamps]) error {
	store, _, err := s.admit(to.Context(), q.Shelf, 0)
	if err != nil {
		return err
	}
	if !s.mirror.absenceIsReliable(false) {
		return errEmptied
	}
	// Report a disk error, because a missing directory would look empty and the caller would believe that it lacks nothing.
	if trouble, ok := errors.AsType[*cas.StoreError](s.mirror.config.Disk.Trouble()); ok && !trouble.Full {
		return trouble
	}
	page, began := &gavelv1.MirrorStamps{}, time.Now()
	err = store.local.List(to.Context(), func(of Stamp) error {
		stamp := &gavelv1.MirrorStamp{Key: of.Key, Version: of.Version}
		if !of.Used.IsZero() {
			stamp.UnusedMillis = max(0, began.Sub(of.Used).Milliseconds())
		}
		if page.Stamps = append(page.Stamps, stamp); len(page.Stamps) < maxKeys {
			return nil
		}
		full := page
		page = &gavelv1.MirrorStamps{}
		return to.Send(full)
	})
	if err != nil {
		return store.wrapLocalError(err)
	}
	return to.Send(page)
}
