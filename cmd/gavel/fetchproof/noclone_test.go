package fetchproof

import (
	"strings"
	"testing"

	"gavel/internal/release/verifying"
	"gavel/internal/testkit/files"
)

func TestWithoutACloneTheAdviceNamesAReleasedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	files.Write(t, ".", map[string]string{
		"outside": "", "bare/release.proof": "", "dl/README": "", "dl/my app": "", "-x": "",
		"dl/SHA256SUMS": "00  ../outside\n00  missing\n00  my app\n", "SHA256SUMS": "00  -x\n",
	})
	for checked, want := range map[string]string{"dl": "'dl/my app'", "dl/README": "dl/README", "bare": "bare/FILE", ".": "./-x"} {
		err := AdviseClone(&verifying.NoCloneError{Tag: "v1", Proof: "release.proof"}, checked)
		if !strings.Contains(err.Error(), "\n  gavel verify "+want+" --proof release.proof --cluster ID\n") {
			t.Errorf("for %s it says:\n%v", checked, err)
		}
	}
}
