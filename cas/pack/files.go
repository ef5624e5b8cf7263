package pack

import (
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// files are the packs that were read lately. They are closed after openFor, so that removed ones give
// their space back.
type files struct {
	mu   sync.RWMutex
	open map[uint64]*openPack // guarded by mu
	held atomic.Int64         // bytes that they may have in memory
}

type openPack struct {
	file    *os.File
	size    int64
	reads   atomic.Int64
	content atomic.Pointer[[]byte] // all of it, once it was read often
}

// read fills b from a pack. The error is io.EOF if the pack is too short.
func (f *files) read(pack uint64, path func(uint64) string, b []byte, offset int64) error {
	f.mu.RLock()
	if p, ok := f.open[pack]; ok {
		defer f.mu.RUnlock()
		return f.readOpen(p, b, offset)
	}
	f.mu.RUnlock()
	file, err := os.Open(path(pack))
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil {
		_, err = file.ReadAt(b, offset)
	}
	if err != nil || !f.keep(pack, &openPack{file: file, size: info.Size()}) {
		file.Close()
	}
	return err
}

func (f *files) readOpen(p *openPack, b []byte, offset int64) error {
	if content := p.content.Load(); content != nil {
		if copy(b, (*content)[min(offset, p.size):]) < len(b) {
			return io.EOF
		}
		return nil
	}
	if p.reads.Add(1) == 1+p.size/readCostBytes && f.held.Add(p.size) <= maxHeldBytes {
		content := make([]byte, p.size)
		if _, err := p.file.ReadAt(content, 0); err == nil { // an error may concern other blobs
			p.content.Store(&content)
		}
	}
	_, err := p.file.ReadAt(b, offset)
	return err
}

// keep reports whether a pack stays open.
func (f *files) keep(pack uint64, p *openPack) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open == nil {
		f.open = map[uint64]*openPack{}
		time.AfterFunc(openFor, f.closeAll)
	}
	if f.open[pack] != nil || len(f.open) >= maxOpenPacks {
		return false
	}
	f.open[pack] = p
	return true
}

func (f *files) closeAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.open {
		p.file.Close() // it was only read
	}
	f.open = nil
	f.held.Store(0)
}
