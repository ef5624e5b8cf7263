package action

import (
	"fmt"
	"hash/crc32"
	"time"
)

// rowLine is the format of a header line in the log of a shift (a build that runs many short actions). One such line
// precedes the text that each action printed, and gives the length of that text.
const rowLine = "gavel: action %d took %d ms and printed %d bytes (%08x)\n"

// RowLog holds the run time and the printed text of one action in a shift (a build that runs many short actions).
type RowLog struct {
	Took time.Duration
	Text []byte
}

// Append adds the text of one action to the log of its shift (a build that runs many short actions). The argument `row`
// is the action's index in the shift.
func (l *RowLog) Append(log []byte, row int) []byte {
	log = fmt.Appendf(log, rowLine, row, l.Took.Milliseconds(), len(l.Text), checksum(row, l.Took, l.Text))
	return append(append(log, l.Text...), '\n')
}

func checksum(row int, took time.Duration, text []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(fmt.Append(nil, row, took.Milliseconds())), crc32.IEEETable, text)
}
