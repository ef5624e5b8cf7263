package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/members"
	"gavel/internal/base/deferredsync"
)

// pack reads the items with the given keys into one message, in order. It stops when the message is full.
func (s *Store) pack(ctx context.Context, keys []string) (*gavelv1.MirrorItems, error) {
	batch, total := &gavelv1.MirrorItems{Shelf: s.name}, 0
	for _, key := range keys[:min(len(keys), maxKeys)] {
		item, err := s.item(ctx, key)
		if errors.Is(err, cas.ErrNotFound) {
			item = &gavelv1.MirrorItem{Key: key, Absent: true}
		} else if err != nil {
			return nil, s.wrapLocalError(err)
		}
		batch.Items = append(batch.Items, item)
		if total += len(item.Content); total >= batchBytes {
			break
		}
	}
	return batch, nil
}

// item reads a local item for a batch. A large item is only marked as large, and has no content.
func (s *Store) item(ctx context.Context, key string) (*gavelv1.MirrorItem, error) {
	item := &gavelv1.MirrorItem{Key: key, Large: true}
	if s.links.possible(key) {
		return item, nil
	}
	r, size, err := s.local.Open(ctx, key, 0)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if size >= 0 && size <= smallBytes {
		item.Large, item.Content = false, make([]byte, size)
		_, err = io.ReadFull(r, item.Content)
	}
	return item, err
}

// take stores a batch that a peer has sent to all coordinators. Grants in the batch share the sync of its blobs.
func (s *Store) take(ctx context.Context, from members.Peer, batch *gavelv1.MirrorItems) error {
	roster, grants := s.mirror.config.Members.Changed(), s.mirror.grants
	carried, own := new(gavelv1.MirrorItems), &gavelv1.MirrorItems{Enough: batch.Enough}
	for _, item := range batch.Items {
		if item.Grant {
			carried.Items = append(carried.Items, item)
		} else {
			own.Items = append(own.Items, item)
		}
	}
	granting, granted := deferredsync.Collect(ctx)
	if len(carried.Items) > 0 {
		if _, err := grants.unpack(granting, from, carried); err != nil {
			return err
		}
	}
	whole, err := s.unpack(ctx, from, own)
	if err = cmp.Or(err, s.wrapLocalError(granted())); err != nil {
		return err
	}
	if !whole {
		return status.Error(codes.NotFound, "the caller no longer has the items that it offered")
	}
	s.taken.add(roster, itemKeys(own.Items)...)
	if len(carried.Items) > 0 {
		grants.taken.add(roster, itemKeys(carried.Items)...)
	}
	return nil
}

// unpack stores a peer's batch, and reads its large items from the peer. whole is false if the
// peer no longer has one of the items.
func (s *Store) unpack(ctx context.Context, from members.Peer, batch *gavelv1.MirrorItems) (whole bool, err error) {
	var small []Item
	var large []string
	var gone atomic.Bool
	for _, item := range batch.Items {
		switch {
		case item.Absent:
			gone.Store(true)
		case item.Large:
			large = append(large, item.Key)
		default:
			small = append(small, Item{Key: item.Key, Content: bytes.NewBuffer(item.Content)})
		}
	}
	if err := s.local.Put(ctx, small); err != nil {
		return false, s.wrapLocalError(err)
	}
	err = cas.Parallel(ctx, streams, large, func(ctx context.Context, key string) error {
		err := s.read(ctx, from, key, batch.Enough)
		if status.Code(err) == codes.NotFound {
			gone.Store(true)
			return nil
		}
		return s.wrapLocalError(err)
	})
	return !gone.Load(), err
}

// pull copies items from a peer, and skips those that the peer no longer has.
func (s *Store) pull(ctx context.Context, from members.Peer, keys []string, enough uint64) error {
	for len(keys) > 0 {
		call, _, end := s.mirror.transfer(ctx, from)
		batch, err := client(from).Get(call, &gavelv1.MirrorKeys{Shelf: s.name, Keys: keys})
		end()
		if err != nil {
			return err
		}
		if n := len(batch.Items); n == 0 || n > len(keys) {
			return fmt.Errorf("the peer returned %d items for %d keys", n, len(keys))
		}
		keys, batch.Enough = keys[len(batch.Items):], enough
		if _, err := s.unpack(ctx, from, batch); err != nil {
			return err
		}
	}
	return nil
}

// read copies a large item from a peer. Concurrent callers for the same item take turns. If `enough` is not 0 and this
// machine already has at least that version, read does nothing.
func (s *Store) read(ctx context.Context, from members.Peer, key string, enough uint64) error {
	leave, err := s.mirror.lockItem(ctx, s.name+"/"+key)
	if err != nil {
		return err
	}
	defer leave()
	version, err := s.local.Version(key, time.Time{})
	if err != nil || enough > 0 && version >= enough {
		return err
	}
	if s.links.linkFromPeer(ctx, from, key, enough == 0) {
		return nil
	}
	ctx, progress, end := s.mirror.transfer(ctx, from)
	defer end()
	stream, err := client(from).Read(ctx, &gavelv1.MirrorReadRequest{Shelf: s.name, Key: key, From: version})
	if err != nil {
		return err
	}
	return s.local.Put(ctx, []Item{{Key: key, From: version, Content: &parts{stream: stream, progress: progress}}})
}

// lockItem waits until no other goroutine is copying the item, and then reserves the item until leave is called.
func (m *Mirror) lockItem(ctx context.Context, item string) (leave func(), err error) {
	for {
		m.mu.Lock()
		other := m.reading[item]
		if other == nil {
			m.reading[item] = make(chan struct{})
		}
		m.mu.Unlock()
		if other == nil {
			return func() {
				m.mu.Lock()
				defer m.mu.Unlock()
				close(m.reading[item])
				delete(m.reading, item)
			}, nil
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

type parts struct {
	stream   grpc.ServerStreamingClient[gavelv1.MirrorPart]
	progress func()
	rest     []byte
}

func (p *parts) Read(to []byte) (int, error) {
	for len(p.rest) == 0 {
		part, err := p.stream.Recv()
		if err != nil {
			return 0, err
		}
		p.progress()
		p.rest = part.Content
	}
	n := copy(to, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

// Bytes returns content as a reader and a size, for use in implementations of Local.Open.
func Bytes(content []byte) (io.ReadCloser, int64, error) {
	return io.NopCloser(bytes.NewReader(content)), int64(len(content)), nil
}

// ReadAll returns an item's content, which may have at most limit bytes.
func (i Item) ReadAll(limit int64) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(i.Content, limit+1))
	if int64(len(raw)) > limit {
		return nil, fmt.Errorf("%s is %w: the limit is %d bytes", i.Key, cas.ErrTooLarge, limit)
	}
	return raw, err
}
