package check

import (
	"fmt"
	"slices"
	"testing"

	"gavel/internal/proof/lineage"
)

// The search asked for some files of a large directory in the order of a map, so it found a need's step only by chance.
func TestTheSearchAsksForTheSameFilesEachTime(t *testing.T) {
	s := &jobStep{files: map[string]lineage.File{}}
	for i := range 100 {
		name := fmt.Sprint("dist/", i)
		s.files[name] = lineage.File{Path: name, Digest: lineage.DigestOf([]byte(name))}
	}
	shapes := &lineage.Shapes{Read: func(lineage.Sum) (*lineage.Directory, error) { return new(lineage.Directory), nil }}
	if first, second := s.namesAt("dist", shapes), s.namesAt("dist", shapes); !slices.Equal(first, second) {
		t.Errorf("the search asks for %x, and then for %x", first, second)
	}
}
