package buildevents

import (
	"bytes"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm/wire"
)

const (
	// headBytes is how much of Bazel's console output is sent while Bazel runs. Of the remaining output only the last
	// tailBytes are kept and sent at the end, because Bazel prints its errors last.
	headBytes = 1 << 20
	tailBytes = 256 << 10
	// partBytes limits the console text in one note, and the length of a line. MaxSealedBytes is that limit plus the
	// overhead of encryption.
	partBytes      = 32 << 10
	MaxSealedBytes = partBytes + 64
	// eagerParts is how many parts (chunks) of Bazel's console output are sent as soon as Bazel prints them. Each later
	// part waits until it has gatheredBytes bytes, because a web page must decrypt each part separately. maxParts limits
	// the work for a forged console output; a genuine one has fewer parts.
	eagerParts    = 200
	gatheredBytes = 8 << 10
	maxParts      = 2000
	// partsPerEvent is how many sequence numbers each of Bazel's events reserves for the parts (chunks) of its console
	// output. It is more than the number of parts that headBytes and tailBytes of text make if they are sent at once. So an
	// event's numbers never run into those of the next event.
	partsPerEvent = 1 << 8
)

// Key is the public key to which Bazel's console output is encrypted. It is a log key, the same key that encrypts build
// logs.
type Key struct {
	Public [32]byte
	Order  []byte // the standing order that has this key; nil for an account's own
}

// console collects Bazel's console output in whole lines, redacts secrets, and emits it as encrypted notes.
type console struct {
	key        *Key
	invocation string
	take       func(*gavelv1.InvocationNote)

	open     [2][]byte // the lines of both streams that have not ended
	withhold [2]redactor
	next     int64 // the sequence number of the next part
	parts    int   // that were sent
	head     int   // bytes of the head, sent or not
	gathered []byte
	tail     []byte
	shortens bool // text before the tail is lost
}

func (c *console) write(sequence int64, streams ...[]byte) {
	if c.key == nil {
		return
	}
	c.next = sequence * partsPerEvent
	var text []byte
	for i, stream := range streams {
		for line := range bytes.Lines(stream) {
			line, ended := bytes.CutSuffix(line, []byte("\n"))
			c.open[i] = append(c.open[i], line[:min(len(line), partBytes-len(c.open[i]))]...)
			if ended {
				text = c.endLine(text, i)
			}
		}
	}
	c.add(text)
}

// endLine redacts the buffered line of a stream, appends it to text, and clears the buffer.
func (c *console) endLine(text []byte, stream int) []byte {
	text = append(text, c.withhold[stream].redactLine(c.open[stream])...)
	c.open[stream] = c.open[stream][:0]
	return text
}

func (c *console) add(text []byte) {
	head := min(len(text), headBytes-c.head)
	c.head, c.gathered, c.tail = c.head+head, append(c.gathered, text[:head]...), append(c.tail, text[head:]...)
	if c.parts < eagerParts || len(c.gathered) >= gatheredBytes {
		c.send(c.gathered)
		c.gathered = nil
	}
	if over := len(c.tail) - tailBytes; over > 0 {
		c.tail, c.shortens = c.tail[over:], true
	}
}

func (c *console) close() {
	for i := range c.open {
		if len(c.open[i]) > 0 {
			c.add(c.endLine(nil, i))
		}
	}
	c.send(c.gathered)
	if c.shortens {
		c.send([]byte("\n[gavel has left out the middle of this console]\n"))
	}
	c.send(c.tail)
}

func (c *console) send(text []byte) {
	for part := range slices.Chunk(text, partBytes) {
		sealed, err := seal.Stream(c.key.Public, partContext(c.invocation, c.next), part)
		if err != nil {
			return // the key is none, and builds fail with that message
		}
		c.take(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_CONSOLE, Console: sealed, Order: c.key.Order, Sequence: c.next})
		c.next, c.parts = c.next+1, c.parts+1
	}
}

// partContext returns the hash to which a console part's encryption is bound, so that the part cannot be decrypted under
// another invocation or sequence number.
func partContext(invocation string, sequence int64) [32]byte {
	return wire.NewHasher("console").Text(invocation).I64(sequence).Sum()
}

// cursorUp is the ANSI sequence with which Bazel begins to erase a line of its progress bar on a terminal.
var cursorUp = []byte("\x1b[1A")

// OpenConsole decrypts and joins the parts of Bazel's console output. It tries the team key, and then a key derived
// from owner, the account's log key, which may be nil. It drops the lines that Bazel erased.
func OpenConsole(owner *seal.PrivateKey, invocation string, parts []*gavelv1.InvocationNote) (text []byte, _ error) {
	var printed []byte
	for _, n := range parts[max(0, len(parts)-maxParts):] {
		place := partContext(invocation, n.Sequence)
		part, err := seal.OpenStream(buildlog.TeamKey(), place, n.Console)
		if err != nil && owner != nil {
			var key *seal.PrivateKey
			if key, err = buildlog.KeyOf(owner, n.Order); err == nil {
				part, err = seal.OpenStream(key, place, n.Console)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("decrypting the console: %w", err)
		}
		printed = append(printed, part...)
	}
	for i, piece := range bytes.Split(printed, cursorUp) {
		if i > 0 {
			above := max(0, bytes.LastIndexByte(text, '\n'))
			text = text[:bytes.LastIndexByte(text[:above], '\n')+1]
		}
		text = append(text, piece...)
	}
	return text, nil
}
