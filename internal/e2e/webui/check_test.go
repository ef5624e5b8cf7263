package webui

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"gavel/internal/proof/check"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	checking "gavel/verify/page"
	"gavel/verify/tlog"
)

const maxCheckerBytes = 6_000_000 // of the page as it is sent

var unnamed = "Not verified: " + headline.Unnamed.String()

func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// checked waits for the end of a check, which must have this state and say these things. It returns the
// report in the form that the commands print.
func (b *tab) checked(state string, says ...string) string {
	b.t.Helper()
	b.until(`document.querySelector("#result[data-state]")`)
	got := eval[string](b, `new Promise(done => {
		const look = () => result.dataset.state !== "busy" && done(result.dataset.state);
		new MutationObserver(look).observe(result, {attributes: true});
		look();
	})`)
	text := eval[string](b, `result.textContent`)
	if got != state || slices.ContainsFunc(says, func(s string) bool { return !strings.Contains(text, s) }) {
		b.t.Fatalf("the check ended as %s, want %s and %q:\n%s", got, state, says, text)
	}
	return eval[string](b, `delete result.dataset.state,
		[...report.querySelectorAll("p, h3, li")].map(e => (e.matches("li") ? "  - " : "") + e.textContent + "\n").join("")`)
}

// saysAs compares a report of the page with what a command prints.
func saysAs(t testing.TB, report string, args ...string) {
	t.Helper()
	if _, want, stderr := farmtest.Call(t.Context(), args...); strings.TrimSpace(report) != strings.TrimSpace(want) {
		t.Errorf("the page says\n%s\nbut gavel %s says\n%s%s", report, args[0], want, stderr)
	}
}

// serveLog serves the checking page beside a log with builds of all lanes and verdicts, after the changes.
func serveLog(t testing.TB, o audittest.Options, changes ...func(testing.TB, *audittest.Served)) (address, dir string) {
	t.Helper()
	_, err := checking.Bytes()
	succeed(t, err)
	w, err := audittest.New(o)
	succeed(t, err)
	log, err := w.Serve()
	succeed(t, err)
	for _, change := range changes {
		change(t, log)
	}
	dir = t.TempDir()
	succeed(t, log.Write(dir))
	mux := http.NewServeMux()
	mux.Handle("/", tlog.Handler(dir))
	mux.Handle("/check", checking.Handler())
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL, dir
}

// forgeLastDraw replaces the signature of the last draw of seats with the group's for another message.
// Browsers check these signatures with arithmetic of their own.
func forgeLastDraw(t testing.TB, log *audittest.Served) {
	for i, entry := range slices.Backward(log.Entries) {
		var batch build.Batch
		if wire.Decode(entry.Data, &batch) != nil {
			continue
		}
		for j := range batch.Commands {
			m, draw := &batch.Commands[j], new(build.Beacon)
			if m.Type == build.TypeBeacon && build.Code(entry.Codes[j]) == build.Done && wire.Decode(m.Payload, draw) == nil && draw.Purpose == build.PurposeSeats {
				draw.Signature = log.World.GroupSign([]byte("another draw"))
				m.Payload = wire.Encode(draw)
				log.Entries[i].Data = wire.Encode(&batch)
				log.Rechain()
				succeed(t, log.Derive())
				return
			}
		}
	}
	t.Fatal("the log has no draw of seats")
}

// changeByte changes one byte of the first file that matches. It returns the file's name, and a function
// that changes the byte back.
func changeByte(t *testing.T, pattern string) (name string, undo func()) {
	t.Helper()
	paths, _ := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	flip := func() {
		raw, err := os.ReadFile(paths[0])
		succeed(t, err)
		raw[len(raw)/2] ^= 1
		succeed(t, os.WriteFile(paths[0], raw, 0o644))
	}
	flip()
	return filepath.Base(paths[0]), sync.OnceFunc(flip)
}

func (s *scene) proofIsChecked(t *testing.T) {
	_, err := checking.Bytes()
	succeed(t, err)
	b := s.loggedIn(t)
	b.open(s.url + "/build/" + s.agreed)
	b.press(`a[href^="/check#build="]`, "")
	// A build without earlier steps has no graph, and the page cannot tell that from a missing one.
	b.checked("unconfirmed", "Genuine, but "+headline.LastStepOnly, "build "+s.agreed, "of the log, under a checkpoint", "the summary agrees with the transcript",
		"signed a provenance for it", "claimed by the signers:", "To be sure of the farm, enter its id")
	size := eval[int](b, `performance.getEntriesByType("navigation")[0].encodedBodySize`)
	t.Logf("the page was sent in %d bytes", size)
	if size == 0 || size >= maxCheckerBytes {
		t.Errorf("want less than %d", maxCheckerBytes)
	}
	b.controlsHaveNames("a result")
	b.enter("validators", "9")
	b.checked("rejected", headline.TooFew.String(), "in this build")
	b.enter("validators", "")
	b.checked("unconfirmed", headline.LastStepOnly, "The count is")
	b.press("#cluster", strings.Repeat("0", 64))
	b.press("#check-build button", "")
	b.checked("rejected", "Not from the farm that you trust")
	eval[string](b, fmt.Sprintf(`cluster.value = %q`, markupLine))
	b.press("#check-build button", "")
	b.checked("unusable", markupLine)
	b.staysText()
}

func (s *scene) changedLogIsNamed(t *testing.T) {
	longtest.Long(t)
	b := newTab(t, s.browser)
	name, undo := changeByte(t, filepath.Join(s.farm.Dir, "coordinator-1", "tlog", "vsa", s.agreed+"*"))
	defer undo()
	farmtest.Eventually(t, func() bool {
		_, out, _ := farmtest.Call(t.Context(), "audit", "--fresh", "--url", s.url)
		return strings.Contains(out, name)
	}, "the farm did not publish the build's epoch")
	b.open(s.url + "/check#audit")
	b.checked("tampered", "VIOLATIONS", "vsa/"+name)
	undo()
	b.press("#check-audit button", "")
	b.checked("genuine", "The log is correct")
	b.shows("#count", " leaves, ")

	// This log stands still, so the page must say exactly what the command says.
	var first string // a transcript that the replay reaches before it stops at the forged draw
	address, dir := serveLog(t, audittest.Options{Seed: 8}, forgeLastDraw, func(_ testing.TB, log *audittest.Served) {
		at := slices.IndexFunc(log.Items, func(item raftfsm.Item) bool { return item.Certified != nil })
		first = logleaves.TranscriptPath(log.Items[at].Certified.Transcript)
	})
	name, _ = changeByte(t, filepath.Join(dir, first))
	changeByte(t, filepath.Join(dir, "tile", "entries", "*", "*"))
	eval[string](b, fmt.Sprintf(`document.querySelector("#farm").value = %q`, address))
	b.press("#check-audit button", "")
	saysAs(t, b.checked("tampered", "transcript/"+name, "tile/", "(beacon) signature"), "audit", "--fresh", "--url", address)
}

func (s *scene) savedPageChecks(t *testing.T) {
	longtest.Long(t)
	answer, err := http.Get(s.url + "/check")
	succeed(t, err)
	defer func() { _ = answer.Body.Close() }()
	served, err := io.ReadAll(answer.Body)
	succeed(t, err)
	if written, err := checking.Bytes(); err != nil || !slices.Equal(served, written) {
		t.Fatalf("the farm serves another page than gavel-verify writes: %v", err)
	}
	dir := t.TempDir()
	saved, file, other := filepath.Join(dir, checking.FileName), filepath.Join(dir, "binary"), filepath.Join(dir, markupName)
	for path, content := range map[string][]byte{saved: served, file: []byte("a\x00b"), other: []byte("a\x00c")} {
		succeed(t, os.WriteFile(path, content, 0o644))
	}
	parts, _ := filepath.Glob(filepath.Join(s.farm.Dir, "attestations", s.agreed, "*"))
	if len(parts) == 0 {
		t.Fatal("gavel submit saved no attestations")
	}

	b := newTab(t, s.browser)
	b.setOffline(true)
	b.open("file://" + saved)
	if eval[bool](b, fmt.Sprintf(`fetch(%q).then(() => true, () => false)`, s.url+"/checkpoint")) {
		t.Fatal("the tab is not offline")
	}
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#choose"), append(parts, file)))
	saysAs(t, headline.Unnamed.Refusal()+": "+file+"\n"+b.checked("rejected", unnamed, "binary", "sh build.sh"), "verify", filepath.Join(filepath.Dir(parts[0]), "summary.sigstore.json"), file)
	b.drop(other)
	b.checked("tampered", markupName, "no subject has")
	b.staysText()
	worker := parts[slices.IndexFunc(parts, func(p string) bool {
		return strings.HasPrefix(filepath.Base(p), "worker-") && strings.HasSuffix(p, ".pub")
	})]
	b.press("#forget", "")
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#choose"), []string{worker, strings.TrimSuffix(worker, ".pub") + ".sigstore.json"}))
	b.checked("rejected", "without a file")
	b.drop(file)
	b.checked("rejected", "only its signer's word", "binary")

	// With a network, and without a login, it checks what the log shows of a build.
	b.setOffline(false)
	b.press("#farm", s.url)
	b.press("#build-id", s.agreed[:8])
	if report := b.checked("unconfirmed", headline.LastStepOnly, "their statements are missing"); strings.Contains(report, "signed a provenance for it") {
		t.Errorf("a stranger got the workers' statements:\n%s", report)
	}
}

// proofIsDropped checks proofs with a saved page and no network.
func (s *scene) proofIsDropped(t *testing.T) {
	longtest.Long(t)
	f, dir := prooftest.New(t), t.TempDir()
	write := func(name string, content []byte, err error) string {
		succeed(t, errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o644)))
		return filepath.Join(dir, name)
	}
	compiled := f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{In: prooftest.Files{markupName: "source"}, Out: prooftest.Files{"bazel-out/a.o": "A"}})
	// Nine steps side by side and a chain of nine do not fit into the picture.
	var tasks []prooftest.Task
	objects := prooftest.Files{"bazel-out/a.o": "A", "bazel-out/chain": "link 9"}
	for i := range 9 {
		object, content := fmt.Sprintf("bazel-out/%d.o", i), fmt.Sprint("object ", i)
		objects[object] = content
		tasks = append(tasks, prooftest.Task{In: prooftest.Files{"a.c": "a"}, Out: prooftest.Files{object: content}},
			prooftest.Task{In: prooftest.Files{"chain": fmt.Sprint("link ", i)}, Out: prooftest.Files{"bazel-out/chain": fmt.Sprint("link ", i+1)}})
	}
	f.Shift(audittest.Script{Validators: 2}, false, append(tasks, prooftest.Task{In: objects, Out: prooftest.Files{"bazel-out/app": "app"}})...)
	p := check.Narrow(f.All(), sha256.Sum256([]byte("app")))
	raw, err := lineage.Encode(p)
	proof, file := write("app.proof", raw, err), write("app", []byte("app"), nil)
	page, err := checking.Bytes()

	b := newTab(t, s.browser)
	b.setOffline(true)
	b.open("file://" + write(checking.FileName, page, err))
	b.drop(proof)
	b.checked("unusable", "the file that the proof is for is missing")
	b.drop(file)
	b.checked("rejected", unnamed)
	eval[string](b, fmt.Sprintf(`cluster.value = "%x"`, f.World.Cluster))
	b.drop(file)
	r := check.Proof(p, p.File, check.Options{Cluster: &f.World.Cluster})
	_, want, _ := strings.Cut(r.Brief("app")+r.String(), "\n")
	if got := b.checked("genuine", "in 20 steps", markupName); got != want {
		t.Errorf("the page says\n%s\nbut the commands say\n%s", got, want)
	}
	b.do(chromedp.EmulateViewport(390, 844))
	b.shows("#picture .folded", "6 more steps")
	b.shows("#picture .folded ~ .folded", "10 more steps")
	b.press("#picture .folded ~ .folded", "")
	b.shows("#chosen", "make bazel-out/8.o")
	b.press("#picture .sources", "")
	b.shows("#chosen", markupName)
	b.until(`document.documentElement.scrollWidth <= 390 &&
		[...picture.querySelectorAll(".box")].every(box => box.getBBox().width <= box.firstChild.getBBox().width)`)
	b.staysText()
	_, err = f.World.Challenge(compiled, audittest.FindsOther)
	b.drop(write("status.json", f.All().Status, err))
	b.checked("rejected", "Withdrawn by the farm", "bazel-out/a.o", "was withdrawn")
	raw[len(raw)/2] ^= 1
	b.drop(write("changed.proof", raw, nil))
	b.checked("tampered", "Tampered with", "its checksum is wrong")
}

// droppedFileIsLookedUp drops files without a proof on the farm's page.
func (s *scene) droppedFileIsLookedUp(t *testing.T) {
	s.farm.Submit(`mkdir out; printf half > out/half; exit 3`).Report(farmtest.AnyExit)
	dropped := func(b *tab, content string) {
		path := filepath.Join(t.TempDir(), markupName)
		succeed(t, os.WriteFile(path, []byte(content), 0o644))
		b.drop(path)
	}
	b := &tab{t, s.shared}
	b.open(s.url + "/check")
	b.shows("#tabs", "Builds")
	dropped(b, "a\x00b")
	b.checked("genuine", "2 source files", "sh build.sh", "reproduced by", "src/"+markupName)
	b.controlsHaveNames("a picture")
	b.staysText()
	b.enter("validators", "9")
	b.checked("rejected", headline.TooFew.String())
	b.enter("validators", "")
	b.checked("genuine", "The count is")
	dropped(b, "half")
	b.checked("failed", "Genuine record of a failed build", "sh build.sh")
	dropped(b, "changed")
	b.checked("unknown", "Unknown file")

	// Other readers get only what the log shows.
	key := filepath.Join(t.TempDir(), "stranger")
	if code, _, said := farmtest.Call(t.Context(), "keys", "new", key); code != 0 {
		t.Fatal(said)
	}
	s.farm.Cli(0, "account", "open", "stranger", "--key", key)
	for _, other := range []*tab{newTab(t, s.browser), s.loggedIn(t, "--key", key)} {
		other.open(s.url + "/check")
		dropped(other, "a\x00b")
		other.checked("rejected", "Only the last step was checked")
		if text := eval[string](other, "result.textContent"); strings.Contains(text, "build.sh") {
			t.Errorf("a stranger sees the command:\n%s", text)
		}
	}
}

func (b *tab) setOffline(offline bool) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, network.EmulateNetworkConditionsByRule, network.EmulateNetworkConditionsByRuleParams{
		MatchedNetworkConditions: []*network.Conditions{{Offline: offline, DownloadThroughput: -1, UploadThroughput: -1}},
	})
	succeed(b.t, err)
}

// enter replaces the text of a field, and presses Enter.
func (b *tab) enter(id, text string) {
	b.t.Helper()
	eval[string](b, fmt.Sprintf(`document.getElementById(%q).value = ""`, id))
	b.press("#"+id, text)
}

// drop drags files or folders onto the page.
func (b *tab) drop(paths ...string) {
	b.t.Helper()
	for _, step := range []input.DispatchDragEventType{"dragEnter", "dragOver", "drop"} {
		_, err := chromedp.Call(b.ctx, input.DispatchDragEvent, input.DispatchDragEventParams{
			Type: step, X: 20, Y: 20, Data: &input.DragData{Items: []*input.DragDataItem{}, Files: paths, DragOperationsMask: 1},
		})
		succeed(b.t, err)
	}
}

// pendingIsSaid drops a file whose step has no verdict. A real farm gives that answer only for a moment.
func (s *scene) pendingIsSaid(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/check", checking.Handler())
	mux.HandleFunc("/check/file/", func(out http.ResponseWriter, _ *http.Request) { out.WriteHeader(http.StatusConflict) })
	farm := httptest.NewServer(mux)
	defer farm.Close()
	file := filepath.Join(t.TempDir(), "app")
	succeed(t, os.WriteFile(file, []byte("app"), 0o644))
	b := &tab{t, s.shared}
	b.open(farm.URL + "/check")
	b.drop(file)
	b.shows("#result", "The verdict is pending")
}
