package rebuild

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/compareresults"
)

// Comparison compares a rebuilt result with the one in the statement.
type Comparison struct {
	// Equal is true if the digest of the whole result is the one in the statement.
	Equal     bool
	Want, Got [32]byte
	// Differences lists where the result in the statement (A) and the rebuilt one (B)
	// differ.
	Differences []compareresults.Difference
	// Whole is true if the manifest of the statement's result was available. Otherwise only
	// regular files were compared, and links, directories, sizes and executable bits may
	// differ without a Difference.
	Whole bool
}

// Compare compares a rebuilt result with the one in the statement. It uses the manifest of
// the statement's result if that is among the inputs.
func (p *Plan) Compare(ctx context.Context, got *build.Manifest) (*Comparison, error) {
	summary := got.Summarise()
	c := &Comparison{Want: p.Recipe.ResultDigest, Got: summary.Digest()}
	c.Equal = c.Want == c.Got
	stated, err := p.manifest(ctx)
	switch {
	case err == nil:
		c.Whole, c.Differences = true, compareresults.Compare(stated, got)
	case errors.Is(err, cas.ErrNotFound):
		c.Differences = compareFiles(p.Recipe, got)
	default:
		return nil, err
	}
	return c, nil
}

// manifest reads the manifest of the statement's result, if it is among the inputs.
func (p *Plan) manifest(ctx context.Context) (*build.Manifest, error) {
	r, err := p.inputs.OpenSum(ctx, p.Recipe.ManifestDigest, build.MaxManifestBytes)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	raw, err := io.ReadAll(r)
	if errors.Is(err, cas.ErrDigestMismatch) {
		return nil, cas.ErrNotFound // the manifest is optional, so a broken one counts as missing
	}
	if err != nil {
		return nil, err
	}
	m := new(build.Manifest)
	if err := wire.Decode(raw, m); err != nil {
		return nil, fmt.Errorf("%w: decoding the manifest of the statement's result: %w", ErrInputs, err)
	}
	if s := m.Summarise(); s.Digest() != p.Recipe.ResultDigest {
		return nil, fmt.Errorf("%w: the statement contradicts itself: the manifest does not match the result", ErrInputs)
	}
	return m, nil
}

// compareFiles compares a rebuilt result with the facts that a statement lists: how the command ended, and the regular
// files.
func compareFiles(r *attest.Recipe, got *build.Manifest) []compareresults.Difference {
	var out []compareresults.Difference
	add := func(why compareresults.Why, a, b string) {
		if a != b {
			out = append(out, compareresults.Difference{Why: why, A: a, B: b})
		}
	}
	decimal := func(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
	add(compareresults.Status, r.Status, got.Status.String())
	add(compareresults.ExitCode, decimal(r.ExitCode), decimal(got.ExitCode))
	add(compareresults.Signal, decimal(r.Signal), decimal(got.Signal))
	var files []build.Output
	for _, o := range got.Outputs {
		if o.Type == build.OutputFile {
			files = append(files, o)
		}
	}
	const file, absent = "file", "absent"
	name := func(sum [32]byte) string { return "sha256 " + hex.EncodeToString(sum[:6]) + "…" }
	i, j := 0, 0
	for i < len(r.Files) || j < len(files) {
		switch {
		case j == len(files) || i < len(r.Files) && r.Files[i].Path < files[j].Path:
			out = append(out, compareresults.Difference{Path: r.Files[i].Path, Why: compareresults.Missing, A: file, B: absent})
			i++
		case i == len(r.Files) || files[j].Path < r.Files[i].Path:
			out = append(out, compareresults.Difference{Path: files[j].Path, Why: compareresults.Missing, A: absent, B: file})
			j++
		default:
			if r.Files[i].SHA256 != files[j].Digest {
				out = append(out, compareresults.Difference{Path: files[j].Path, Why: compareresults.Content, A: name(r.Files[i].SHA256), B: name(files[j].Digest)})
			}
			i++
			j++
		}
	}
	return out
}

// Match compares an output with the digest that somebody published for it.
type Match struct {
	build.Expected
	// Got is the digest of the output. It is zero if Found is false.
	Got   [32]byte
	Found bool
}

// Equal reports whether the output has the published digest.
func (m Match) Equal() bool { return m.Found && m.Got == m.Digest }

// Expect compares a result with published digests.
func Expect(m *build.Manifest, published []build.Expected) []Match {
	out := make([]Match, 0, len(published))
	for _, e := range published {
		x := Match{Expected: e}
		for i := range m.Outputs {
			if o := &m.Outputs[i]; o.Path == e.Path && o.Type == build.OutputFile {
				x.Got, x.Found = o.Digest, true
			}
		}
		out = append(out, x)
	}
	return out
}
