package samplebuilds

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"time"

	"gavel/api/action"
)

// rowLine is the header line that action.RowLog.Append writes before the text of each action.
const (
	rowPrefix = "gavel: action "
	rowLine   = rowPrefix + "%d took %d ms and printed %d bytes (%08x)\n"
)

// ReadRowLogs splits the log of a shift (a build that runs many short actions) into the logs of its actions, keyed by
// each action's index. The result `last` is the index of the last action in the log, or -1. An action whose text is
// incomplete is skipped. So is text between actions, such as a note that another worker restarted the shift.
func ReadRowLogs(log []byte) (found map[int]action.RowLog, last int) {
	found, last = make(map[int]action.RowLog), -1
	for {
		begin := bytes.Index(log, []byte(rowPrefix))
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
		if _, err := fmt.Sscanf(head, rowLine, &row, &ms, &size, &sum); err != nil || size < 0 || row < 0 || row >= action.MaxRows {
			continue // this line is not a row's header
		}
		last = row
		delete(found, row) // drop the text of an earlier try
		if size >= len(log) || crc32.ChecksumIEEE(append(fmt.Append(nil, row, ms), log[:size]...)) != sum {
			continue // a part of the log is missing here
		}
		found[row] = action.RowLog{Took: time.Duration(ms) * time.Millisecond, Text: log[:size]}
		log = log[size+1:]
	}
}
