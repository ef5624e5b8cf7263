package gitcheckout

import (
	"bytes"
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Upload describes which files of a Checkout are sent to a build.
type Upload struct {
	// Size returns the size of the file at p, or the length of the target if p is a link. The second result is false if p
	// is not uploaded to the build.
	Size func(p string) (int64, bool)
	// Epoch is the time of all files in the build, in seconds since 1970.
	Epoch int64
	// Wants reports whether a minimal .git directory should be generated at the path p for the build.
	Wants func(p string) bool
	// PackDir, unless empty, asks for the history that HEAD, the branches and the tags reach. Its pack is written into this
	// empty directory, which becomes .git/objects/pack. Wants must then accept only one path.
	PackDir string
	// AsCheckedOut says that the files keep the line ends and modes that the user's settings gave them.
	AsCheckedOut bool
}

// config is the template of the generated .git/config. It makes git compare files only by size and modification time,
// which are the same on every worker. It also turns off rename detection, which would need the old content of files.
const config = `[core]
	repositoryformatversion = %d
	checkstat = minimal
	trustctime = false
[diff]
	renames = false
%s`

// GitFiles returns the files of a small .git for each repository, by path. It has HEAD with its
// trees, the index, and the commits and tags that git describe needs. It has no file's content, no
// branch, no remote, and no setting of the user. Upload.PackDir adds the history.
func (c *Checkout) GitFiles(ctx context.Context, u Upload) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, r := range c.repositories {
		if r.commit == "" || !u.Wants(r.at+".git") {
			continue
		}
		d := &gitDir{repository: r, files: files, refs: map[string]string{}}
		if err := d.write(ctx, u); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// gitDir is a minimal .git directory that is being generated in memory.
type gitDir struct {
	*repository
	files map[string][]byte
	refs  map[string]string // ids by name
	// These are set only with a pack.
	branch string // to which HEAD refers
	sha256 bool   // also known without a commit
}

func (d *gitDir) put(name string, content []byte) { d.files[d.at+".git/"+name] = content }

func (d *gitDir) write(ctx context.Context, u Upload) error {
	var err error
	if u.PackDir != "" {
		err = d.putPack(ctx, u.PackDir)
	} else {
		err = d.putDescribedHistory(ctx)
	}
	if err != nil {
		return err
	}
	if err := d.putTrees(ctx); err != nil {
		return err
	}
	d.putHead()
	if u.AsCheckedOut {
		d.putCheckoutSettings()
	}
	return d.putIndex(ctx, u)
}

// putCheckoutSettings adds the settings without which git would take converted line ends and lost modes for changes.
func (d *gitDir) putCheckoutSettings() {
	name := d.at + ".git/config"
	for _, s := range []struct {
		key   string
		usual bool
	}{{"autocrlf", false}, {"filemode", true}, {"symlinks", true}} {
		if d.setting("core."+s.key, s.usual) != s.usual {
			d.files[name] = fmt.Appendf(d.files[name], "[core]\n\t%s = %t\n", s.key, !s.usual)
		}
	}
}

// putHead writes the references and the settings.
func (d *gitDir) putHead() {
	d.putRefs()
	d.put("HEAD", []byte(d.commit+"\n"))
	if d.branch != "" {
		d.put("HEAD", []byte("ref: "+d.branch+"\n"))
	}
	d.put("refs/.keep", nil) // git wants the directory
	if len(d.commit) != 2*sha256.Size && !d.sha256 {
		d.put("config", fmt.Appendf(nil, config, 0, ""))
	} else {
		d.put("config", fmt.Appendf(nil, config, 1, "[extensions]\n\tobjectformat = sha256\n"))
	}
}

// sum hashes content with the repository's hash function, which is SHA-1 or SHA-256.
func (d *gitDir) sum(content []byte) []byte {
	if len(d.commit) == 2*sha1.Size {
		sum := sha1.Sum(content)
		return sum[:]
	}
	sum := sha256.Sum256(content)
	return sum[:]
}

// putObject writes a loose object and returns its id.
func (d *gitDir) putObject(o Object) string {
	id := o.hash(len(d.commit))
	var loose bytes.Buffer
	_ = WriteLoose(&loose, o.Kind, int64(len(o.Content)), strings.NewReader(o.Content)) // both are in memory
	d.put(objectName(id), loose.Bytes())
	return id
}

// copyObjects copies the objects with the given ids from the repository into d.
func (d *gitDir) copyObjects(ctx context.Context, ids []string) error {
	objects, err := d.read(ctx, ids)
	for _, o := range objects {
		d.putObject(o)
	}
	return err
}

// Flags of an entry of the index.
const (
	assumeUnchanged = 0x8000
	maxNameLength   = 0xfff
)

// putIndex writes git's index file, in version 2. The entries have the same time as the index itself, so git does not
// trust the times, and compares each file's content with its id.
//
// Two kinds of file are marked as unchanged instead: those that the user leaves out of the upload, and those of Git
// LFS.
func (d *gitDir) putIndex(ctx context.Context, u Upload) error {
	filtered, err := d.list(ctx, "ls-files", "-z", "--", ":(attr:filter=lfs)")
	if err != nil {
		return err
	}
	lfs := map[string]bool{}
	for _, p := range filtered {
		lfs[p] = true
	}
	var links []string // git compares a link with its blob, and not with the id
	var index []Tracked
	for _, e := range d.index {
		if _, err := hex.DecodeString(e.id); err != nil {
			return fmt.Errorf("git lists %q with the invalid id %q", e.path, e.id)
		}
		size, uploaded := u.Size(d.at + e.path)
		if uploaded && e.mode == modeLink {
			links = append(links, e.id)
		}
		index = append(index, Tracked{Path: e.path, ID: e.id, Mode: e.mode, SizeBytes: size, Unchanged: !uploaded && (e.sparse || d.has(e.path)) || uploaded && lfs[e.path]})
	}
	d.encodeIndex(index, u.Epoch)
	return d.copyObjects(ctx, links)
}

// encodeIndex writes entries that are sorted, and have ids in hex.
func (d *gitDir) encodeIndex(index []Tracked, epoch int64) {
	be := binary.BigEndian
	out := be.AppendUint32(be.AppendUint32([]byte("DIRC"), 2), uint32(len(index)))
	for _, e := range index {
		id, _ := hex.DecodeString(e.ID)
		flags := uint16(min(len(e.Path), maxNameLength))
		if e.Unchanged {
			flags |= assumeUnchanged
		}
		start := len(out)
		// Change time and modification time with their nanoseconds, device, inode, mode, user, group, size.
		for _, field := range []uint32{0, 0, uint32(epoch), 0, 0, 0, e.Mode, 0, 0, uint32(e.SizeBytes)} {
			out = be.AppendUint32(out, field)
		}
		out = append(be.AppendUint16(append(out, id...), flags), e.Path...)
		out = append(out, strings.Repeat("\x00", 8-(len(out)-start)%8)...)
	}
	d.put("index", append(out, d.sum(out)...))
}

// has reports whether the work tree has a path.
func (r *repository) has(p string) bool {
	_, err := os.Lstat(filepath.Join(r.dir, filepath.FromSlash(p)))
	return err == nil
}
