//go:build unix

package lineage_test

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/action"
	"gavel/internal/proof/check"
	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var app = sha256.Sum256([]byte("app"))

// honest returns the proofs of a file and of a release. Every list in them has an entry.
func honest(t *testing.T) (file, release *lineage.Proof) {
	f, config := prooftest.New(t), []byte(`{"os":"linux"}`)
	w, twice := f.World, audittest.Script{Validators: 2, Priced: true}
	must(0, w.ChangeKeys())
	must(w.Challenge(f.Alone(twice, prooftest.Task{Out: prooftest.Files{"old": "old"}}), audittest.FindsOther))
	image := fmt.Sprintf("sha256:%x", sha256.Sum256(config))
	id := f.Alone(twice, prooftest.Task{In: prooftest.Files{"src/a.c": "a"}, Out: prooftest.Files{"app": "app"}, Change: func(a *action.Action) { a.Root = image }})
	file = check.Narrow(f.All(), app)
	b := &file.Builds[0]
	record := prooftest.Transcript(b)
	for _, i := range record.Build.Agreeing() {
		a := &record.Build.Attempts[i]
		statement := must(w.Provenance(&record.Build, a).Statement())
		b.Provenances = append(b.Provenances, must(attest.Assemble(statement, a.Opening.Signature, must(keys.ParsePKIX(w.Worker(a.Worker).PKIX)))))
	}
	release = new(*file)
	release.File, release.Release = lineage.Sum{}, &lineage.Release{
		Recipe: 2, Tag: "v1", Jobs: []lineage.Job{{Name: "build", Build: id}}, Images: [][]byte{config}, Run: new(cirun.Run).Bytes(),
		Manifests: [][]byte{[]byte("{}")}, Attached: []lineage.Attached{{Name: "bundle"}},
	}
	facts := provenance.Facts{Row: lineage.Alone, Assurance: record.Build.Assurance(), Of: &attest.Provenance{
		Cluster: w.Cluster, Build: id, Action: attest.Digest{SHA256: b.Actions[0].Digest}, Result: prooftest.Manifest(prooftest.Files{"app": "app"}, 0),
	}}
	statement := must(facts.File(app, nil))
	file.Provenance = must(attest.Assemble(statement, must(w.ClusterKey.Sign(attest.Payload(statement))), must(keys.ParsePKIX(w.ClusterKey.PKIX))))
	return must(lineage.Decode(must(lineage.Encode(file)))), must(lineage.Decode(must(lineage.Encode(release))))
}

// bomber blows up one list or text at a time to about size bytes. It calls try while the value is changed.
type bomber struct {
	size  int
	skips func(name string) bool
	try   func(name string) (fits bool)
}

// value goes through a record. A change that exceeds a limit of the encoding is tried again at half the size.
func (b bomber) value(name string, v reflect.Value) {
	change := func(how string, to func(size int) reflect.Value) {
		if b.skips(name + how) {
			return
		}
		was := reflect.ValueOf(v.Interface())
		for size := b.size; size > 0; size /= 2 {
			v.Set(to(size).Convert(v.Type()))
			if b.try(name + how) {
				break
			}
		}
		v.Set(was)
	}
	switch raw, isBytes := v.Interface().([]byte); {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		b.value(name, v.Elem())
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				b.value(name+"."+field.Name, value)
			}
		}
	case v.Kind() == reflect.String || isBytes:
		change(" long", func(size int) reflect.Value { return reflect.ValueOf(strings.Repeat("z", size)) })
		if isBytes {
			b.inside(name, raw, func(changed []byte) { v.SetBytes(changed) })
			v.SetBytes(raw)
		}
	case v.Kind() == reflect.Slice:
		first := reflect.New(v.Type().Elem()).Elem()
		if v.Len() > 0 {
			first.Set(v.Index(0))
			b.value(name+"[0]", v.Index(0))
		}
		for _, e := range []reflect.Value{first, reflect.Zero(first.Type())} {
			each := 4 + sizeOf(e)
			change(fmt.Sprintf(" with entries of %d bytes", each), func(size int) reflect.Value { return listOf(v.Type(), e, min(size/each, 4_000_000), false) })
			change(fmt.Sprintf(" with distinct entries of %d bytes", each), func(size int) reflect.Value { return listOf(v.Type(), e, min(size/each, 60_000), true) })
		}
		if _, ofBytes := first.Interface().([]byte); ofBytes {
			for _, n := range []int{3, 250, 60_000} {
				change(fmt.Sprintf(" with %d long entries", n), func(size int) reflect.Value { return listOf(v.Type(), reflect.ValueOf(make([]byte, size/n)), n, true) })
			}
		}
	}
}

// sizeOf is about the size of a value's encoding.
func sizeOf(v reflect.Value) (size int) {
	switch k := v.Kind(); {
	case k == reflect.Struct:
		for _, field := range v.Fields() {
			size += sizeOf(field)
		}
	case k == reflect.String || k == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return 4 + v.Len()
	case k == reflect.Slice:
		for i := range v.Len() {
			size += sizeOf(v.Index(i))
		}
		return 4 + size
	default:
		return int(v.Type().Size())
	}
	return size
}

// listOf repeats an entry. Distinct entries are in the order that a reader demands.
func listOf(list reflect.Type, e reflect.Value, n int, distinct bool) reflect.Value {
	out := reflect.MakeSlice(list, n, n)
	for i := range n {
		out.Index(i).Set(e)
		if !distinct {
			continue
		}
		switch e := out.Index(i).Addr().Interface().(type) {
		case *[]byte:
			*e = binary.BigEndian.AppendUint32(slices.Clip(*e), uint32(i))
		case *lineage.Build:
			binary.BigEndian.PutUint32(e.ID[:], uint32(i))
		case *lineage.Action:
			e.Refuted = prooftest.Manifest(prooftest.Files{fmt.Sprintf("%06d", i): ""}, 0).Bytes()
		case *lineage.Job:
			e.Name = fmt.Sprintf("%06d", i)
		case *build.Output:
			e.Path, e.Type = fmt.Sprintf("%06d", i), build.OutputFile
		}
	}
	return out
}

// inside goes through the content of a part.
func (b bomber) inside(name string, raw []byte, set func([]byte)) {
	if json.Valid(raw) {
		b.json(name, raw, set)
		return
	}
	for _, r := range []wire.Record{new(raftfsm.Genesis), new(build.Transcript), new(build.Manifest)} {
		if wire.Decode(raw, r) == nil {
			bomber{b.size, b.skips, func(name string) bool {
				changed := encoded(func() []byte { return wire.Encode(r) })
				if changed == nil || bytes.Equal(changed, raw) { // the encoding may leave a field out
					return changed != nil
				}
				set(changed)
				return b.try(name)
			}}.value(name, reflect.ValueOf(r))
		}
	}
}

// json blows up each list, text, number and name. It keeps the canonical form where it can.
func (b bomber) json(name string, raw []byte, set func([]byte)) {
	try := func(how, open, repeated, end string) {
		if b.skips(name + how) {
			return
		}
		set(slices.Concat([]byte(open), bytes.Repeat([]byte(repeated), b.size/len(repeated)), []byte(end)))
		b.try(name + how)
	}
	within := func(part []byte) func([]byte) {
		return func(changed []byte) { set(bytes.Replace(raw, part, changed, 1)) }
	}
	var list []json.RawMessage
	var object map[string]json.RawMessage
	switch {
	case raw[0] == '"':
		try(" long", `"`, "AAAA", `"`)
		try(" with escapes", `"`, `\n`, `"`)
	case json.Unmarshal(raw, &list) == nil:
		for _, empty := range []string{`{}`, `""`} {
			try(" of "+empty, "[", empty+",", empty+"]")
		}
		for i, e := range list {
			try(fmt.Sprintf(" of entry %d", i), "[", string(e)+",", string(e)+"]")
			b.json(fmt.Sprintf("%s[%d]", name, i), e, within(e))
		}
	case json.Unmarshal(raw, &object) == nil:
		try(" with a long name", `{"`, "a", `":1,`+string(raw[1:]))
		try(" nested", `{"a":`, "[", "")
		for _, key := range slices.Sorted(maps.Keys(object)) {
			member := fmt.Appendf(nil, "%q:", key)
			put := within(append(slices.Clip(member), object[key]...))
			b.json(name+"."+key, object[key], func(changed []byte) { put(append(slices.Clip(member), changed...)) })
		}
	default:
		try(" as a long number", "", "1", "")
	}
}

// encoded returns nil if a record exceeds a limit of its encoding.
func encoded(encode func() []byte) []byte {
	defer func() { _ = recover() }()
	return encode()
}

func processorTime() time.Duration {
	var used syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// checked reads a file as a checker does. It returns all bytes that this allocated, which the peak cannot exceed.
func checked(raw []byte) (r *check.Report, allocated uint64, took time.Duration) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	took = -processorTime()
	if p, err := lineage.Decode(raw); err != nil {
		r = check.Failed(app, err)
	} else if p.Release != nil {
		r = check.OfRelease(p, app, &check.Release{}, check.Options{})
	} else {
		r = check.Proof(p, app, check.Options{})
	}
	took += processorTime()
	runtime.ReadMemStats(&after)
	return r, after.TotalAlloc - before.TotalAlloc, took
}

// always matches the bombs that every run tries: those of the outer record, and the worst of each part.
var always = regexp.MustCompile(`^(file|release)(\.Release|\.Builds\[0\])?\.\w+(\[0\])? |\.(events|members|signatures|payload|Outputs|Members) `)

// largest matches the bombs that take the most at the largest sizes, where each needs seconds to be made.
var largest = regexp.MustCompile(`^(file|release)(\.Release|\.Builds\[0\])?\.\w+(\[0\])? (long|with distinct|with \d+ long)|\.payload long|\.events of entry 0`)

// blowUp tries bombs of a size: those that match, and one in every so many others. Each must be refused within maxBytes.
func blowUp(t *testing.T, size int, maxBytes uint64, match *regexp.Regexp, every uint64) {
	turn := longtest.Seed(t)
	type cost struct {
		name      string
		allocated uint64
		took      time.Duration
	}
	var costs []cost
	file, release := honest(t)
	var p *lineage.Proof
	needed := slices.Clone(file.Blobs)
	skips := func(name string) bool {
		turn++
		return turn%every != 0 && !match.MatchString(name)
	}
	b := bomber{size, skips, func(name string) bool {
		p := new(*p)
		if strings.Contains(name, ".Blobs") && !strings.Contains(name, " with entries ") {
			blobs := lineage.NewBlobs(p.Blobs)
			if strings.Contains(name, ".Blobs with") { // the needed ones stay, so the check goes on to its end
				blobs.Add(needed...)
			}
			p.Blobs = nil
			for _, sum := range wire.SortedKeys(blobs, wire.Compare32) {
				p.Blobs = append(p.Blobs, blobs[sum])
			}
		}
		body := encoded(func() []byte { return lineage.Body(p) })
		if body == nil {
			return false
		}
		raw := lineage.Smallest(p, body)
		if len(raw) > 1<<20 {
			return false
		}
		r, allocated, took := checked(raw)
		if took > time.Second/4 || allocated > maxBytes/2 {
			t.Logf("%s: %d kB took %d MiB and %v", name, len(raw)/1000, allocated>>20, took.Round(time.Millisecond))
		}
		// Only the reader's clone can refute what a release claims, and nobody signs the wrapping of a bundle.
		if r.Verified() && !strings.Contains(name, ".Release.") && !strings.Contains(name, ".verificationMaterial") {
			t.Errorf("%s: the proof passes", name)
		}
		costs = append(costs, cost{name, allocated, took})
		if allocated > maxBytes {
			t.Errorf("%s: a proof of %d bytes took %d MiB: %.200s", name, len(raw), allocated>>20, fmt.Sprint(r.Failures))
		}
		return true
	}}
	for _, p = range []*lineage.Proof{file, release} {
		if r, _, _ := checked(lineage.Smallest(p, lineage.Body(p))); !r.Genuine() {
			t.Fatal(r.Failures)
		}
	}
	p = file
	b.value("file", reflect.ValueOf(file))
	// The status list of a farm whose members have changed, which is read before its signatures are known.
	w := must(audittest.NewChanging())
	served := must(w.Serve())
	p = new(*file)
	p.Genesis = wire.Encode(w.Genesis)
	list := must(logleaves.ReadUnverifiedStatus(must(served.Status(uint64(len(served.Leaves)), [32]byte{}))))
	list.Events = slices.DeleteFunc(list.Events, func(e logleaves.Event) bool { return must(logleaves.Read(e.Entry)).Roster == nil })[:1]
	note, _, _ := bytes.Cut(must(served.Status(list.Size, [32]byte{})), []byte(`"status":`))
	b.json("rosters", must(list.Bytes()), func(changed []byte) { p.Status = slices.Concat(note, []byte(`"status":`), changed, []byte("}")) })
	// The parts of a release's builds go the same way as those of a file's.
	p = release
	b.value("release.Release", reflect.ValueOf(release.Release))
	b.value("release.Blobs", reflect.ValueOf(&release.Blobs).Elem())
	b.value("release.Ends", reflect.ValueOf(&release.Builds[0].Ends).Elem())
	maximum := slices.MaxFunc(costs, func(a, b cost) int { return cmp.Compare(a.allocated, b.allocated) })
	slowest := slices.MaxFunc(costs, func(a, b cost) int { return cmp.Compare(a.took, b.took) })
	t.Logf("%d proofs; most memory: %d MiB for %s; most processor time: %v for %s", len(costs), maximum.allocated>>20, maximum.name, slowest.took, slowest.name)
}

// A proof of 29 kB with a long status list took 1.5 GiB, before any signature was checked.
func TestABlownUpProofIsRefusedCheaply(t *testing.T) {
	longtest.Slow(t)
	blowUp(t, 1<<20, 16<<20, always, uint64(longtest.Runs(1, 8)))
}

// The sizes are just below the limits: of an event, of a bundle without its payload, of any body, of a bundle, and of the
// body in a file of 1 MiB. The limit leaves 70 MiB for the program itself.
func TestTheLargestBombsAreRefusedWithin256MiB(t *testing.T) {
	longtest.Long(t)
	for _, size := range []int{120 << 10, 500 << 10, 15 << 20, 63 << 20, 159 << 20} {
		match := always
		if size > 1<<20 {
			match = largest
		}
		t.Run(fmt.Sprint(size>>10, " KiB"), func(t *testing.T) { blowUp(t, size, 186<<20, match, 200) })
	}
}
