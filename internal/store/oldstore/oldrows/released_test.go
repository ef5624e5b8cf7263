package oldrows

import (
	"archive/tar"
	"bytes"
	"encoding/hex"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/internal/base/xz"
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/oldblobs"
	"gavel/internal/store/rows"
	"gavel/internal/testkit/kvtest"
)

var smallFile = regexp.MustCompile(`^farm/store/((accounts|packs/grants|actions/..)/[0-9a-f]{64}.*)$`)

// unpack writes the grants and cache entries of a released farm to a store, and returns their names.
func unpack(t *testing.T, release, store string) (names []string) {
	archive, err := os.Open("../../../../testdata/released/" + release + ".tar.xz")
	check(t, err)
	defer archive.Close()
	for r := tar.NewReader(xz.NewReader(archive)); ; {
		h, err := r.Next()
		if err == io.EOF {
			return names
		}
		check(t, err)
		m := smallFile.FindStringSubmatch(h.Name)
		if m == nil || h.Typeflag == tar.TypeDir {
			continue
		}
		content, err := io.ReadAll(r)
		if h.Typeflag == tar.TypeLink {
			content, err = os.ReadFile(filepath.Join(store, strings.TrimPrefix(h.Linkname, "farm/store/")))
		}
		check(t, err)
		to := filepath.Join(store, m[1])
		check(t, os.MkdirAll(filepath.Dir(to), 0o755))
		check(t, os.WriteFile(to, content, 0o600))
		check(t, os.Chtimes(to, h.ModTime, h.ModTime))
		names = append(names, m[1])
	}
}

// The first of these farms has lists of grants, which the released catalog reads here. The second has an action cache.
func TestReleasedFarmsComeOver(t *testing.T) {
	kinds := map[string]int{}
	for _, release := range []string{"1bc18bd", "c4bcb39"} {
		store, db := t.TempDir(), kvtest.Open(t)
		names := unpack(t, release, store)
		check(t, Move(t.Context(), store, db, nil))
		for _, name := range names {
			file, parts := filepath.Join(store, name), strings.Split(name, "/")
			info, err := os.Stat(file)
			check(t, err)
			has := func(table kv.Table, key, content []byte, millis int64) {
				kinds[parts[0]]++
				// A grant that has a file and is listed too keeps the later time.
				if r, err := rows.New(db, table).Get(key); r == nil || !bytes.Equal(r.Content, content) || r.Time.UnixMilli() < millis || r.Time.UnixMilli() > millis+60_000 {
					t.Errorf("%s of %s, from %d, has become %v: %v", name, release, millis, r, err)
				}
			}
			unhex := func(text string) []byte { raw, _ := hex.DecodeString(strings.ReplaceAll(text, "-", "")); return raw }
			switch parts[0] {
			case "accounts":
				size, _ := strconv.ParseInt(parts[2][65:], 10, 64)
				has(kv.Grants, rows.GrantKey([32]byte(unhex(parts[1])), cas.Digest{Hash: parts[2][:64], Size: size}), nil, info.ModTime().UnixMilli())
			case "packs":
				list, err := os.ReadFile(file)
				check(t, err)
				for _, g := range oldblobs.ParseCatalog(list) {
					has(kv.Grants, rows.GrantKey([32]byte(unhex(parts[2])), g.Digest), nil, g.Used.UnixMilli())
				}
			case "actions":
				content, err := os.ReadFile(file)
				check(t, err)
				has(kv.Actions, unhex(path.Base(name)), content, info.ModTime().UnixMilli())
			}
		}
	}
	if len(kinds) != 3 {
		t.Errorf("the farms have only %v", kinds)
	}
}
