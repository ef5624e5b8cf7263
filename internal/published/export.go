package published

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/atomicdir"
	"gavel/internal/base/gitcheckout"
	"gavel/verify/gitsource"
)

const attributesName = ".gitattributes"

// export calls use for each of the sorted paths, with the content that git archive writes: eol=crlf and export-subst
// are applied. It runs git in a new repository. That repository has none of the clone's settings, so no filter program
// can run. It has only copies of checked objects, because git archive does not compare an object with its id.
func (r *repository) export(ctx context.Context, paths []string, use func(path string, content io.Reader) error) error {
	short, err := output(gitcheckout.Git(ctx, r.dir, "rev-parse", "--short", r.commit)) // its length grows with the clone
	if err != nil {
		return err
	}
	temp, err := atomicdir.Scratch("gavel-export")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	config := fmt.Sprintf("[core]\neol = lf\nbare = true\nabbrev = %d\n", len(strings.TrimSpace(short)))
	if len(r.commit) == 64 {
		config += "repositoryformatversion = 1\n[extensions]\nobjectformat = sha256\n"
	}
	for name, text := range map[string]string{"HEAD": "ref: refs/heads/unborn", "config": config, "refs/.keep": "", "info/attributes": "* -export-ignore"} {
		name = filepath.Join(temp, ".git", filepath.FromSlash(name))
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text+"\n"), 0o600)); err != nil {
			return err
		}
	}
	if err := r.copyObjects(temp, paths); err != nil {
		return err
	}
	if err := r.copyTag(ctx, temp); err != nil {
		return err
	}
	for some := range slices.Chunk(paths, pathsAtOnce) {
		git := gitcheckout.Isolated(ctx, temp, append([]string{"--git-dir=.git", "--literal-pathspecs", "archive", "--format=tar", r.commit, "--"}, some...)...)
		if err := readExport(git, use); err != nil {
			return fmt.Errorf("applying the commit's .gitattributes: %w", err)
		}
	}
	return nil
}

// copyTag gives the repository in dir the release's tag, for placeholders such as $Format:%(describe)$. It makes an annotated tag if the
// clone's is one, because git describe knows no others by default.
func (r *repository) copyTag(ctx context.Context, dir string) error {
	kind, err := output(gitcheckout.Git(ctx, r.dir, "cat-file", "-t", "refs/tags/"+r.tag))
	if err != nil {
		return ctx.Err() // the release is a commit without a tag
	}
	args := []string{"--git-dir=.git", "-c", "user.name=gavel", "-c", "user.email=gavel@example.invalid", "tag"}
	if strings.TrimSpace(kind) == "tag" {
		args = append(args, "--annotate", "--message=release")
	}
	if _, err := output(gitcheckout.Isolated(ctx, dir, append(args, "--", r.tag, r.commit)...)); err != nil {
		return fmt.Errorf("applying the commit's .gitattributes: %w", err)
	}
	return nil
}

// copyObjects writes the objects that git archive reads for the sorted paths into the .git of dir. These are the commit,
// its trees, the files at the paths, each .gitattributes, and the .mailmap.
func (r *repository) copyObjects(dir string, paths []string) error {
	if err := writeObject(dir, r.commit, "commit", int64(len(r.Commit)), bytes.NewReader(r.Commit)); err != nil {
		return err
	}
	for _, id := range r.listing.Trees {
		raw, err := r.TreeObject(id)
		if err == nil {
			err = writeObject(dir, id, "tree", int64(len(raw)), bytes.NewReader(raw))
		}
		if err != nil {
			return err
		}
	}
	for _, f := range r.listing.Files {
		name := strings.TrimPrefix(f.Name, r.at)
		_, wanted := slices.BinarySearch(paths, name)
		if !wanted && path.Base(name) != attributesName && name != ".mailmap" {
			continue
		}
		if err := r.copyBlob(dir, f); err != nil {
			return err
		}
	}
	return nil
}

func (r *repository) copyBlob(dir string, f gitsource.Listed) error {
	from, to := io.Pipe()
	written := make(chan error)
	go func() {
		err := writeObject(dir, f.ID, "blob", f.SizeBytes, from)
		from.CloseWithError(err)
		written <- err
	}()
	_, err := r.Blob(f.ID, f.SizeBytes, to)
	to.CloseWithError(err)
	return errors.Join(err, <-written)
}

// writeObject writes a loose object into the .git of dir.
func writeObject(dir, id, kind string, sizeBytes int64, content io.Reader) error {
	name := filepath.Join(dir, filepath.FromSlash(gitcheckout.ObjectPath(id)))
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(f)
	return errors.Join(gitcheckout.WriteLoose(out, kind, sizeBytes, content), out.Flush(), f.Close())
}

func readExport(git *exec.Cmd, use func(path string, content io.Reader) error) error {
	out, err := git.StdoutPipe()
	if err != nil {
		return err
	}
	if err := git.Start(); err != nil {
		return err
	}
	for files := tar.NewReader(out); err == nil; {
		var h *tar.Header
		if h, err = files.Next(); err == nil && h.Typeflag == tar.TypeReg {
			err = use(h.Name, files)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	_, drained := io.Copy(io.Discard, out)
	return errors.Join(err, drained, git.Wait())
}
