package coordinator

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// gavel confirm --strict fails while a record is incomplete. A coordinator of gavel cluster init or join has given
// no result before its first start, so its record is complete unless the file is lost.
func TestAPreparedCoordinatorHasRecordedAllItsAnswers(t *testing.T) {
	dir := t.TempDir()
	check(t, PrepareDir(dir))
	covers := func() bool {
		n := &node{config: Config{Dir: dir}}
		check(t, n.openAnswers())
		defer n.answers.Book.Close()
		return n.answers.Book.Covers(time.Hour)
	}
	if !covers() {
		t.Error("the record of a new coordinator counts as incomplete")
	}
	check(t, os.Remove(filepath.Join(dir, "answers.db")))
	if covers() {
		t.Error("a lost record counts as complete")
	}
}
