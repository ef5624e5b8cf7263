//go:build linux

package upload

import (
	"slices"
	"testing"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
)

func TestEmptySubmodules(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{
		".gitmodules":      "[submodule \"a\"]\r\n\tpath = full\r\n[submodule \"b\"]\r\n\tpath = third/zip\r\n",
		"full/.gitmodules": "[submodule \"c\"]\n\tpath = inner\n",
	})
	local, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	store := cas.InProcess{Store: local}
	root, _, err := tree.Upload(t.Context(), store, dir, tree.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := EmptySubmodules(t.Context(), store, root), []string{"inner", "third/zip"}; !slices.Equal(got, want) {
		t.Errorf("empty are %q, want %q", got, want)
	}
}
