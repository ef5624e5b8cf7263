package fetch

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/gitcheckout"
)

// packStored writes a commit's pack, index and archive in a canonical form that does not depend on the version of git.
// objects lists the commit's object ids, one per line.
func (r repository) packStored(ctx context.Context, commit string, objects []byte) error {
	ids := slices.Sorted(strings.Lines(string(objects)))
	answers, err := r.run(ctx, []byte(strings.Join(ids, "")), "cat-file", "--batch")
	listed, unlisted := r.run(ctx, nil, "ls-tree", "-r", "-z", commit)
	all, unread := gitcheckout.ReadObjects(bytes.NewReader(answers), len(ids))
	if err = cmp.Or(err, unlisted, unread); err != nil {
		return err
	}
	out := bytes.NewBuffer(binary.BigEndian.AppendUint32([]byte("PACK\x00\x00\x00\x02"), uint32(len(ids)))) // see gitformat-pack(5)
	content := map[string]string{}
	for _, o := range all {
		content[o.ID] = o.Content
		size := uint64(len(o.Content))
		out.Write(binary.AppendUvarint(nil, size>>4<<7|map[string]uint64{"commit": 1, "tree": 2, "blob": 3}[o.Kind]<<4|size&15))
		_ = gitcheckout.WriteZlib(out, int64(size), strings.NewReader(o.Content)) // a buffer takes all
	}
	sum := sha1.Sum(out.Bytes())
	err = os.WriteFile(filepath.Join(string(r), "only-stored.pack"), append(out.Bytes(), sum[:]...), 0o600)
	_, unindexed := r.run(ctx, nil, "-c", "pack.indexVersion=2", "index-pack", "only-stored.pack") // the format leaves no choice
	file, uncreated := os.Create(filepath.Join(string(r), "only.tar"))
	archive := tar.NewWriter(file)
	for entry := range strings.SplitSeq(string(listed), "\x00") {
		about, name, _ := strings.Cut(entry, "\t")
		if mode, id, isBlob := strings.Cut(about, " blob "); isBlob {
			h := &tar.Header{Name: "package/" + name, Mode: map[string]int64{"100644": 0o644, "100755": 0o755, "120000": 0o777}[mode], Size: int64(len(content[id])), Format: tar.FormatGNU}
			if mode == "120000" {
				h.Typeflag, h.Linkname, h.Size = tar.TypeSymlink, content[id], 0
			}
			err = cmp.Or(err, archive.WriteHeader(h))
			_, _ = io.WriteString(archive, content[id][:h.Size]) // Close returns the error
		}
	}
	return cmp.Or(err, unindexed, uncreated, archive.Close(), file.Close())
}
