package bazelruns

import (
	"bytes"
	"context"
	"slices"
	"sync"
)

// memory implements table in memory. Its rows are lost when the process ends.
type memory struct {
	mu   sync.Mutex
	rows []memoryRow // sorted by key; guarded by mu
}

type memoryRow struct{ key, content []byte }

func (m *memory) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(m.rows, key, func(r memoryRow, key []byte) int { return bytes.Compare(r.key, key) })
}

func (m *memory) put(keys, contents [][]byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, key := range keys {
		if at, found := m.find(key); found {
			m.rows[at].content = contents[i]
		} else {
			m.rows = slices.Insert(m.rows, at, memoryRow{key, contents[i]})
		}
	}
	return nil
}

func (m *memory) spread(context.Context, [][]byte) {}

func (m *memory) scan(_ context.Context, prefix []byte, visit func(key, content []byte)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for at, _ := m.find(prefix); at < len(m.rows) && bytes.HasPrefix(m.rows[at].key, prefix); at++ {
		visit(m.rows[at].key, m.rows[at].content)
	}
	return nil
}

func (m *memory) remove(keys [][]byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range keys {
		if at, found := m.find(key); found {
			m.rows = slices.Delete(m.rows, at, at+1)
		}
	}
	return nil
}
