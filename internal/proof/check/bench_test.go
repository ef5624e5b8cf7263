package check

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
	"gavel/verify/transcript"
)

var proofFile = flag.String("proof", "", "BenchmarkCheck measures this `FILE`, and not a proof of its own")

// thousandSteps is the proof of a program of 1,000 objects, in shifts. Each reads 30 of 200 headers.
func thousandSteps(b *testing.B, shiftRows int) []byte {
	f, objects := newFarm(b), files{}
	tasks := make([]task, 999)
	for i := range tasks {
		name := fmt.Sprintf("p%d/f%d", i/50, i)
		object := "bazel-out/k8-fastbuild/bin/_objs/" + name
		tasks[i] = task{In: files{name + ".cc": name}, Out: files{object + ".o": object, object + ".d": object + ".d"}}
		for h := range 30 {
			header := fmt.Sprintf("include/%d/%d.h", (i/50+h/10)%20, h%10)
			tasks[i].In[header] = header
		}
		objects[object+".o"] = object
	}
	for rows := range slices.Chunk(tasks, shiftRows) {
		f.Shift(twice, false, rows...)
	}
	f.Alone(twice, link(objects))
	return must(lineage.Encode(f.prove("app")))
}

// bare returns the work that no check can do without: one hash of the file and of each record, and for each build the
// signature of its summary, those of its checkpoint, and the group's in one batch.
func bare(p *lineage.Proof, raw []byte) func() {
	g := must(dossier.ReadGenesis(p.Genesis))
	work, records := []func(){}, slices.Concat([][]byte{raw}, p.Blobs)
	farm := must(dossier.OpenFarm(&dossier.Trust{Genesis: g}, p.Status))
	for _, b := range p.Builds {
		records = append(records, b.Summary, b.Transcript, b.Manifest)
		r := farm.Check(b.ID, &dossier.Files{Summary: b.Summary, Transcript: b.Transcript, Manifest: b.Manifest}).Report
		s, payload := r.Bundle.Summary, attest.Payload(r.Bundle.Statement)
		judged := must(transcript.Judge(b.Transcript, s.Transcript, s.Certificate, transcript.Trust{GroupKeys: [][96]byte{s.GroupKey}, Defer: true}))
		var messages [][]byte
		var signatures []beacon.Signature
		for _, x := range judged.Signatures {
			messages, signatures = append(messages, x.Message), append(signatures, x.Signature)
		}
		work = append(work, func() {
			must(0, keys.Verify(r.Bundle.PKIX, payload, r.Bundle.Signature))
			must(0, beacon.VerifyBatch(s.GroupKey, messages, signatures))
			for range 1 + len(r.Log.Cosigners) { // a short text takes as long whether or not it was signed
				_ = wire.VerifySignature(r.Bundle.PKIX, bytes.Repeat([]byte{1}, 128), r.Bundle.Signature)
			}
		})
	}
	return func() {
		for _, record := range records {
			sha256.Sum256(record)
		}
		for _, verify := range work {
			verify()
		}
	}
}

// BenchmarkCheck compares a check with its bare signature checks and hashing, both on one processor. The time of one
// operation is that on all processors.
func BenchmarkCheck(b *testing.B) {
	if *proofFile != "" {
		measure(b, must(os.ReadFile(*proofFile)))
		return
	}
	for _, rows := range []int{4, 20, 200} {
		b.Run(fmt.Sprint("rows", rows), func(b *testing.B) { measure(b, thousandSteps(b, rows)) })
	}
}

func measure(b *testing.B, raw []byte) {
	p := must(lineage.Decode(raw))
	steps, floor := len(passes(b, p, Options{Bar: lax}).Steps), bare(p, raw)
	check := func() { File(raw, p.File, Options{Bar: lax}) }
	timed := func(work func()) float64 {
		start := time.Now()
		work()
		return float64(time.Since(start))
	}
	all, one, least := math.Inf(1), math.Inf(1), math.Inf(1)
	for b.Loop() {
		all = min(all, timed(check))
		processors := runtime.GOMAXPROCS(1)
		one, least = min(one, timed(check)), min(least, timed(floor))
		runtime.GOMAXPROCS(processors)
	}
	b.ReportMetric(all, "ns/op")
	b.ReportMetric(one/least, "x-bare")
	b.ReportMetric(float64(len(raw)), "proof-bytes")
	b.ReportMetric(float64(steps), "steps")
	b.ReportMetric(float64(len(p.Builds)), "builds")
}
