package storage

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/cas/remote"
	"gavel/cas/remote/s3"
	"gavel/internal/testkit/httpfakes"
)

const place = "s3://builds/farm"

var first, second = [32]byte{1}, [32]byte{2}

func checkOwner(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type bucket struct {
	t       *testing.T
	server  *httpfakes.S3
	service remote.Service
}

func newBucket(t *testing.T) bucket {
	for _, variable := range httpfakes.S3Env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	server := httpfakes.StartS3(t)
	server.OnePrefix = true
	at, err := remote.Parse(server.Store)
	checkOwner(t, err)
	service, err := s3.Open(at, 0)
	checkOwner(t, err)
	t.Cleanup(func() { service.Close() })
	return bucket{t, server, service}
}

func (b bucket) fill() {
	checkOwner(b.t, b.service.Put(b.t.Context(), cas.Of([]byte("blob")), strings.NewReader("blob")))
}

// coordinator returns a coordinator's view of the prefix. inherited is as in OpenUse.
func (b bucket) coordinator(farm, recovery [32]byte, inherited string) *Prefix {
	use, err := OpenUse(filepath.Join(b.t.TempDir(), "bucket-used"), inherited)
	checkOwner(b.t, err)
	return NewPrefix(PrefixConfig{Objects: b.service.(Objects), Place: place, Farm: farm, Recovery: func() [32]byte { return recovery }, Use: use})
}

func (b bucket) fresh(farm [32]byte) *Prefix    { return b.coordinator(farm, [32]byte{}, "") }
func (b bucket) upgraded(farm [32]byte) *Prefix { return b.coordinator(farm, [32]byte{}, place) }
func (b bucket) restored(farm [32]byte) *Prefix { return b.coordinator(farm, [32]byte{9}, place) }

func (b bucket) wants(p *Prefix, want Ownership) {
	b.t.Helper()
	got, err := p.Check(b.t.Context())
	checkOwner(b.t, err)
	if got.Ownership != want || strings.Contains(got.Warning, "gavel store gc --claim") == (want == Sole) || p.Last() != got {
		b.t.Fatalf("the status is %+v, want %s", got, want)
	}
	checkOwner(b.t, p.Admit(b.t.Context()))
}

func (b bucket) refuses(p *Prefix, because string) {
	b.t.Helper()
	b.server.Requests()
	for _, err := range []error{p.Admit(b.t.Context()), p.Claim(b.t.Context())} {
		if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), because) {
			b.t.Fatalf("got %v, want a refusal with %q", err, because)
		}
	}
	if kinds, _ := b.server.Requests(); kinds["PUT farm"] > 0 {
		b.t.Fatalf("the refused farm has made the requests %v", kinds)
	}
}

// A trial install with the same values once deleted the first farm's old files.
func TestANewFarmRefusesThePrefixOfAnother(t *testing.T) {
	b := newBucket(t)
	owner := b.fresh(first)
	b.wants(owner, Sole)
	b.refuses(b.fresh(second), "belongs to the farm 01000000")
	b.refuses(b.coordinator(second, [32]byte{}, "s3://builds/other"), "belongs to the farm")
	b.fill()
	b.wants(b.fresh(first), Sole) // another founder
	b.wants(owner, Sole)
}

func TestAPrefixOfAnEarlierReleaseGoesToTheFarmThatUsedIt(t *testing.T) {
	b := newBucket(t)
	b.fill()
	b.refuses(b.fresh(second), "already has the files")
	b.wants(b.restored(first), Unclaimed)
	owner := b.upgraded(first)
	b.wants(owner, Unconfirmed)
	b.refuses(b.fresh(second), "belongs to the farm")
	checkOwner(t, owner.Claim(t.Context()))
	b.wants(owner, Sole)
}

func TestFarmsThatShareAPrefixBothStopRemoving(t *testing.T) {
	b := newBucket(t)
	b.fill()
	owner, other := b.upgraded(first), b.upgraded(second)
	b.wants(owner, Unconfirmed)
	b.wants(other, Shared)
	b.wants(owner, Shared)
	checkOwner(t, owner.Claim(t.Context()))
	b.wants(owner, Sole)
	b.wants(other, Shared) // it has not left
	b.wants(owner, Shared)
}

func TestARestoredFarmOwnsThePrefixOnlyAfterAClaim(t *testing.T) {
	b := newBucket(t)
	real, restored := b.fresh(first), b.restored(first)
	b.wants(real, Sole)
	b.wants(restored, Unclaimed)
	b.wants(real, Sole)
	checkOwner(t, restored.Claim(t.Context()))
	b.wants(restored, Sole)
	b.wants(real, Unclaimed)
}

func TestADamagedMarkStopsRemovalsUntilAClaim(t *testing.T) {
	b := newBucket(t)
	owner := b.fresh(first)
	b.wants(owner, Sole)
	checkOwner(t, b.service.(Objects).PutFile(t.Context(), MarkName, strings.NewReader("{}"), 2))
	b.wants(owner, Unclaimed)
	b.refuses(b.fresh(second), "already has the files")
	checkOwner(t, owner.Claim(t.Context()))
	b.wants(owner, Sole)
}

// A refused farm has run by its second start, but has still not used the prefix.
func TestTheRecordOfUseOutlastsARestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "bucket-used")
	_, err := OpenUse(file, "")
	checkOwner(t, err)
	use, err := OpenUse(file, place)
	checkOwner(t, err)
	if use.place() != "" {
		t.Fatalf("the second start has inherited %q", use.place())
	}
	checkOwner(t, use.record(place))
	use, err = OpenUse(file, "")
	checkOwner(t, err)
	if use.place() != place {
		t.Errorf("the record has %q, want %q", use.place(), place)
	}
}

func FuzzMark(f *testing.F) {
	f.Add(mark{Farm: idText(first), Recovery: idText(second), Sole: true, SharedWith: idText(second)}.encode())
	f.Add([]byte(`{"farm": "%s"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		m, err := decodeMark(raw)
		if err != nil {
			return
		}
		if again, err := decodeMark(m.encode()); err != nil || *again != *m {
			t.Errorf("%+v is read back as %+v (%v)", m, again, err)
		}
	})
}
