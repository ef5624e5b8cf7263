package grpctuning

import (
	"math/bits"
	"sync"
)

// smallest and largest are the base-2 logarithms of the smallest and largest buffer size. Larger buffers are not
// pooled.
const smallest, largest = 8, 22

var pool buffers

// buffers implements mem.BufferPool. gRPC writes every byte of a buffer before it reads it.
type buffers [largest + 1]sync.Pool

func (p *buffers) Get(length int) *[]byte {
	power := max(bits.Len(uint(max(length, 1)-1)), smallest)
	if power > largest {
		b := make([]byte, length)
		return &b
	}
	if b, ok := p[power].Get().(*[]byte); ok {
		*b = (*b)[:length]
		return b
	}
	b := make([]byte, length, 1<<power)
	return &b
}

func (p *buffers) Put(b *[]byte) {
	if power := bits.Len(uint(cap(*b))) - 1; power >= smallest && power <= largest {
		p[power].Put(b)
	}
}
