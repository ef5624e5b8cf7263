package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Journal makes small files below one directory, its root, outlast a power cut. A file alone needs two
// syncs, of its content and of its name. With a journal, all files that wait at one moment need one
// together: they are written to the journal first, and then to their places without a sync. Some time
// later they are synced there, and their part of the journal is removed. Several processes may have
// journals of one root, and they restore the files of those that have died.
type Journal struct {
	root string
	log  *slog.Logger

	mu   sync.Mutex
	next *commit // takes files until its turn to be written has come; guarded by mu

	writing sync.Mutex // held while a commit is written; guards what follows
	segment *segment   // that is written; nil if there is none
	closed  bool

	retiring sync.WaitGroup
}

// commit is the files that one write puts into the journal.
type commit struct {
	records []byte
	files   []placed
	callers int

	written chan struct{} // closed when what follows is set
	segment *segment
	err     error
}

// OpenJournal opens a journal of the files below root. Call Restore before any of them is read.
func OpenJournal(root string, log *slog.Logger) (*Journal, error) {
	root, err := filepath.Abs(root)
	if err == nil {
		err = os.Mkdir(filepath.Join(root, journalDirectory), 0o755)
	}
	if err == nil || errors.Is(err, fs.ErrExist) {
		err = SyncDir(root)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the store's journal: %w", err)
	}
	return &Journal{root: root, log: log}, nil
}

// Of returns the journal if it can serve a directory below its root, and nil if that is on another file
// system. j may be nil.
func (j *Journal) Of(dir string) *Journal {
	var own, other unix.Stat_t
	if j == nil || errors.Join(unix.Stat(filepath.Join(j.root, journalDirectory), &own), unix.Stat(dir, &other)) != nil || own.Dev != other.Dev {
		return nil
	}
	return j
}

// Restore puts back what a power cut has taken from processes that have died. What cannot be written, as on
// a full disk, is logged, and tried again whenever a segment of this journal ends.
func (j *Journal) Restore() {
	left := j.adopt()
	j.retiring.Go(func() { j.retire(left...) })
}

// adopt restores the files of segments that no process has, and returns these segments.
func (j *Journal) adopt() []*segment {
	left, err := restoreSegments(j.root)
	if err != nil {
		j.log.Error("files of the store's journal are not restored yet", "dir", j.root, "error", err)
	}
	return left
}

// Write makes files durable, and then calls place, which must create them without a sync. Their paths
// are absolute and below the root. After a crash a file may be there although place has failed.
func (j *Journal) Write(files []File, place func() error) error {
	bytes := 0
	for _, f := range files {
		bytes += recordHeadBytes + len(f.Path) + len(f.Content)
	}
	records, names := make([]byte, 0, bytes), make([]placed, len(files))
	for i, f := range files {
		inner, ok := strings.CutPrefix(f.Path, j.root+"/")
		if !ok || !filepath.IsLocal(inner) {
			return fmt.Errorf("%s is not below the journal's directory %s", f.Path, j.root)
		}
		records, names[i] = appendRecord(records, File{inner, f.Content}), placed{f.Path, len(f.Content) == 0}
	}
	c, first := j.join(records, names)
	if first {
		j.write(c)
	}
	<-c.written
	if c.err != nil {
		return fmt.Errorf("writing the store's journal: %w", c.err)
	}
	err := place()
	c.segment.placing.Done()
	if err != nil { // the disk may be full, or the directory another one by now
		j.endSegment(c.segment)
	}
	return err
}

// join adds files to the next commit. The first caller of a commit must write it.
func (j *Journal) join(records []byte, files []placed) (c *commit, first bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if first = j.next == nil; first {
		j.next = &commit{written: make(chan struct{})}
	}
	c = j.next
	c.records, c.files = append(c.records, records...), append(c.files, files...)
	c.callers++
	return c, first
}

// write writes a commit, with all that has joined it while the one before was written.
func (j *Journal) write(c *commit) {
	defer close(c.written)
	runtime.Gosched() // a blob and the note of whose it is come from two goroutines at once
	j.writing.Lock()
	defer j.writing.Unlock()
	j.mu.Lock()
	j.next = nil
	j.mu.Unlock()
	if c.err = j.begin(); c.err != nil {
		return
	}
	s := j.segment
	if c.err = s.append(c.records); c.err == nil {
		c.segment, s.files = s, append(s.files, c.files...)
		s.placing.Add(c.callers)
	}
	if c.err != nil || s.used >= segmentBytes { // nothing may follow a record that is not whole
		j.end()
	}
}

// begin makes sure that there is a segment; j.writing is held.
func (j *Journal) begin() error {
	if j.closed {
		return errors.New("it is closed")
	}
	if j.segment != nil {
		return nil
	}
	s, err := createSegment(j.root)
	if err != nil {
		return err
	}
	j.segment, s.expiry = s, time.AfterFunc(segmentLife, func() { j.endSegment(s) })
	return nil
}

// endSegment ends a segment, unless it has ended.
func (j *Journal) endSegment(s *segment) {
	j.writing.Lock()
	defer j.writing.Unlock()
	if j.segment == s {
		j.end()
	}
}

// end ends the segment that is written, if there is one; j.writing is held. It is retired in the
// background, with those that no process has.
func (j *Journal) end() {
	if s := j.segment; s != nil {
		s.expiry.Stop()
		j.segment = nil
		j.retiring.Go(func() { j.retire(append(j.adopt(), s)...) })
	}
}

// retire syncs the files of segments and removes them. One whose files cannot be synced is left to adopt.
func (j *Journal) retire(segments ...*segment) {
	for _, s := range segments {
		if err := s.retire(j.root); err != nil {
			j.log.Error("files of the store's journal are not on the disk yet", "dir", j.root, "error", err)
		}
	}
}

// Close syncs all files, so that nothing is left of the journal. If the disk takes longer than
// closePatience, the rest is left for the next process.
func (j *Journal) Close() error {
	j.writing.Lock()
	j.closed = true
	j.end()
	j.writing.Unlock()
	retired := make(chan struct{})
	go func() {
		j.retiring.Wait()
		close(retired)
	}()
	select {
	case <-retired:
	case <-time.After(closePatience):
	}
	return nil
}
