package reapi

import (
	"fmt"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// Many small inputs may lie in one volume. A command can do with them what it can with any others, and the next one
// finds them as they were.
func TestManySmallInputsCanBeChanged(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	files := map[string]string{"out": "old"}
	for i := range 600 {
		files[fmt.Sprintf("d%d/f%d", i%3, i)] = fmt.Sprintln(i)
	}
	const script = `set -e; test -O d0/f0; echo more >>d0/f0; chmod +x d0/f3; ln d0/f6 hard; rm -r d1; mv d2 moved
test "$(cat d0/f0 hard moved/f2 | xargs) $(find d0 moved -type f | wc -l)" = "0 more 6 2 400"; echo new >out`
	for range 2 {
		f.SubmitFiles(script, files).Report(client.ExitDone)
	}
}
