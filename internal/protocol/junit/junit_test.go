package junit

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode"
)

const sample = `<?xml version="1.0" encoding="UTF-8"?>
<testsuites tests="99"><testsuite name="a" tests="4">
<testcase classname="pkg" name="TestOK"><system-out>a & b &#27;[0m</system-out></testcase>
<testcase classname="pkg" name="TestBad"><failure message="x"/><failure/></testcase>
<testsuite><testcase name="Größe"><error/></testcase></testsuite>
<testcase name="later"><skipped/></testcase><testcase name="off" status="notrun"/>
</testsuite><testsuite tests="3" failures="1"/></testsuites>`

func TestReportsAsToolsSaveThem(t *testing.T) {
	wide := []byte{0xff, 0xfe}
	var latin []byte
	for _, r := range strings.Replace(sample, "UTF-8", "UTF-16", 1) {
		wide = append(wide, byte(r), 0)
	}
	for _, r := range strings.Replace(sample, "UTF-8", "ISO-8859-1", 1) {
		latin = append(latin, byte(r))
	}
	want := Counts{Total: 8, Failed: 3, Skipped: 2, Failing: []string{"pkg.TestBad", "Größe"}}
	for _, text := range []string{sample, "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n"), strings.Replace(sample, "&#27;", "\x1b", 1), string(wide), string(latin),
		strings.Replace(sample, `"1.0"`, `"1.1"`, 1), strings.Replace(sample, "UTF-8", "ISO-8859-1", 1), "\n" + sample, sample[strings.Index(sample, "<testsuites"):],
	} {
		if got, err := Read([]byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%.60q: %+v, %v", text, got, err)
		}
	}
}

func TestASuiteFailsOutsideItsCases(t *testing.T) {
	for text, want := range map[string]Counts{
		`<testsuite errors="1"><testcase name="a"/></testsuite>`:                                       {Total: 1, Failed: 1},
		`<testsuite><testcase name="a"/><error message="teardown"/></testsuite>`:                       {Total: 1, Failed: 1},
		`<testsuites errors="2"><testsuite><testcase name="a"/></testsuite></testsuites>`:              {Total: 2, Failed: 2},
		`<testsuites failures="1"><testsuite failures="1"><testcase/></testsuite></testsuites>`:        {Total: 1, Failed: 1},
		`<testsuite failures="0" errors="0"><testcase name="a"><flakyFailure/></testcase></testsuite>`: {Total: 1},
	} {
		if got, err := Read([]byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v; want %+v", text, got, err, want)
		}
	}
}

// A case with status="fail" and no child counted as passed, and a test that passed on its second try as failed.
func TestOnlyATestWhoseLastTryFailsUnexpectedlyHasFailed(t *testing.T) {
	const bad, good = `<testcase classname="p" name="a"><failure/></testcase>`, `<testcase classname="p" name="a"/>`
	const gotestsum = `<properties><property name="go.version" value="go1.26"/></properties>`
	suite := func(failures string, cases ...string) string {
		return `<testsuite failures="` + failures + `">` + strings.Join(cases, "") + "</testsuite>"
	}
	for name, c := range map[string]struct {
		report        string
		total, failed int
	}{
		"CTest's status":                  {suite("0", `<testcase name="a" status="fail"/><testcase name="b" status="run"/>`), 2, 1},
		"other words":                     {suite("0", `<testcase name="a" status="FAILED"/><testcase name="b" status="error"/><testcase name="c" result="failed"/>`), 3, 3},
		"gotestsum's third try passes":    {`<testsuites failures="2">` + suite("2", gotestsum, bad, bad, good) + "</testsuites>", 1, 0},
		"gotestsum's build error":         {`<testsuites failures="1" errors="1">` + suite("1", gotestsum, bad, good) + "</testsuites>", 1, 1},
		"Mocha's tests with one title":    {suite("1", bad, good), 2, 1},
		"Jest's tests with one title":     {suite("2", `<properties><property name="a"/></properties>`, bad, bad, good), 3, 2},
		"pytest's last rerun fails":       {suite("1", good, bad), 2, 1},
		"every try fails":                 {suite("2", gotestsum, bad, bad), 1, 1},
		"the last try fails":              {suite("2", gotestsum, bad, good, bad), 2, 1},
		"the later try is skipped":        {suite("1", gotestsum, bad, `<testcase classname="p" name="a"><skipped/></testcase>`), 2, 1},
		"another class passes":            {suite("1", gotestsum, bad, `<testcase classname="q" name="a"/>`), 2, 1},
		"another suite passes":            {"<testsuites>" + suite("1", gotestsum, bad) + suite("0", good) + "</testsuites>", 2, 1},
		"cases without names":             {suite("0", gotestsum, "<testcase><error/></testcase><testcase/>"), 2, 1},
		"Surefire's second try passes":    {suite("1", `<testcase name="a"><flakyFailure><stackTrace/></flakyFailure></testcase>`), 1, 0},
		"Surefire's second try fails":     {suite("1", `<testcase name="a"><failure/><rerunFailure/></testcase>`), 1, 1},
		"pytest's xfail":                  {suite("0", `<testcase name="a"><skipped type="pytest.xfail"/></testcase>`), 1, 0},
		"pytest's error after a skip":     {suite("0", `<testcase name="a"><skipped type="pytest.skip"/><error/></testcase>`), 1, 1},
		"Node's todo":                     {suite("1", `<testcase name="a"><skipped type="todo" message="true"/><failure/></testcase>`), 1, 0},
		"Catch2's mayfail":                {suite("0", `<testcase name="a"><skipped message="TEST_CASE tagged with !mayfail"/><failure/></testcase>`), 1, 0},
		"a case below another element":    {suite("0", "<group>", bad, "</group>"), 1, 1},
		"other XML behind a failed suite": {suite("1", bad) + "<coverage/>", 1, 1},
	} {
		if got, err := Read([]byte(c.report)); err != nil || got.Total != c.total || got.Failed != c.failed || len(got.Failing) > c.failed {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestDeclaredEncodings(t *testing.T) {
	for encoding, name := range map[string][2]string{
		"windows-1252": {"\x80", "€"}, "Cp1251": {"\xf2\xe5\xf1\xf2", "тест"}, "Shift_JIS": {"\x95\x5c", "表"}, "GBK": {"\xb2\xe2\xca\xd4", "测试"}, "Klingon": {"\xff", ""},
	} {
		got, err := Read([]byte("<?xml version='1.0' encoding='" + encoding + "'?><testsuite><testcase name='" + name[0] + "'><failure/></testcase></testsuite>"))
		if strings.Join(got.Failing, "") != name[1] || (err != nil) != (name[1] == "") {
			t.Errorf("%s: %+v, %v", encoding, got, err)
		}
	}
}

func TestBadReportsAreErrors(t *testing.T) {
	for _, text := range []string{"", "words", sample[:len(sample)/2], strings.Repeat("<testsuite>", maxDepth+1), strings.Repeat(" ", MaxBytes+1)} {
		if got, err := Read([]byte(text)); err == nil || errors.Is(err, ErrOther) {
			t.Errorf("%.60q: %+v, %v", text, got, err)
		}
	}
	if _, err := Read([]byte("<coverage/>")); !errors.Is(err, ErrOther) {
		t.Errorf("another kind of XML: %v", err)
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte("<testsuite>" + strings.Repeat("<testcase name='a&#10;&#155;b'><error/></testcase>", MaxFailing+1) + "</testsuite>"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		c, _ := Read(raw)
		if c.Failed+c.Skipped > c.Total || len(c.Failing) > min(c.Failed, MaxFailing) || strings.ContainsFunc(strings.Join(c.Failing, ""), unicode.IsControl) {
			t.Errorf("%+v", c)
		}
	})
}
