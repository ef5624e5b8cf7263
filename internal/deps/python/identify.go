package python

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"io"
	"net/url"
	"os"
	"slices"

	"gavel/internal/deps/fetch"
)

var hashes = map[fetch.Kind]func() hash.Hash{fetch.SHA256: sha256.New, fetch.SHA384: sha512.New384, fetch.SHA512: sha512.New}

// hasRequiredHash reports whether an offered file has one of a requirement's hashes. Directories and old indexes give no
// hashes, so in that case the file itself is read and hashed.
func (f *finder) hasRequiredHash(ctx context.Context, q *requirement, o *offer) (bool, error) {
	if answer := o.matchesHash(q.sums); answer != maybe {
		return answer == yes, nil
	}
	if at := localPath(o.url); at != "" {
		file, err := os.Open(at)
		if err != nil {
			return false, err
		}
		defer file.Close()
		o.sums, err = sumsOf(file, q.sums)
		return err == nil && o.matchesHash(q.sums) == yes, err
	}
	content, err := f.web.Get(ctx, []fetch.Source{f.access.source(ctx, o.url)}, maxUnhashedBytes)
	if err != nil {
		return false, err
	}
	if o.sums, err = sumsOf(bytes.NewReader(content), q.sums); err != nil || o.matchesHash(q.sums) != yes {
		return false, err
	}
	return true, f.cacheFile(ctx, o, content)
}

// localPath returns the path of a file: URL, or "" for any other address.
func localPath(address string) string {
	if u, err := url.Parse(address); err == nil && u.Scheme == "file" {
		return u.Path
	}
	return ""
}

// sumsOf hashes the content of `from` with each algorithm that occurs in `others`.
func sumsOf(from io.Reader, others []fetch.Sum) (out []fetch.Sum, err error) {
	made := map[fetch.Kind]hash.Hash{}
	var all []io.Writer
	for _, s := range others {
		if made[s.Kind] == nil {
			made[s.Kind] = hashes[s.Kind]()
			all = append(all, made[s.Kind])
		}
	}
	if _, err := io.Copy(io.MultiWriter(all...), from); err != nil {
		return nil, err
	}
	for _, kind := range kinds {
		if h := made[kind]; h != nil {
			s, err := fetch.NewSum(kind, h.Sum(nil))
			if err != nil {
				return nil, err
			}
			out = append(out, s)
		}
	}
	return out, nil
}

// cacheFile puts a file into the cache, so that it is not downloaded again.
func (f *finder) cacheFile(ctx context.Context, o *offer, content []byte) error {
	temporary, err := os.CreateTemp("", "gavel-python-*")
	if err != nil {
		return err
	}
	defer os.Remove(temporary.Name())
	_, err = temporary.Write(content)
	cerr := temporary.Close()
	if err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("writing the file to disk: %w", err)
	}
	_, err = f.web.Fetch(ctx, []*fetch.File{{Name: o.file.name, Sums: slices.Clone(o.sums), Local: []string{temporary.Name()}}}, nil)
	return err
}
