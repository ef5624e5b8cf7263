package verifying

import (
	"slices"
	"testing"

	"gavel/cas/tree"
)

// A flat release once left out a link to a source file, and said "Released" although it lacked that file.
func TestALinkIsLostUnlessItsTargetIsReleased(t *testing.T) {
	outputs := ReleasedOutputs{"dist/lib/a.so.1": {Type: tree.File}}
	for name, target := range map[string]string{
		"dist/lib/a.so": "a.so.1", "dist/lib64": "lib", "dist/chain": "lib64/a.so",
		"dist/LICENSE": "../LICENSE", "dist/COPYING": "LICENSE", "dist/cycle": "cycle", "dist/root": "/lib/a.so.1",
	} {
		outputs[name] = tree.Entry{Type: tree.Symlink, Target: target}
	}
	aliases, lost := outputs.Links()
	if want := []string{"dist/chain", "dist/lib/a.so", "dist/lib64"}; !slices.Equal(aliases, want) {
		t.Errorf("the aliases are %q, want %q", aliases, want)
	}
	if want := []string{"dist/COPYING", "dist/LICENSE", "dist/cycle", "dist/root"}; !slices.Equal(lost, want) {
		t.Errorf("the lost links are %q, want %q", lost, want)
	}
}
