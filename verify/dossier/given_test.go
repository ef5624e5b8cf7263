package dossier_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

func TestGivenFiles(t *testing.T) {
	l := books(t)
	b := l.agreed(t)
	f := l.dossier(t, b)
	for _, c := range []struct {
		change  func(g *dossier.Given)
		genuine bool
		says    string
	}{
		{func(*dossier.Given) {}, true, "no file was given, so the bundle's first"},
		{func(g *dossier.Given) { g.Bundle = "a.sigstore.json" }, true, "lists this provenance"},
		{func(g *dossier.Given) { g.Cluster = nil }, true, "that the genesis belongs to the farm you mean"},
		{func(g *dossier.Given) { g.Cluster = &dossier.ID{1} }, false, "belongs to another farm"},
		{func(g *dossier.Given) { g.Build = &dossier.ID{1} }, false, "not for build 01"},
		{func(g *dossier.Given) { g.File = strings.NewReader("another") }, false, "no subject has"},
		{func(g *dossier.Given) { g.Parts["transcript"] = bytes.NewReader(f.Transcript[1:]) }, false, "the transcript:"},
		{func(g *dossier.Given) { delete(g.Parts, "genesis") }, false, "cannot be checked without"},
		{func(g *dossier.Given) { delete(g.Parts, "genesis"); g.Cluster, g.Key = nil, "a.pub" }, true, "that the key belongs"},
		{func(g *dossier.Given) { g.Key = "manifest" }, false, "reading public key"},
		{func(g *dossier.Given) { g.Bundle = "none" }, false, "reading the bundle"},
	} {
		g := &dossier.Given{Parts: map[string]io.ReaderAt{}, Bundle: dossier.FileSummary, Cluster: &l.world.Cluster, Build: &b.item.Build}
		for name, content := range map[string][]byte{
			dossier.FileSummary: f.Bundle, "transcript": f.Transcript, "manifest": f.Manifest, "status.json": f.Status,
			"genesis": wire.Encode(l.world.Genesis), "a.sigstore.json": f.Provenances[0], "a.pub": keys.PEM(l.world.ClusterKey.PKIX),
		} {
			g.Parts[name] = bytes.NewReader(content)
		}
		c.change(g)
		r, err := g.Check()
		if text := fmt.Sprint(r, err); (err == nil && r.Genuine()) != c.genuine || !strings.Contains(text, c.says) {
			t.Errorf("want genuine %t and %q, got %s", c.genuine, c.says, text)
		}
	}
}
