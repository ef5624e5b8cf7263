// Package saltedhash hashes the bytes of a build's outputs together with a salt that differs for each worker. Such a salted
// digest shows that a worker had the files, and did not just copy their digests (see build.RuleSaltedOutputs). Workers
// and coordinators both use the package. It decides nothing and keeps nothing. It reads each file's content once,
// however many salts there are.
package saltedhash

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"

	"gavel/cas"
	"gavel/raftfsm/build"
)

// bufferBytes is the size of the copy buffer. It is small enough to stay in a processor's cache while the hash of each
// salt reads it.
const bufferBytes = 128 << 10

// Source opens an output file, given its path and digest. If the file's content does not match the digest, the returned
// reader must end with an error.
type Source func(path string, d cas.Digest) (io.ReadCloser, error)

// Sums returns SHA-256(salt ‖ contents) for each salt. contents is the concatenation of the manifest's files in the
// manifest's order, with duplicates skipped. If all outputs are empty, every sum is zero.
func Sums(ctx context.Context, m *build.Manifest, open Source, salts ...build.ID) ([]build.ID, error) {
	hashes, writers := make([]hash.Hash, len(salts)), make([]io.Writer, len(salts))
	for i, salt := range salts {
		hashes[i] = sha256.New()
		hashes[i].Write(salt[:])
		writers[i] = hashes[i]
	}
	all, buffer, seen := io.MultiWriter(writers...), make([]byte, bufferBytes), map[cas.Digest]bool{}
	for i := range m.Outputs {
		o := &m.Outputs[i]
		d := cas.OfSum(o.Digest, int64(o.Size))
		if o.Size == 0 || seen[d] {
			continue
		}
		seen[d] = true
		r, err := open(o.Path, d)
		if err == nil {
			_, err = io.CopyBuffer(all, contextReader{ctx, r}, buffer)
			err = errors.Join(err, r.Close())
		}
		if err != nil {
			return nil, fmt.Errorf("hashing the output %q: %w", o.Path, err)
		}
	}
	sums := make([]build.ID, len(salts))
	for i := 0; i < len(sums) && len(seen) > 0; i++ {
		sums[i] = build.ID(hashes[i].Sum(nil))
	}
	return sums, nil
}

// contextReader is a reader that fails once its context is done.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (u contextReader) Read(p []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	return u.r.Read(p)
}

// InDir is the Source of outputs that lie in a directory.
func InDir(dir string) Source {
	return func(path string, d cas.Digest) (io.ReadCloser, error) {
		f, err := os.OpenInRoot(dir, filepath.FromSlash(path))
		if err != nil {
			return nil, err
		}
		return struct {
			io.Reader
			io.Closer
		}{cas.Verify(d, f), f}, nil
	}
}

// Of returns the salted digest of the result m. The argument contents must include the content of each non-empty file
// of m.
func Of(m *build.Manifest, salt build.ID, contents ...[]byte) (build.ID, error) {
	byDigest := map[cas.Digest][]byte{}
	for _, c := range contents {
		byDigest[cas.Of(c)] = c
	}
	sums, err := Sums(context.Background(), m, func(_ string, d cas.Digest) (io.ReadCloser, error) {
		c, ok := byDigest[d]
		if !ok {
			return nil, cas.NotFound(d)
		}
		return io.NopCloser(bytes.NewReader(c)), nil
	}, salt)
	if err != nil {
		return build.ID{}, err
	}
	return sums[0], nil
}
