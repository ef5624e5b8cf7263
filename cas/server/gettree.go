package server

import (
	"context"
	"fmt"
	"strconv"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/tree"
)

// GetTree implements REAPI. It sends each distinct directory once, in breadth-first order from the root. It leaves out
// missing directories and those that are reachable only through them. A page token is the number of directories to
// skip.
func (s *Server) GetTree(q *repb.GetTreeRequest, stream grpc.ServerStreamingServer[repb.GetTreeResponse]) error {
	ctx := stream.Context()
	view, err := s.view(ctx, q)
	if err != nil {
		return err
	}
	root, err := view.digest(q.RootDigest)
	if err != nil {
		return err
	}
	skip := 0
	if q.PageToken != "" {
		if skip, err = strconv.Atoi(q.PageToken); err != nil || skip < 0 {
			return invalid("page token %.20q is not from this server", q.PageToken)
		}
	}
	limit := maxTreePage
	if q.PageSize > 0 {
		limit = min(limit, int(q.PageSize))
	}
	page, pageBytes, visited := &repb.GetTreeResponse{}, 0, 0
	err = s.breadthFirst(ctx, view, root, func(dir *repb.Directory, bytes int) error {
		if visited++; visited <= skip {
			return nil
		}
		if n := len(page.Directories); n == limit || n > 0 && pageBytes+bytes > maxTreePageBytes {
			page.NextPageToken = strconv.Itoa(visited - 1) // the next page begins with dir
			if err := stream.Send(page); err != nil {
				return err
			}
			page, pageBytes = &repb.GetTreeResponse{}, 0
		}
		page.Directories = append(page.Directories, dir)
		pageBytes += bytes
		return nil
	})
	if err != nil {
		return err
	}
	return stream.Send(page)
}

// breadthFirst calls visit for each distinct directory under root.
func (s *Server) breadthFirst(ctx context.Context, view view, root cas.Digest, visit func(*repb.Directory, int) error) error {
	queue, seen := []cas.Digest{root}, map[cas.Digest]struct{}{root: {}}
	var budget tree.Budget
	if err := budget.Admit(root); err != nil {
		return s.toStatus(ctx, err)
	}
	for i := 0; i < len(queue); i++ {
		d := queue[i]
		if err := ctx.Err(); err != nil {
			return s.toStatus(ctx, err)
		}
		raw, err := cas.ReadAll(ctx, view, d)
		if err = s.toStatus(ctx, err); err != nil {
			if i > 0 && status.Code(err) == codes.NotFound {
				continue
			}
			return err
		}
		dir := &repb.Directory{}
		if err := budget.Decode(raw, dir); err != nil {
			return s.toStatus(ctx, fmt.Errorf("directory %s: %w", d, err))
		}
		if err := visit(dir, len(raw)); err != nil {
			return err
		}
		for _, n := range dir.Directories {
			child, err := view.digest(n.Digest)
			if err != nil {
				return err
			}
			if _, queued := seen[child]; !queued {
				if err := budget.Admit(child); err != nil {
					return s.toStatus(ctx, err)
				}
				seen[child] = struct{}{}
				queue = append(queue, child)
			}
		}
	}
	return nil
}
