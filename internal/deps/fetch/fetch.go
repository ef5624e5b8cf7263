package fetch

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"gavel/cas"
	"gavel/internal/base/hostos"
)

// Fetch returns the files in the requested order, and downloads those that are not on this machine. It may omit an
// Optional file that cannot be fetched. progress may be nil, and is never called concurrently. The error for a file
// that cannot be fetched names the lock file, the package, its file and the cause.
func (c *Client) Fetch(ctx context.Context, files []*File, progress func(Progress)) ([]Got, error) {
	out := make([]Got, len(files))
	var missing []int
	for i, f := range files {
		got, found := c.findCopy(f)
		if !found {
			missing = append(missing, i)
		}
		out[i] = got
	}
	if len(missing) > 0 {
		c.removeStaleParts()
	}
	m := &meter{report: progress, p: Progress{Files: len(missing)}}
	m.add(0, 0, 0)
	err := cas.Parallel(ctx, atOnce, missing, func(ctx context.Context, i int) error {
		got, err := c.fetchUncached(ctx, files[i], m)
		if err != nil && (!files[i].Optional || c.Release != nil || ctx.Err() != nil || errors.Is(err, ErrReplaced)) {
			return err
		}
		out[i] = got // each index belongs to one call
		m.add(1, 0, 0)
		return nil
	})
	if err == nil {
		out = slices.DeleteFunc(out, func(g Got) bool { return g.File == nil })
		err = c.repackAll(ctx, out)
	}
	if err == nil {
		err = c.Release.keep(out)
	}
	return out, err
}

var errTooLarge = fmt.Errorf("the file is larger than %d GiB", int64(MaxFileBytes)>>30)

// meter adds up the progress of all downloads.
type meter struct {
	mu     sync.Mutex
	p      Progress
	report func(Progress)
}

func (m *meter) add(done int, bytes, doneBytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.p.Done += done
	m.p.Bytes += bytes
	m.p.DoneBytes += doneBytes
	if m.report != nil {
		m.report(m.p)
	}
}

// fetchUncached gets a file that is not in the cache. It tries f.Local, then f.From, then f.Otherwise.
func (c *Client) fetchUncached(ctx context.Context, f *File, m *meter) (Got, error) {
	for _, at := range f.Local {
		if got, err := c.importFile(f, at); err == nil {
			return got, nil
		}
	}
	err := fmt.Errorf("the file %w, because no registry is configured for it", ErrAbsent)
	for _, s := range f.From {
		var got Got
		if got, err = c.download(ctx, f, s, m); err == nil {
			return got, nil
		}
		if ctx.Err() != nil {
			return Got{}, ctx.Err()
		}
		if !s.Skip && !errors.Is(err, ErrAbsent) {
			return Got{}, f.wrapError(err)
		}
	}
	if f.Otherwise == nil || !errors.Is(err, ErrAbsent) {
		return Got{}, f.wrapError(err)
	}
	at, err := f.Otherwise(ctx)
	if err != nil {
		return Got{}, f.wrapError(err)
	}
	got, err := c.importFile(f, at)
	if err != nil {
		return Got{}, f.wrapError(f.explainMismatch(err, "", false))
	}
	got.Fresh = true
	return got, nil
}

// wrapError prefixes err with the names of the lock file, the package and the file.
func (f *File) wrapError(err error) error {
	return fmt.Errorf("%s names %s, but the package's file %s cannot be fetched: %w", f.Lock, f.Label, f.Name, err)
}

// ErrReplaced says that a registry served a file whose hash differs from the hash in the lock file.
var ErrReplaced = errors.New("the published file was replaced after the lock file was written, or the lock file was changed")

// explainMismatch returns an error that gives the likely reason why a fetched file failed its hash check.
func (f *File) explainMismatch(err error, from string, page bool) error {
	var other *mismatch
	if from != "" {
		from = " from " + from
	}
	switch {
	case page:
		return fmt.Errorf("the download%s is a web page, not the file: check whether a proxy or a login page answers instead of the registry", from)
	case errors.As(err, &other):
		return fmt.Errorf("%w: the file%s has the hash %s, but %s expects %s", ErrReplaced, from, other.has, f.Lock, other.want)
	}
	return fmt.Errorf("the file%s cannot be used: %w", from, err)
}

// download gets a file from one source. It resumes a partial download from an earlier attempt.
func (c *Client) download(ctx context.Context, f *File, s Source, m *meter) (Got, error) {
	if len(f.Sums) == 0 {
		return Got{}, errors.New("the lock file has no hash for this file")
	}
	part, err := c.openPart(f.Sums[0])
	if err != nil {
		return Got{}, err
	}
	defer part.close()
	for {
		had := part.size
		page, err := c.receive(ctx, s, part, m)
		if err != nil && 0 < had && had < part.size && ctx.Err() == nil {
			continue // httpretry cannot move the start of a Range that it did not set
		}
		if err != nil {
			return Got{}, err
		}
		got, err := c.verifyAndStore(f, part.Name())
		if err == nil {
			got.Fresh, part.kept = true, true
			return got, nil
		}
		if rerr := part.restart(); rerr != nil {
			return Got{}, rerr
		}
		if had == 0 { // else what was there of an earlier download may be wrong
			return Got{}, f.explainMismatch(err, Shown(s.URL), page)
		}
	}
}

// receive downloads the rest of a partially downloaded file. page reports whether the server sent a web page.
func (c *Client) receive(ctx context.Context, s Source, part *part, m *meter) (page bool, err error) {
	body, begin, err := c.open(ctx, s, part.size, true)
	if err != nil {
		var answer *statusError
		if errors.As(err, &answer) && answer.code == 416 { // what is here is not a beginning of it, or all of it
			if err := part.restart(); err != nil {
				return false, err
			}
			body, begin, err = c.open(ctx, s, 0, true)
		}
		if err != nil {
			return false, err
		}
	}
	defer body.Close()
	if begin.size > MaxFileBytes {
		return false, errTooLarge
	}
	if begin.at == 0 {
		if err := part.restart(); err != nil {
			return false, err
		}
	}
	buffer := make([]byte, 64<<10)
	for {
		n, err := body.Read(buffer)
		if n > 0 {
			if part.size+int64(n) > MaxFileBytes {
				return begin.page, errTooLarge
			}
			if _, err := part.WriteAt(buffer[:n], part.size); err != nil {
				return begin.page, fmt.Errorf("writing to the cache: %w", err)
			}
			part.size += int64(n)
			part.reportProgress(m, max(begin.size, part.size))
		}
		if errors.Is(err, io.EOF) {
			if begin.size >= 0 && part.size < begin.size {
				return begin.page, io.ErrUnexpectedEOF
			}
			return begin.page, nil
		}
		if err != nil {
			return begin.page, fmt.Errorf("receiving from %s: %w", host(s.URL), err)
		}
	}
}

// part is a partially downloaded file. It stays in the cache if the download fails, so that the next attempt can resume
// it.
type part struct {
	*os.File
	size int64
	kept bool // the file has moved to its place
	own  bool // no other process uses it

	wholeTold, sizeTold int64 // to the meter
}

// reportProgress passes the part's downloaded and total bytes to the meter.
func (p *part) reportProgress(m *meter, whole int64) {
	m.add(0, whole-p.wholeTold, p.size-p.sizeTold)
	p.wholeTold, p.sizeTold = whole, p.size
}

// openPart opens or creates the partial download of the file with hash s. If another process is downloading that file,
// openPart creates a separate new file.
func (c *Client) openPart(s Sum) (*part, error) {
	dir := filepath.Join(c.dir, partsDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the cache directory: %w", err)
	}
	// Windows can rename an open file only if it was opened through a Root.
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("writing to the cache: %w", err)
	}
	defer root.Close()
	f, err := root.OpenFile(s.key(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("writing to the cache: %w", err)
	}
	if !lockPart(f) {
		f.Close()
		if f, err = root.OpenFile("new-"+rand.Text(), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return nil, fmt.Errorf("writing to the cache: %w", err)
		}
		return &part{File: f, own: true}, nil
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	return &part{File: f, size: info.Size()}, nil
}

// lockPart locks a partial download for this process. It returns false if another process holds the lock. It also
// returns false if another process has finished and moved the file since f was opened, because nobody may change a
// finished file.
func lockPart(f *os.File) bool {
	if hostos.TryLock(f) != nil {
		return false
	}
	opened, err := f.Stat()
	named, nerr := os.Lstat(f.Name())
	return err == nil && nerr == nil && os.SameFile(opened, named)
}

func (p *part) restart() error {
	p.size = 0
	return p.Truncate(0)
}

func (p *part) close() {
	if p.own && !p.kept || p.size == 0 && !p.kept {
		_ = os.Remove(p.Name()) // an empty file is of no use to the next download
	}
	_ = p.Close()
}
