package webui

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/systeminfo"
	"github.com/chromedp/chromedp"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/farmtest"
	"gavel/verify/logleaves"
)

// processorSeconds starts a count of the time of all the browser's processes, and returns what reads it.
func (b *tab) processorSeconds() func() float64 {
	read := func() map[int64]float64 {
		all, err := chromedp.CallBrowser(b.ctx, systeminfo.GetProcessInfo, struct{}{})
		succeed(b.t, err)
		seconds := map[int64]float64{}
		for _, p := range all.ProcessInfo {
			seconds[p.ID] = p.CPUTime
		}
		return seconds
	}
	before := read()
	return func() (sum float64) {
		for id, seconds := range read() {
			sum += seconds - before[id]
		}
		return sum
	}
}

// BenchmarkReplay audits a served log of 1,000 builds with gavel audit and in a new tab, in turns. The
// browser's processor time includes loading the page and compiling the checker. The ratio has no bound.
func BenchmarkReplay(b *testing.B) {
	browser := startBrowser(b)
	address, dir := serveLog(b, audittest.Options{Builds: 1000, Seed: 1})
	var command time.Duration
	var page float64
	for b.Loop() {
		tab := newTab(b, browser)
		c := farmtest.Play(b.Context(), "audit", "--fresh", "--url", address, "--genesis", filepath.Join(dir, logleaves.GenesisPath))
		c.Env = append(c.Environ(), "GOGC=") // as a user runs it; the Makefile sets it
		want, err := c.Output()
		succeed(b, err)
		command += c.ProcessState.UserTime() + c.ProcessState.SystemTime()

		used := tab.processorSeconds()
		tab.open(address + "/check#audit")
		counts, _, _ := strings.Cut(string(want), "no violation found") // the page was given no id, and adds a warning
		if got := tab.checked("genuine"); !strings.HasPrefix(strings.TrimSpace(got), counts) {
			b.Fatalf("the page says\n%s\nbut gavel audit says\n%s", got, want)
		}
		page += used()
	}
	b.ReportMetric(0, "ns/op") // of both
	b.ReportMetric(page/command.Seconds(), "x-gavel-audit")
	b.ReportMetric(page/float64(b.N), "browser-s")
	b.ReportMetric(command.Seconds()/float64(b.N), "audit-s")
}
