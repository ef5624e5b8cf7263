package action

import (
	"bytes"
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

// ReadRowLogs splits the log of a shift (a build that runs many short actions) into the logs of its actions, keyed by
// each action's index. The result `last` is the index of the last action in the log, or -1. An action whose text is
// incomplete is skipped. So is text between actions, such as a note that another worker restarted the shift.
func ReadRowLogs(log []byte) (found map[int]RowLog, last int) {
	found, last = make(map[int]RowLog), -1
	for {
		begin := bytes.Index(log, []byte(rowLine[:len("gavel: action ")]))
		if begin < 0 {
			return found, last
		}
		log = log[begin:]
		end := bytes.IndexByte(log, '\n')
		if end < 0 {
			return found, last
		}
		var row, ms, size int
		var sum uint32
		head := string(log[:end+1])
		log = log[end+1:]
		if _, err := fmt.Sscanf(head, rowLine, &row, &ms, &size, &sum); err != nil || size < 0 || row < 0 || row >= MaxRows {
			continue // this line is not a row's header
		}
		last = row
		delete(found, row) // drop the text of an earlier try
		took := time.Duration(ms) * time.Millisecond
		if size >= len(log) || checksum(row, took, log[:size]) != sum {
			continue // a part of the log is missing here
		}
		found[row] = RowLog{took, log[:size]}
		log = log[size+1:]
	}
}
