//go:build linux

package rootfs

import (
	"fmt"
	"slices"
	"testing"

	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxtest"
)

func TestTheStoreTrimsForInodes(t *testing.T) {
	machineneeds.Root(t)
	s := openStore(t, faults.DiskWithInodes(t, 1000), 0)
	var roots []string
	for image := range 8 {
		var files []sandboxtest.Entry
		for n := range 200 {
			files = append(files, file(fmt.Sprint("f", n), fmt.Sprint(image)))
		}
		roots = append(roots, take(t, s, sandboxtest.Image(t, sandboxtest.Archive(t, files...))))
		if image == 0 {
			_, release, err := s.Acquire(roots[0])
			if err != nil {
				t.Fatal(err)
			}
			defer release()
		}
	}
	if want := slices.Sorted(slices.Values([]string{roots[0], roots[6], roots[7]})); !slices.Equal(s.Roots(), want) {
		t.Errorf("the store has %q, want the image in use and the last two", s.Roots())
	}
	if err := s.DropUnused(); err != nil || !slices.Equal(s.Roots(), roots[:1]) {
		t.Errorf("after DropUnused the store has %q, %v", s.Roots(), err)
	}
}
