package disk

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"
)

// Journal makes small files below one directory, its root, outlast a power cut. A file alone needs two
// syncs, of its content and of its name. With a journal, all files that wait at one moment need one
// together: they are written to the journal first, and then to their places without a sync. Some time
// later they are synced there, and their part of the journal is removed. Several processes may have
// journals of one root, and the next that opens one restores the files of those that have died.
type Journal struct {
	root string

	mu   sync.Mutex
	next *commit // takes files until its turn to be written has come; guarded by mu

	writing sync.Mutex // held while a commit is written; guards what follows
	segment *segment   // that is written; nil if there is none
	closed  bool

	retiring chan struct{} // has a token for each segment whose files are being synced
	retired  sync.WaitGroup
	failure  firstError
}

// commit is the files that one write puts into the journal.
type commit struct {
	records []byte
	paths   []string
	callers int

	written chan struct{} // closed when what follows is set
	segment *segment
	err     error
}

// OpenJournal opens a journal of the files below root, after restoring what a power cut has taken.
func OpenJournal(root string) (*Journal, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, fmt.Errorf("opening the store's journal: %w", err)
	}
	j := &Journal{root: root, retiring: make(chan struct{}, maxRetiring)}
	left, err := restoreSegments(root)
	for _, s := range left {
		j.retire(s)
	}
	if err != nil {
		return nil, fmt.Errorf("restoring files from the journal in %s: %w", root, errors.Join(err, j.Close()))
	}
	return j, nil
}

// Write makes files durable, and then calls place, which must create them without a sync. Their paths
// are absolute and below the root. After a power cut a file may be there although place has failed.
func (j *Journal) Write(files []File, place func() error) error {
	bytes := 0
	for _, f := range files {
		bytes += recordHeadBytes + len(f.Path) + len(f.Content)
	}
	records := make([]byte, 0, bytes)
	paths := make([]string, len(files))
	for i, f := range files {
		inner, ok := strings.CutPrefix(f.Path, j.root+"/")
		if !ok || !filepath.IsLocal(inner) {
			return fmt.Errorf("%s is not below the journal's directory %s", f.Path, j.root)
		}
		records, paths[i] = appendRecord(records, File{inner, f.Content}), f.Path
	}
	c, first := j.join(records, paths)
	if first {
		j.write(c)
	}
	<-c.written
	if c.err != nil {
		return fmt.Errorf("writing the store's journal: %w", c.err)
	}
	defer c.segment.placing.Done()
	return place()
}

// join adds files to the next commit. The first caller of a commit must write it.
func (j *Journal) join(records []byte, paths []string) (c *commit, first bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if first = j.next == nil; first {
		j.next = &commit{written: make(chan struct{})}
	}
	c = j.next
	c.records, c.paths = append(c.records, records...), append(c.paths, paths...)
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
		c.segment, s.paths = s, append(s.paths, c.paths...)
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
	j.segment = s
	s.expiry = time.AfterFunc(segmentLife, func() {
		j.writing.Lock()
		defer j.writing.Unlock()
		if j.segment == s {
			j.end()
		}
	})
	return nil
}

// end ends the segment that is written, if there is one; j.writing is held.
func (j *Journal) end() {
	if s := j.segment; s != nil {
		s.expiry.Stop()
		j.segment = nil
		j.retire(s)
	}
}

// retire syncs the files of a segment and removes it, in the background. It waits while the disk is far
// behind. A segment whose files cannot be synced stays for the next process.
func (j *Journal) retire(s *segment) {
	j.retiring <- struct{}{}
	j.retired.Go(func() {
		defer func() { <-j.retiring }()
		j.failure.note(s.retire(j.root))
	})
}

// Close syncs all files, so that nothing is left of the journal.
func (j *Journal) Close() error {
	j.writing.Lock()
	j.closed = true
	j.end()
	j.writing.Unlock()
	j.retired.Wait()
	if err := j.failure.get(); err != nil {
		return fmt.Errorf("syncing the files of the store's journal: %w", err)
	}
	return nil
}

// firstError keeps the first of many errors.
type firstError struct {
	mu  sync.Mutex
	err error
}

func (f *firstError) note(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = err
	}
}

func (f *firstError) get() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}
