package service

import (
	"errors"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// One call delivers a result: only the one that was committed to, and only from the worker that is asked.
func TestDeliveryInOneCall(t *testing.T) {
	for _, whole := range []bool{true, false} {
		f, ctx := newFarm(t), t.Context()
		p, binary, forged := newProject(t, "int main(){}"), []byte("the binary"), []byte("a forgery")
		good := result(string(binary))
		id := f.submit(p, "house")
		var workers []*party
		var leases []build.ID
		for _, role := range []attest.Role{attest.RoleBuilder, attest.RoleValidator} {
			f.draw()
			holders, assignments := f.assignments(id)
			workers, leases = append(workers, holders[0]), append(leases, assignments[0])
			f.commit(p, holders[0], id, assignments[0], good, role)
		}
		f.openAll()
		deliver := func(by, lease int, manifest []byte, files ...[]byte) (bool, error) {
			r, err := workers[by].Farm().Deliver(ctx, &gavelv1.DeliverRequest{Build: id[:], Lease: leases[lease][:], Manifest: manifest, Files: files})
			return r.GetStored(), err
		}
		for name, c := range map[string]struct {
			by, lease      int
			manifest, file []byte
			want           codes.Code
		}{
			"a validator that is not asked": {1, 1, good.Bytes(), binary, codes.PermissionDenied},
			"another's assignment":          {1, 0, good.Bytes(), binary, codes.PermissionDenied},
			"a forged manifest":             {0, 0, result(string(forged)).Bytes(), forged, codes.InvalidArgument},
			"a forged file":                 {0, 0, good.Bytes(), forged, codes.InvalidArgument},
			"no manifest but noise":         {0, 0, []byte("noise"), binary, codes.InvalidArgument},
			"files without a manifest":      {0, 0, nil, binary, codes.FailedPrecondition},
		} {
			if stored, err := deliver(c.by, c.lease, c.manifest, c.file); stored || status.Code(err) != c.want {
				t.Errorf("%s: %v, %v, want %v", name, stored, err, c.want)
			}
		}
		if missing, err := f.store.Missing(ctx, []cas.Digest{cas.Of(binary), cas.Of(forged), cas.Of(good.Bytes())}); err != nil || len(missing) != 3 {
			t.Fatalf("a refused call has stored something: %d of 3 blobs are missing, %v", len(missing), err)
		}
		manifest, files := good.Bytes(), [][]byte{binary}
		if !whole {
			if stored, err := deliver(0, 0, manifest); stored || err != nil {
				t.Fatalf("without the output: %v, %v", stored, err)
			}
			if err := read(f.requester, ctx, manifest); !errors.Is(err, cas.ErrNotFound) {
				t.Errorf("the requester reads half a result: %v", err)
			}
			upload(t, workers[0], binary)
			manifest, files = nil, nil
		}
		for range 2 {
			if stored, err := deliver(0, 0, manifest, files...); !stored || err != nil {
				t.Fatalf("delivering: %v, %v", stored, err)
			}
		}
		check(t, read(f.requester, ctx, binary))
		if err := read(f.stranger, ctx, binary); !errors.Is(err, cas.ErrNotFound) {
			t.Errorf("a stranger reads the output: %v", err)
		}
	}
}
