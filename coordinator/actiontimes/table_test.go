package actiontimes

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
)

func someTimes(n int, micros int64) (times []*gavelv1.RunTime) {
	for i := range n {
		times = append(times, &gavelv1.RunTime{Id: binary.BigEndian.AppendUint64(make([]byte, 8), uint64(i)), MeanMicros: micros})
	}
	return times
}

func TestTimesOutlastARestartAndDamageOnlyLosesThem(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "run-times"), slog.New(slog.DiscardHandler)
	table := Open(path, log)
	table.put("a", someTimes(3, 1))
	table.put("a", someTimes(1, 2))
	if err := table.save(); err != nil {
		t.Fatal(err)
	}
	if got := Open(path, log).list("a"); len(got) != 3 || got[2].MeanMicros != 2 {
		t.Errorf("after a restart the times are %v, want three with the replaced one last", got)
	}
	if err := os.WriteFile(path, []byte("\xff damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := Open(path, log).list("a"); got != nil {
		t.Errorf("a damaged file gives %v", got)
	}
}

func TestLargeGroupsPushOutNoSmallOne(t *testing.T) {
	var table Table
	table.put("small", someTimes(100, 1))
	many := someTimes(maxPerGroup+1, 1)
	for i := range maxInAll/maxPerGroup + 1 {
		table.put(fmt.Sprint("large", i), many)
	}
	total := 0
	for name := range table.groups {
		total += len(table.list(name))
	}
	if small := len(table.list("small")); small != 100 || total > maxInAll || total != table.count {
		t.Errorf("the small group has %d times, and all have %d, counted as %d", small, total, table.count)
	}
}

func FuzzLoad(f *testing.F) {
	raw, _ := proto.Marshal(&gavelv1.SavedRunTimes{Groups: map[string]*gavelv1.RunTimeList{"a": {Times: someTimes(2, 1)}, "b": nil}})
	f.Add(raw)
	f.Fuzz(func(t *testing.T, raw []byte) {
		var table Table
		_ = table.load(raw)
		for name := range table.groups {
			for _, one := range table.list(name) {
				if len(one.Id) != 16 || proto.Size(one) > 100 {
					t.Errorf("the table has taken %v", one)
				}
			}
		}
	})
}
