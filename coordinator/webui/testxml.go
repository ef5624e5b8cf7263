package webui

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"io"
	"path"
	"slices"
	"strings"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/base/lastlogerrors"
)

// failedCase is a failed test case from a JUnit report.
type failedCase struct {
	Name    string
	Message [][]span
}

// testXML returns the report that a test has written, or nil.
func (w *Window) testXML(v *visit, b *gavelv1.Build, row int) []byte {
	left, _ := w.annexOf(v, b, row) // without one, the report may be an output
	files := left.Files
	if m, err := w.manifestOf(v, b); err == nil {
		for _, o := range m.Outputs {
			if row < 0 || strings.HasPrefix(o.Path, action.RowOutputs(row)+"/") {
				files = append(files, o)
			}
		}
	}
	for _, o := range files {
		if path.Base(o.Path) == "test.xml" && o.Size <= maxStreamBytes {
			report, _ := w.blobsFor(v, b).Read(v.Context(), cas.OfSum(o.Digest, int64(o.Size))) // the card does without it
			return report
		}
	}
	return nil
}

// failedCases returns the first few failed cases of a JUnit report, and the number of further ones. It stops at the
// first syntax error in the XML.
func failedCases(report []byte) (cases []failedCase, more int) {
	type fault struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
	d := xml.NewDecoder(bytes.NewReader(bytes.ToValidUTF8(report, []byte("?"))))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	for {
		token, err := d.Token()
		if err != nil {
			return cases, more
		}
		var c struct {
			Class    string  `xml:"classname,attr"`
			Name     string  `xml:"name,attr"`
			Failures []fault `xml:"failure"`
			Errors   []fault `xml:"error"`
		}
		if start, ok := token.(xml.StartElement); !ok || start.Name.Local != "testcase" || d.DecodeElement(&c, &start) != nil {
			continue
		}
		faults := slices.Concat(c.Failures, c.Errors)
		switch {
		case len(faults) == 0:
		case c.Class == "" && strings.HasPrefix(faults[0].Message, "exited with error code"): // Bazel's stand-in for a report
		case len(cases) == maxCases:
			more++
		default:
			text := cmp.Or(strings.TrimSpace(faults[0].Text), faults[0].Message)
			lines := lastlogerrors.In([]byte(text))
			if !slices.ContainsFunc(lines, lastlogerrors.IsError) { // a message begins with its point
				lines = nil
				for i, line := range strings.SplitN(text, "\n", maxCaseLines+2) {
					lines = append(lines, lastlogerrors.Line{Text: line, Number: i + 1})
				}
			}
			if len(lines) > maxCaseLines {
				lines = append(lines[:maxCaseLines], lastlogerrors.Line{Text: "…"})
			}
			cases = append(cases, failedCase{clip(strings.TrimPrefix(c.Class+"."+c.Name, ".")), snippet(lines)})
		}
	}
}
