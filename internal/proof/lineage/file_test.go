package lineage

import (
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/wire"
)

func sample() *Proof {
	return &Proof{
		File: Sum{1}, Genesis: []byte("genesis"), Status: []byte("status"), Commit: strings.Repeat("a", 40), Provenance: []byte("provenance"),
		Builds: []Build{
			{ID: Sum{2}, Summary: []byte("s"), Transcript: []byte("t"), Manifest: []byte("m"), Provenances: [][]byte{{2}, {1}}, Actions: []Action{{Row: 7, Digest: Sum{3}}}},
			{ID: Sum{1}, Actions: []Action{{Row: Alone, Digest: Sum{4}, Refuted: []byte("r"), Answer: []byte("a")}}},
			{ID: Sum{2}, Actions: []Action{{Row: 7, Digest: Sum{3}}, {Row: 0, Digest: Sum{5}}}},
		},
		Blobs: [][]byte{[]byte("b"), []byte("a"), nil, []byte("b")},
	}
}

func encoded(t testing.TB, p *Proof) []byte {
	raw, err := Encode(p)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestAFileHasEachRecordOnce(t *testing.T) {
	p := sample()
	raw := encoded(t, p)
	if !reflect.DeepEqual(p, sample()) {
		t.Error("Encode changed its argument")
	}
	got, err := Decode(raw)
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Blobs) != 2 || len(got.Builds) != 2 || len(got.Builds[1].Actions) != 2 || got.Builds[0].Actions[0].Row != Alone || !reflect.DeepEqual(got, p.sorted()) {
		t.Errorf("read %+v", got)
	}
	slices.Reverse(p.Blobs)
	if !bytes.Equal(encoded(t, p), raw) {
		t.Error("the order of the blobs changes the file")
	}
}

func sampleRelease() *Proof {
	p := sample()
	p.File, p.Provenance = Sum{}, nil
	p.Release = &Release{Recipe: 1, Tag: "v1", Jobs: []Job{{"test", Sum{1}}, {"build", Sum{2}}}, Images: [][]byte{{2}, {1}, {2}}, Run: []byte("run")}
	return p
}

func TestOnlyAReleaseHasTheSecondVersion(t *testing.T) {
	plain, raw := encoded(t, sample()), encoded(t, sampleRelease())
	got, err := Decode(raw)
	if err != nil || plain[len(magic)] != 1 || raw[len(magic)] != 2 || !reflect.DeepEqual(got.Release, sampleRelease().sorted().Release) || len(got.Release.Images) != 2 {
		t.Fatalf("read %+v, %v", got, err)
	}
	for _, file := range [][]byte{plain, raw} {
		if _, err := Decode(resealed(file, func(b []byte) []byte { b[len(magic)] ^= 3; return b })); !errors.Is(err, ErrProof) {
			t.Errorf("a body was read as one of the other version: %v", err)
		}
	}
}

func TestEveryChangedByteIsRefused(t *testing.T) {
	raw := encoded(t, sample())
	for i := range raw {
		for bit := range 8 {
			changed := slices.Clone(raw)
			changed[i] ^= 1 << bit
			if _, err := Decode(changed); !errors.Is(err, ErrProof) {
				t.Fatalf("bit %d of byte %d: %v", bit, i, err)
			}
		}
		if _, err := Decode(raw[:i]); !errors.Is(err, ErrProof) {
			t.Fatalf("cut to %d bytes: %v", i, err)
		}
	}
}

// resealed changes a file and gives it the right checksum again.
func resealed(raw []byte, change func([]byte) []byte) []byte {
	raw = change(slices.Clone(raw[:len(raw)-sha256.Size]))
	sum := sha256.Sum256(raw)
	return append(raw, sum[:]...)
}

func TestOtherFormsAndBombsAreRefused(t *testing.T) {
	good := encoded(t, sample())
	with := func(change func(*Proof)) []byte {
		p := sample().sorted()
		change(p)
		raw, _ := pack(version, wire.Encode((*record)(p)), flate.BestSpeed)
		return raw
	}
	sized := func(size uint32) []byte {
		return resealed(good, func(b []byte) []byte { binary.BigEndian.PutUint32(b[len(magic)+1:], size); return b })
	}
	for want, raw := range map[string][]byte{
		"version 4":                         resealed(good, func(b []byte) []byte { b[len(magic)] = 4; return b }),
		"does not have the length":          resealed(good, func(b []byte) []byte { return append(b, 0) }),
		"the length that its header states": sized(10),
		"inflating it":                      sized(1 << 20),
		"would inflate":                     sized(freeBodyBytes + 1),
		"blobs are out of order":            with(func(p *Proof) { slices.Reverse(p.Blobs) }),
		"one appears twice":                 with(func(p *Proof) { p.Blobs[1] = p.Blobs[0] }),
		"builds are out of order":           with(func(p *Proof) { slices.Reverse(p.Builds) }),
		"steps or provenances":              with(func(p *Proof) { slices.Reverse(p.Builds[1].Actions) }),
		"has no step":                       with(func(p *Proof) { p.Builds[0].Actions = nil }),
		"has no row 200":                    with(func(p *Proof) { p.Builds[0].Actions[0].Row = 200 }),
		"without the refuted result":        with(func(p *Proof) { p.Builds[0].Actions[0].Refuted = nil }),
		"lower-case hex":                    with(func(p *Proof) { p.Commit = strings.ToUpper(p.Commit) }),
	} {
		if _, err := Decode(raw); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestASmallFileHasALimitedBody(t *testing.T) {
	if !bomb(161<<20, 1<<20) || bomb(160<<20, 1<<20) || bomb(MaxBodyBytes, MaxBodyBytes/maxRatio) {
		t.Error("a file of 1 MiB may inflate to 160 MiB, and a larger one by 200")
	}
}

func TestAnHonestProofOfZerosIsNoBomb(t *testing.T) {
	if _, err := Decode(encoded(t, &Proof{Blobs: [][]byte{make([]byte, freeBodyBytes+1)}})); err != nil {
		t.Fatal(err)
	}
}

// FuzzDecode takes its input as a file and as a body, because no changed file passes the checksum.
func FuzzDecode(f *testing.F) {
	f.Add(encoded(f, sample()))
	f.Add(wire.Encode((*record)(sample().sorted())))
	f.Add(wire.Encode((*record)(sampleRelease().sorted())))
	f.Fuzz(func(t *testing.T, input []byte) {
		_, _ = Decode(resealed(append(input, make([]byte, sha256.Size)...), func(b []byte) []byte { return b }))
		for _, v := range []byte{version, releaseVersion} {
			raw, _ := pack(v, input, flate.NoCompression)
			p, err := Decode(raw)
			if err == nil && !bytes.Equal(wire.Encode((*record)(p.sorted())), input) {
				t.Fatal("a proof has two bodies")
			}
		}
	})
}

// A proof that was copied as text was said to be no proof at all, and gavel prove refused to replace it.
func TestConvertedLineEndsAreNamed(t *testing.T) {
	raw := bytes.ReplaceAll(encoded(t, sample()), []byte("\n"), []byte("\r\n"))
	if _, err := Decode(raw); !IsProof(raw) || !errors.Is(err, ErrProof) || !strings.Contains(err.Error(), "CRLF") {
		t.Errorf("IsProof is %v, and Decode says %v", IsProof(raw), err)
	}
}
