package lineage_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/proof/lineage"
)

// The first release knew no shifts, so its workers ran any program that had their name.
func TestTheNameAloneMakesNoShift(t *testing.T) {
	shift, all, err := action.NewShift([]*action.Action{{Argv: []string{"cc"}, Root: "host", TimeoutMillis: 1, InputRoot: cas.Empty}}, action.RowMillis)
	if err != nil {
		t.Fatal(err)
	}
	var m repb.Action
	if err := proto.Unmarshal(all[shift.Digest], &m); err != nil {
		t.Fatal(err)
	}
	m.Platform.Properties = slices.DeleteFunc(m.Platform.Properties, func(p *repb.Platform_Property) bool { return p.Name == "rows" })
	plain, err := proto.Marshal(&m)
	if err != nil {
		t.Fatal(err)
	}
	blobs := lineage.NewBlobs(append(slices.Collect(maps.Values(all)), plain))
	if _, err := blobs.WholeShift(cas.Of(plain).Sum()); err == nil || !strings.Contains(err.Error(), "not a shift") {
		t.Errorf("an action without the property is read as a shift: %v", err)
	}
}
