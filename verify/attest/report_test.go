package attest

import (
	"bytes"
	"os"
	"reflect"
	"testing"
)

func TestASummaryIsReportedAsProtobufReadsIt(t *testing.T) {
	raw, err := os.ReadFile("testdata/summary.json")
	if err != nil {
		t.Fatal(err)
	}
	raw = bytes.TrimSpace(raw)
	own := parseOwnSummary(raw)
	general, err := parseAnyStatement(raw)
	if own == nil || err != nil {
		t.Fatal(own, err)
	}
	for _, f := range own.summary.Subjects {
		var reports []*Report
		for _, st := range []*parsedStatement{own, general} {
			names, _ := matchSubject(st, f.SHA256)
			reports = append(reports, newReport(st, names, f.SHA256, [32]byte{}))
		}
		if !reflect.DeepEqual(reports[0], reports[1]) {
			t.Errorf("got %+v, want %+v", reports[0], reports[1])
		}
	}
}
