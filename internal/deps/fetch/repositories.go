package fetch

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// gitDir is the directory of the build's git repositories, relative to a tool's directory (see File.Place).
const gitDir = "../git"

// Repositories are the bare git repositories that a build gets. They contain only the commits that lock files name, and
// the commits of their submodules. The build's git settings redirect each address to its local repository, so every
// tool that runs git finds its commit. The zero value is an empty set.
type Repositories struct {
	commits []*Commit
	names   map[string]string // of their directories, by address
}

// Add fetches commits and their submodules into the local cache, and returns their files.
func (r *Repositories) Add(ctx context.Context, web *Client, commits []*Commit) (out []Got, err error) {
	for queue := slices.Clone(commits); len(queue) > 0; queue = queue[1:] {
		c := queue[0]
		failed := func(err error) error {
			return fmt.Errorf("%s names %s, but commit %.12s cannot be fetched from %s: %w", c.Lock, c.Label, c.ID, c.displayURL(), err)
		}
		if r.commits = append(r.commits, c); len(r.commits)+len(queue) > maxCommits+1 {
			return nil, fmt.Errorf("%s needs too many git packages and submodules: the limit is %d", c.Lock, maxCommits)
		}
		p, fresh, err := web.packedCommit(ctx, c)
		if err != nil {
			return nil, failed(err)
		}
		for _, s := range p.Submodules {
			sub, err := c.submodule(s.Dir, s.URL, s.ID)
			if err != nil {
				return nil, failed(err)
			}
			queue = append(queue, sub)
		}
		var files []*File
		for _, name := range r.registerNames(c) {
			stem := path.Join(gitDir, name+".git", "objects/pack/pack-"+c.ID)
			files = append(files, &File{Sums: []Sum{p.Pack}, Place: stem + ".pack"}, &File{Sums: []Sum{p.Index}, Place: stem + ".idx"})
		}
		files[0].Package = c.packageURL()
		if c.Archive != nil {
			files = append(files, &File{Sums: []Sum{p.Archive}, Place: c.Archive(p.Archive)})
		}
		for _, f := range files {
			f.Lock, f.Label, f.Name = c.Lock, c.Label, path.Base(f.Place)
		}
		got, err := web.Fetch(ctx, files, nil)
		if err != nil {
			return nil, err
		}
		got[0].Fresh = fresh
		out = append(out, got...)
	}
	return out, nil
}

// registerNames records and returns the names of the local repositories that stand in for a commit's URLs in the build.
// Each URL gets its own repository, because another commit may share only some of the URLs.
//
// A URL is recorded without its .git suffix. Git rewrites a URL by its prefix, and finds NAME.git under NAME too, so
// both spellings lead to the same repository.
func (r *Repositories) registerNames(c *Commit) (names []string) {
	if r.names == nil {
		r.names = map[string]string{}
	}
	for _, address := range c.URLs {
		stem, name := repositoryName(address)
		r.names[stem], names = name, append(names, name)
	}
	return names
}

// repositoryName returns an address without its .git suffix, and the name of the address's repository in the build.
func repositoryName(address string) (stem, name string) {
	stem = strings.TrimSuffix(strings.TrimRight(address, "/"), ".git")
	return stem, fmt.Sprintf("%.8x", sha256.Sum256([]byte(stem)))
}

// Place returns the path of the build's local repository that contains the commit, in the form of File.Place.
func (c *Commit) Place() string {
	_, name := repositoryName(c.URLs[0])
	return path.Join(gitDir, name+".git")
}

// Wanted returns the refs and settings files of the repositories, and the environment variable that points git at those
// settings. at is the directory in the build to which the files' paths are relative.
func (r *Repositories) Wanted(at string) *Wanted {
	if len(r.commits) == 0 {
		return &Wanted{}
	}
	files, addresses := map[string][]byte{}, map[string]bool{}
	for _, c := range r.commits {
		for _, address := range c.URLs {
			addresses[address] = true
		}
		for _, name := range r.registerNames(c) {
			dir, id := path.Join(gitDir, name+".git"), []byte(c.ID+"\n")
			if !bytes.Contains(files[dir+"/shallow"], id) {
				files[dir+"/shallow"] = append(files[dir+"/shallow"], id...)
			}
			branch := "refs/heads/pinned-" + c.ID
			files[dir+"/"+branch] = id
			if c.Ref == "HEAD" || files[dir+"/HEAD"] == nil {
				files[dir+"/HEAD"] = []byte("ref: " + branch + "\n")
			}
			if strings.HasPrefix(c.Ref, "refs/") {
				files[dir+"/"+c.Ref] = id
			}
		}
	}
	settings := []byte("[include]\n\tpath = /etc/gitconfig\n[safe]\n\tdirectory = *\n[protocol \"file\"]\n\tallow = always\n")
	for _, address := range slices.Sorted(maps.Keys(r.names)) {
		settings = fmt.Appendf(settings, "[url \"file://%s\"]\n\tinsteadOf = \"%s\"\n", path.Join(at, gitDir, r.names[address]), address)
	}
	// git fetch stores a commit without history and refuses to name it. It would then fail to follow a tag of that commit.
	for _, address := range slices.Sorted(maps.Keys(addresses)) {
		settings = fmt.Appendf(settings, "[remote \"%s\"]\n\ttagOpt = --no-tags\n", address)
	}
	files[gitDir+"/config"] = settings
	return &Wanted{Written: files, Env: map[string]string{"GIT_CONFIG_SYSTEM": path.Join(at, gitDir, "config")}}
}
