package diff_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
	"gavel/verify/diff"
)

// Dates must be recognised in all forms that programs and people use. Each line has two times in
// the same form.
func TestDatesInAllForms(t *testing.T) {
	for _, c := range []string{
		`.TH DEMO 1 "November 2026"|.TH DEMO 1 "December 2026"`,
		"Dec 18, 2026 7:34:03 PM|Dec 18, 2026 7:35:17 PM",
		"Dec 18, 2026, 7:34:03\u202fPM|Dec 18, 2026, 7:35:17\u202fPM", // Java since 20
		"2026-12-18_19-34-03|2026-12-18_19-35-17",
		"2026-12-18T193403Z|2026-12-18T193517Z",
		"20261218T193403Z|20261218T193517Z",
		"20261218193403|20261218193517",
		"2026121819340300|2026121819351700", // ISO 9660
		"D:20261218193403+01'00'|D:20261218193517+01'00'",
		"261218193403Z|261218193517Z", // ASN.1
		"12/18/2026|12/19/2026",
		"18/12/2026|19/12/2026",
		"12/18/2026 7:34 PM|12/18/2026 7:35 PM",
		"2026-12-18T19:34:03.123+01:00|2026-12-18T19:35:17.456+01:00",
		"2026-12-18 19:34:03.12 +0100 CET m=+0.0001|2026-12-18 19:35:17.9 +0100 CET m=+0.0002",
		"Fri, 18 Dec 2026 19:34:03 +0100|Fri, 18 Dec 2026 19:35:17 +0100",
		"Fri, 18 Dec 2026 19:34:03 GMT|Sat, 19 Dec 2026 19:34:03 GMT",
		"Friday, 18-Dec-26 19:34:03 GMT|Friday, 18-Dec-26 19:35:17 GMT",
		"Fri Dec 18 19:34:03 2026|Fri Dec 18 19:35:17 2026",
		"Fri Dec 18 2026 19:34:03 GMT+0100 (Central European Standard Time)|Fri Dec 18 2026 19:35:17 GMT+0100 (Central European Standard Time)",
		"[18/Dec/2026:19:34:03 +0000]|[18/Dec/2026:19:35:17 +0000]",
		"Dec 18 19:34:03|Dec 18 19:35:17",
		"18-Dec-2026|19-Dec-2026",
		"18DEC2026|19DEC2026",
		"December 18th, 2026|December 19th, 2026",
		"18.12.2026, 19:34|18.12.2026, 19:35",
		"18. Dezember 2026|19. Dezember 2026",
		"18 décembre 2026|19 décembre 2026",
		"18 de diciembre de 2026|19 de diciembre de 2026",
		"2026年12月18日 19時34分03秒|2026年12月18日 19時35分17秒",
		"令和8年12月18日|令和8年12月19日",
		"2026년 12월 18일|2026년 12월 19일",
		"2026/12/18 19:34:03|2026/12/18 19:35:17",
		"2026/1/8|2026/1/9",
		"2026-W51-5|2026-W51-6",
		"2026W51|2026W52",
		"backup_2026-12-18_19-34-03.tar|backup_2026-12-18_19-35-17.tar",
		"demo-20261218.tar|demo-20261219.tar",
		"1797622443|1797622517",
		"t=1797622443123|t=1797622517456",
		"Copyright (c) 2026 Demo|Copyright (c) 2027 Demo",
		"at 7:34 PM|at 7:35 PM",
		"18 декабря 2026|19 декабря 2026",
		"18 grudnia 2026|19 grudnia 2026",
		"Fri Dec 18 07:34:03 PM UTC 2026|Sat Dec 19 07:34:03 PM UTC 2026",
		"ven. 18 déc. 2026 19:34:03 CET|sam. 19 déc. 2026 19:34:03 CET",
		"Fr 18. Dez 19:34:03 CET 2026|Sa 19. Dez 19:34:03 CET 2026",
		"2026年12月18日 金曜日 19:34:03 JST|2026年12月19日 土曜日 19:34:03 JST",
		"Screenshot 2026-12-18 at 7.34.03 PM.png|Screenshot 2026-12-18 at 7.35.17 PM.png",
		"18/12/26 19:34|19/12/26 19:34",
		"12/18/26|12/19/26",
		"18/12/26|19/12/26",
		"18.12.2026|19.12.2026",
		"2026-352|2026-353",
		"2026-352T19:34:03Z|2026-352T19:35:17Z",
		"20261218|20261219",
		"18 Dec 2026|19 Dec 2026",
		"Fri, 18 Dec 2026 19:34:03 CET|Fri, 18 Dec 2026 19:35:17 CET",
		"Fri Dec  8 19:34:03 2026|Sat Dec  9 19:34:03 2026",
		"18-DEC-2026 19:34:03.12|18-DEC-2026 19:35:17.34",
	} {
		a, b, _ := strings.Cut(c, "|")
		for _, line := range []string{"%", "made % by demo", `{"made": "%", "by": "demo"}`} {
			x, y := strings.Replace(line, "%", a, 1), strings.Replace(line, "%", b, 1)
			if r := explain(t, []byte("first\n"+x+"\n"), []byte("first\n"+y+"\n")); !slices.Equal(causes(r), []diff.Cause{diff.Timestamp}) {
				t.Errorf("%s / %s: %v", x, y, r.Sentence())
			}
		}
	}
}

// Texts that look like dates, but are not.
func TestWhatIsNoDate(t *testing.T) {
	for _, c := range []string{
		"version 1.2.26|version 1.2.27",
		"10.12.20.26|10.12.20.27",
		"passed 12/18/88|passed 12/19/88",
		"ls 12/18/26/a|ls 12/19/26/a",
		"CVE-2026-352 open|CVE-2026-353 open",
		"report 2026-352 is there|report 2026-353 is there",
		"call 20261218 now|call 20261219 now",
		"may 10 users|may 20 users",
		"x = 1103515245|x = 1103515246",
		"at main.go:12:34|at main.go:12:35",
		"ratio 12:34|ratio 12:35",
		"GET 2026 items|GET 2027 items",
		"2026-12-18 19:34:03 GET /a|2026-12-18 19:34:03 PUT /a",
		"ab20261218cd|ab20261219cd",
		"deadline in 30 s|deadline in 31 s",
	} {
		a, b, _ := strings.Cut(c, "|")
		if r := explain(t, []byte("first\n"+a+"\n"), []byte("first\n"+b+"\n")); !slices.Equal(causes(r), []diff.Cause{diff.Unknown}) {
			t.Errorf("%s / %s: %v", a, b, r.Sentence())
		}
	}
}

// Changed code, keys and settings were once called random if they were in hexadecimal or base64,
// or next to a word for random values.
func TestWhatIsNotRandom(t *testing.T) {
	for _, c := range []string{
		":10001000606162636465666768696A6B6C6D6E6F88|:1000100060616263646566676802016B6C6D6E6F88",
		"608060405234801561001057600080fd5b50|608060405234801561001057600080fd5b51",
		`src="data:text/javascript;base64,aWYgKHVzZXIuYWRtaW4gPT0gdHJ1ZSkgeyBzaG93KCkgfTsgY2hlY2soKQ=="|src="data:text/javascript;base64,aWYgKHVzZXIuYWRtaW4gIT0gbnVsbCkgeyBzaG93KCkgfTsgY2hlY2soKQ=="`,
		"0707010000000100008 1a4000000000000000000000001695a2a00|0707010000000100008 1ed000000000000000000000001695a2a00",
		"070701000001000081a400000000000000000000000169552a00|070701000001000081ed00000000000000000000000169552a00",
		"\xed\xab\xee\xdb\x03\x00\x00\x00\x00\x01demo-1.0-1\x00|\xed\xab\xee\xdb\x03\x00\x00\x00\x00\x01demo-1.0-2\x00",
		"mov rax, 0x7fffffff12345678|mov rax, 0x7fffffff12345679",
		"seed = 42|seed = 43",
		"code 554889e5b801000000c3aabb|code 31c0ffc0c3909090f4ebfe1234",
	} {
		a, b, _ := strings.Cut(c, "|")
		if r := explain(t, []byte("first\n"+a+"\n"), []byte("first\n"+b+"\n")); slices.Contains(causes(r), diff.Random) {
			t.Errorf("%s / %s: %v", a, b, r.Sentence())
		}
	}
}

// Commit ids must be recognised wherever programs write them.
func TestCommitIDs(t *testing.T) {
	for _, c := range []string{
		"commit 0a1b2c3d4e5f60718293a4b5c6d7e8f901234567|commit f1b2c3d4e5f60718293a4b5c6d7e8f9012345670",
		"v1.2.3-4-g0a1b2c3|v1.2.3-4-gf1b2c3d",
		"demo 1.2.3+git.0a1b2c3|demo 1.2.3+git.f1b2c3d",
		"build\tvcs.revision=0a1b2c3d4e5f60718293a4b5c6d7e8f901234567|build\tvcs.revision=f1b2c3d4e5f60718293a4b5c6d7e8f9012345670",
		`{"git_commit": "0a1b2c3"}|{"git_commit": "f1b2c3d"}`,
		"https://example.org/demo/commit/0a1b2c3d4e|https://example.org/demo/commit/f1b2c3d4e5",
	} {
		a, b, _ := strings.Cut(c, "|")
		if r := explain(t, []byte("first\n"+a+"\n"), []byte("first\n"+b+"\n")); !slices.Equal(causes(r), []diff.Cause{diff.Commit}) {
			t.Errorf("%s / %s: %v", a, b, r.Sentence())
		}
	}
	both := "v0.0.0-20261218193403-0a1b2c3d4e5f|v0.0.0-20261218193517-f1b2c3d4e5f6"
	a, b, _ := strings.Cut(both, "|")
	if r := explain(t, []byte(a), []byte(b)); !slices.Equal(causes(r), []diff.Cause{diff.Timestamp, diff.Commit}) {
		t.Errorf("%s: %v", both, causes(r))
	}
}

// If lines are in another order and one of them also has another date, both causes must be
// reported.
func TestOrderAndDate(t *testing.T) {
	for name, c := range map[string][2]string{
		"properties": {"#Fri Dec 18 19:34:03 UTC 2026\nname=demo\nuser=dev\nlevel=info\n", "#Fri Dec 18 19:35:17 UTC 2026\nlevel=info\nname=demo\nuser=dev\n"},
		"at the end": {"a=1\nb=2\nc=3\nat 2026-12-18\n", "c=3\na=1\nb=2\nat 2026-12-19\n"},
		"JSON":       {"{\n \"a\": 1,\n \"b\": 2,\n \"at\": \"2026-12-18\"\n}\n", "{\n \"at\": \"2026-12-19\",\n \"b\": 2,\n \"a\": 1\n}\n"},
		"one line":   {`{"at":"2026-12-18","a":1,"b":2}`, `{"b":2,"at":"2026-12-19","a":1}`},
	} {
		r := explain(t, []byte(c[0]), []byte(c[1]))
		got := causes(r)
		slices.Sort(got)
		if !slices.Equal(got, []diff.Cause{diff.Ordering, diff.Timestamp}) {
			t.Errorf("%s: %+v", name, r.Differences[0].Findings)
		}
	}
	d, err := diff.Files(context.Background(), "f", "f", blob([]byte("a\n}\nb\n}\n")), blob([]byte("a\nb\n}\n")), diff.Options{})
	if err != nil || slices.ContainsFunc(d.Findings, func(f diff.Finding) bool { return f.Cause == diff.Ordering }) {
		t.Errorf("a line less is no other order: %+v, %v", d, err)
	}
}

// Long lines with many numbers must not take long.
func TestSlowLines(t *testing.T) {
	longtest.Slow(t)
	side := func(day string) []byte {
		var out strings.Builder
		for i := range 400 {
			out.WriteString(strings.Repeat("lorem ipsum 12 dolor 2026 sit amet ", 110) + "at 2026-12-" + day + strings.Repeat(".", i%7) + "\n")
		}
		return []byte(out.String())
	}
	began := time.Now()
	r := explain(t, side("18"), side("19"))
	t.Logf("%v: %v", time.Since(began), causes(r))
	if !slices.Equal(causes(r), []diff.Cause{diff.Timestamp}) {
		t.Errorf("%v", causes(r))
	}
}
