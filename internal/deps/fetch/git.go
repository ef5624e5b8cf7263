package fetch

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/durable"
	"gavel/internal/base/gitcheckout"
)

// commitsDir is the cache's subdirectory that has one JSON record (see packed) for each fetched commit.
const commitsDir = "commits"

// packed holds the hashes of the cached files of one commit. These files depend only on the commit, not on anything
// else in its repository.
type packed struct {
	Pack, Index, Archive Sum
	Submodules           []struct{ Dir, URL, ID string }
}

// packedCommit returns the record of a commit's cached files. It fetches the commit from its repository if they are not
// in the cache.
func (c *Client) packedCommit(ctx context.Context, commit *Commit) (p *packed, fresh bool, err error) {
	record := filepath.Join(c.dir, commitsDir, commit.ID)
	if c.ByContent() {
		record += ".stored" // the cache keeps both forms
	}
	lacks := func(s Sum) bool {
		_, found := c.findCached(&File{Sums: []Sum{s}})
		return !found
	}
	p = &packed{}
	if raw, err := os.ReadFile(record); err == nil && json.Unmarshal(raw, p) == nil && !slices.ContainsFunc([]Sum{p.Pack, p.Index, p.Archive}, lacks) {
		return p, false, nil
	}
	if err := os.MkdirAll(filepath.Dir(record), 0o700); err != nil {
		return nil, false, fmt.Errorf("creating the cache directory: %w", err)
	}
	dir, err := os.MkdirTemp(filepath.Dir(record), "new-*")
	if err != nil {
		return nil, false, fmt.Errorf("writing to the cache: %w", err)
	}
	defer os.RemoveAll(dir)
	r := repository(dir)
	if err := r.fetch(ctx, commit); err != nil {
		return nil, false, err
	}
	if p, err = c.pack(ctx, r, commit.ID); err != nil {
		return nil, false, err
	}
	raw, _ := json.Marshal(p) // strings can always be written
	return p, true, durable.File{Temp: ".new-*", Sync: durable.SyncNothing}.Write(record, raw)
}

// repository is the directory of a bare repository for one download.
type repository string

// run runs git in the repository. Only git fetch gets the user's settings, which have credentials and proxies. All
// other commands run without them, because they must give the same output on every machine.
func (r repository) run(ctx context.Context, input []byte, args ...string) ([]byte, error) {
	git := gitcheckout.Isolated
	if args[0] == "fetch" {
		git = gitcheckout.Online
	}
	cmd := git(ctx, string(r), args...)
	cmd.Env, cmd.Stdin, cmd.WaitDelay = append(cmd.Env, "GIT_DIR=."), bytes.NewReader(input), gitExitDelay
	out, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("git is not installed on this machine")
	}
	if failed := new(exec.ExitError); errors.As(err, &failed) && len(failed.Stderr) > 0 {
		line, _, _ := strings.Cut(strings.TrimSpace(string(failed.Stderr)), "\n")
		return nil, fmt.Errorf("git says %.300q", strings.TrimSpace(line))
	}
	return out, err
}

// fetch gets a commit from the first of its addresses that has it. Git checks every object against its id.
func (r repository) fetch(ctx context.Context, c *Commit) error {
	if _, err := r.run(ctx, nil, "init", "--quiet", "--bare", "--template="); err != nil {
		return err
	}
	var first error
	for _, address := range c.URLs {
		_, err := r.run(ctx, nil, "fetch", "--quiet", "--no-tags", "--no-auto-gc", "--depth=1", "--", address, c.ID)
		if err != nil { // some servers send only branches and tags
			_, err = r.run(ctx, nil, "fetch", "--quiet", "--no-auto-gc", "--", address, "+refs/heads/*:refs/heads/*", "+refs/tags/*:refs/tags/*")
		}
		if err == nil {
			if kind, _ := r.run(ctx, nil, "cat-file", "-t", c.ID); string(kind) == "commit\n" {
				return nil
			}
			return errors.New("the repository has no such commit: was its history rewritten?")
		}
		first = cmp.Or(first, errors.New(strings.ReplaceAll(err.Error(), address, c.displayURL())))
	}
	return first
}

// pack stores a commit, without its history, in the cache. Nothing is compressed, because different versions of git
// compress differently.
func (c *Client) pack(ctx context.Context, r repository, id string) (*packed, error) {
	objects, err := r.run(ctx, nil, "rev-list", "--objects", "--no-object-names", "--no-walk", id)
	if err != nil {
		return nil, err
	}
	var name []byte
	if c.ByContent() {
		name, err = []byte("stored"), r.packStored(ctx, id, objects)
	} else if name, err = r.run(ctx, objects, "pack-objects", "--quiet", "--window=0", "--compression=0", "--no-reuse-object", "only"); err == nil {
		_, err = r.run(ctx, nil, "-c", "core.eol=lf", "-c", "tar.umask=022", "archive", "--format=tar", "--prefix=package/", "--output=only.tar", id)
	}
	if err != nil {
		return nil, err
	}
	p, stem := &packed{}, "only-"+strings.TrimSpace(string(name))
	for name, sum := range map[string]*Sum{stem + ".pack": &p.Pack, stem + ".idx": &p.Index, "only.tar": &p.Archive} {
		at := filepath.Join(string(r), name)
		if *sum, err = SHA256.hashFile(at); err != nil {
			return nil, err
		}
		if _, err := c.verifyAndStore(&File{Sums: []Sum{*sum}}, at); err != nil {
			return nil, err
		}
	}
	return p, r.listSubmodules(ctx, id, p)
}

// listSubmodules appends the submodules of a commit to to.Submodules. It skips submodules with update = none, as the
// package managers do.
func (r repository) listSubmodules(ctx context.Context, id string, to *packed) error {
	listed, err := r.run(ctx, nil, "config", "--null", "--list", "--blob", id+":.gitmodules")
	if err != nil {
		return ctx.Err() // it has none
	}
	settings := map[string]string{}
	var names []string
	for entry := range strings.SplitSeq(string(listed), "\x00") {
		key, value, _ := strings.Cut(entry, "\n")
		settings[key] = value
		if name, is := strings.CutSuffix(key, ".path"); is && settings[key] != "" {
			names = append(names, name)
		}
	}
	if len(names) > maxCommits {
		return fmt.Errorf("the repository has more than %d submodules", maxCommits)
	}
	for _, name := range names {
		dir := settings[name+".path"]
		line, err := r.run(ctx, nil, "ls-tree", id, "--", dir)
		if err != nil {
			return err
		}
		if words := strings.Fields(string(line)); len(words) > 2 && words[1] == "commit" && settings[name+".update"] != "none" {
			to.Submodules = append(to.Submodules, struct{ Dir, URL, ID string }{dir, settings[name+".url"], words[2]})
		}
	}
	return nil
}
