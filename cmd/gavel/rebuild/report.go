//go:build linux

package rebuild

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/opencontainers/go-digest"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/verify/attest"
	"gavel/verify/compareresults"
	"gavel/verify/diff"
	"gavel/worker/engine"
	"gavel/worker/rebuild"
)

// RebuildReport is the JSON output of gavel rebuild.
type RebuildReport struct {
	Build string `json:"build"`
	// Equal is true if the rebuilt result equals the attested one in paths, types, executable bits, links, content and the
	// command's exit status.
	Equal bool `json:"equal"`
	// Key is the fingerprint of the key that signed the attestation. It is empty if no key was
	// given.
	Key    string        `json:"key"`
	Worker string        `json:"worker"` // who made the attestation, as it says itself
	Result changedReport `json:"result"`
	Image  string        `json:"image"` // where it was built: "host" or a digest
	// InputRoot is the digest of the input tree, as attested and as used here. The two differ only with --allow-changed.
	InputRoot     changedReport     `json:"input_root"`
	ChangedInputs []changedReport   `json:"changed_inputs"`
	Status        string            `json:"status"`
	ExitCode      uint32            `json:"exit_code"`
	Outputs       []rebuiltOutput   `json:"outputs"`
	Differences   []differenceEntry `json:"differences"`
	Notes         []string          `json:"notes"`
	RunMillis     int64             `json:"run_millis"`
	// Explained describes why the outputs differ. It is set only with --outputs.
	Explained *diff.Report `json:"explained,omitempty"`
}

// changedReport is an expected and an actual digest. A digest is "" if the file does not exist.
type changedReport struct {
	Path string        `json:"path,omitempty"`
	Want digest.Digest `json:"want"`
	Got  digest.Digest `json:"got"`
}

type rebuiltOutput struct {
	Path   string        `json:"path"`
	Digest digest.Digest `json:"digest"`
	Size   uint64        `json:"size"`
	Want   digest.Digest `json:"want"` // empty if the attestation has no such file
	Equal  bool          `json:"equal"`
}

// differenceEntry describes, in words, one difference between the attested result (Want) and the rebuilt one (Got).
type differenceEntry struct {
	Path string `json:"path"` // empty: of the result as a whole
	Why  string `json:"why"`
	Want string `json:"want"`
	Got  string `json:"got"`
}

func newRebuildReport(p *rebuild.Plan, b *rebuild.Built, c *rebuild.Comparison) *RebuildReport {
	r := &RebuildReport{
		Build: hex.EncodeToString(p.Recipe.Build[:]), Equal: c.Equal, Key: p.Recipe.Key, Worker: p.Recipe.Builder.Name,
		Result: changedReport{Want: client.SHA256(c.Want[:]), Got: client.SHA256(c.Got[:])}, Image: b.Root,
		InputRoot: changedReport{Want: p.Action.InputRoot.OCI(), Got: b.InputRoot.OCI()}, ChangedInputs: []changedReport{},
		Status: b.Manifest.Status.String(), ExitCode: b.Manifest.ExitCode, Outputs: []rebuiltOutput{}, Differences: []differenceEntry{},
		Notes: append([]string{}, b.Notes...), RunMillis: b.RunNanos / 1e6,
	}
	for _, x := range p.Changed {
		r.ChangedInputs = append(r.ChangedInputs, changedReport{Path: x.Path, Want: x.Want.OCI(), Got: x.Got.OCI()})
	}
	want := make(map[string][32]byte)
	for _, f := range p.Recipe.Files {
		want[f.Path] = f.SHA256
	}
	for _, o := range b.Manifest.Outputs {
		if o.Type != build.OutputFile {
			continue
		}
		out := rebuiltOutput{Path: o.Path, Digest: client.SHA256(o.Digest[:]), Size: o.Size}
		if w, ok := want[o.Path]; ok {
			out.Want, out.Equal = client.SHA256(w[:]), w == o.Digest
		}
		r.Outputs = append(r.Outputs, out)
	}
	for _, d := range c.Differences {
		r.Differences = append(r.Differences, differenceEntry{d.Path, string(d.Why), d.A, d.B})
	}
	r.explain(p, b)
	return r
}

// explain adds notes about facts that the digests do not show.
func (r *RebuildReport) explain(p *rebuild.Plan, b *rebuild.Built) {
	if b.Root != p.Action.Root {
		r.Notes = append(r.Notes, fmt.Sprintf("it was built in image %s, but the attestation names %s", b.Root, p.Action.Root))
	}
	if n := len(r.ChangedInputs); n > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("it was built from other inputs than the attestation names: %s changed", words.Count(n, "file")))
	}
	if !r.Equal && b.OtherProfile != "" {
		r.Notes = append(r.Notes, b.OtherProfile)
	}
	if !r.Equal && len(r.Differences) == 0 {
		r.Notes = append(r.Notes, "all that the attestation lists is equal. The results differ in something that it does not list: an executable bit, a link, a directory or a size. To see what, get the inputs with gavel download --inputs, which include the manifest of the attested result")
	}
}

// noteHostTools adds a note if the build used the machine's own tools, and these may differ from the worker's.
func (r *RebuildReport) noteHostTools(ctx context.Context, kind string, recipe *attest.Recipe) {
	if recipe.Platform != sandbox.HostRoot {
		return
	}
	here, err := engine.Fingerprint(ctx, kind, true)
	switch theirs := hostPart(recipe.Builder.Class); {
	case err != nil || theirs == "":
		r.Notes = append(r.Notes, "it was built with this machine's own tools. It is unknown whether the worker had the same")
	case theirs != hostPart(here):
		r.Notes = append(r.Notes, "it was built with this machine's own tools, and the worker had others (here "+hostPart(here)+", there "+theirs+"). This can be the reason for a difference")
	}
}

// hostPart returns the part of a worker's class that identifies the machine's own tools.
func hostPart(class string) string {
	for part := range strings.SplitSeq(class, "/") {
		if strings.HasPrefix(part, "host-") {
			return part
		}
	}
	return ""
}

func (r *RebuildReport) print(term *cli.Terminal, log *client.Tail, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(cli.DefusedJSON(term.Out)).Encode(r)
	}
	if r.Equal {
		term.Print("%s  build %s: this machine got the same result as %s", term.Paint(cli.Green, "equal"), r.Build, r.Worker)
	} else {
		term.Print("%s  build %s: this machine got another result than %s", term.Paint(cli.Red, "differs"), r.Build, r.Worker)
	}
	if how := client.Failure(r.Status, r.ExitCode); how != "" && r.Equal {
		term.Print("  the command failed, here and on the farm: %s", how)
	} else if how != "" {
		term.Print("  the command failed here: %s", how)
	}
	for _, o := range r.Outputs {
		word := "as attested"
		switch {
		case o.Want == "":
			word = "not attested"
		case !o.Equal:
			word = "attested as " + o.Want.String()
		}
		term.Print("  %s  %s  %d bytes, %s", diff.QuoteWhole(o.Path), o.Digest, o.Size, word)
	}
	if !r.Equal && len(r.Differences) > 0 {
		term.Print("  %s", compareresults.Explain("the attestation", "this machine", r.differences(), nil))
	}
	for _, x := range r.ChangedInputs {
		term.Print("  input %s is %s, but the attestation names %s", diff.QuoteWhole(x.Path), x.Got, x.Want)
	}
	if r.Explained != nil {
		if err := cli.RenderDefused(term.Out, r.Explained.Text); err != nil {
			return fmt.Errorf("printing the differences: %w", err)
		}
	}
	for _, n := range r.Notes {
		term.Print("  %s", n)
	}
	if r.ExitCode != 0 && !r.Equal {
		for _, line := range log.Lines(client.ShownLogLines) {
			term.Say("  | %s", line)
		}
	}
	if r.Key == "" {
		term.Print("  who signed the attestation was not checked: give --key to check it")
	} else {
		term.Print("  the attestation is signed by key %s", r.Key)
	}
	term.Print("  built in %s in %d ms", r.Image, r.RunMillis)
	return nil
}

func (r *RebuildReport) differences() []compareresults.Difference {
	out := make([]compareresults.Difference, 0, len(r.Differences))
	for _, d := range r.Differences {
		out = append(out, compareresults.Difference{Path: d.Path, Why: compareresults.Why(d.Why), A: d.Want, B: d.Got})
	}
	return out
}
