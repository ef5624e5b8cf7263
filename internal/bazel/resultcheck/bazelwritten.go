package resultcheck

import (
	"crypto/sha256"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"gavel/internal/proof/lineage"
)

// Bazel writes launchers, manifests and links itself, so no worker can confirm them. The graph of Bazel 6 and newer says what they hold.

// maxTextBytes limits a template or a manifest of runfiles that is read whole.
const maxTextBytes = 256 << 20

// ownText is the content that Bazel's graph records for a file or link that Bazel makes itself. An empty field is not
// recorded.
type ownText struct {
	FileContents            string // only with aquery --include_file_write_contents
	TemplateContent         string // the template, or templateArtifact and its path
	Substitutions           []pair
	UnresolvedSymlinkTarget string
}

const templateArtifact = "ARTIFACT: "

// texts returns the contents that a file written by Bazel itself may have, one for each character encoding in
// spellings. It returns nil if the graph does not record the content.
func (s *Shipment) texts(a *action) (all []string) {
	template := a.text.TemplateContent
	if name, isArtifact := strings.CutPrefix(template, templateArtifact); isArtifact {
		template = s.disk.text(name)
	}
	for _, spell := range spellings {
		switch {
		case a.text.FileContents != "":
			all = append(all, spell(a.text.FileContents))
		case template != "":
			text := template
			for _, sub := range a.text.Substitutions {
				text = strings.ReplaceAll(text, spell(sub.Key), spell(sub.Value))
			}
			all = append(all, text, spell(text))
		}
	}
	return all
}

// otherText reports whether a file or link that Bazel makes itself differs from the content or target that the graph
// records.
func (s *Shipment) otherText(a *artifact, c content) bool {
	if !c.single() {
		return false
	}
	if target := a.maker.text.UnresolvedSymlinkTarget; target != "" {
		return c.files[0].Target != "" && !sameText(target, c.files[0].Target)
	}
	sums, known := s.textSums[a]
	if !known {
		for _, text := range s.texts(a.maker) {
			sums = append(sums, sha256.Sum256([]byte(text)))
		}
		s.textSums[a] = sums
	}
	return sums != nil && !slices.Contains(sums, c.files[0].SHA256)
}

// text returns the file at a path of the graph, or "" if it is missing or too large.
func (d *disk) text(name string) string {
	for _, local := range d.candidatePaths(name) {
		if info, err := os.Stat(local); err == nil && info.Mode().IsRegular() && info.Size() <= maxTextBytes {
			raw, _ := os.ReadFile(local)
			return string(raw)
		}
	}
	return ""
}

// spellings are the conversions that Bazel may apply to a text of its graph before it writes or sends the text. Bazel
// stores each byte of UTF-8 as one Latin-1 character, and its versions differ in where they convert back.
var spellings = []func(string) string{func(text string) string { return text }, encodedTwice, encodedOnce}

func encodedTwice(text string) string {
	runes := make([]rune, len(text))
	for i := range len(text) {
		runes[i] = rune(text[i])
	}
	return string(runes)
}

// encodedOnce repairs a text that was encoded as UTF-8 twice, such as "Ã©" for "é". It returns any other text
// unchanged.
func encodedOnce(text string) string {
	var raw []byte
	for _, r := range text {
		if r > 0xff {
			return text
		}
		raw = append(raw, byte(r))
	}
	if !utf8.Valid(raw) {
		return text
	}
	return string(raw)
}

// FromBazel returns a label, a path or an option of Bazel's events as its user wrote it.
func FromBazel(text string) string { return encodedOnce(text) }

func sameText(ofGraph, other string) bool {
	return slices.ContainsFunc(spellings, func(spell func(string) string) bool { return spell(ofGraph) == other })
}

// comparesText reports whether the graph has the text of a file that Bazel writes.
func (s *Shipment) comparesText(a *artifact) bool { return s.texts(a.maker) != nil }

// sumsByArtifact caches the digests of the contents that the graph records for files that Bazel writes itself.
type sumsByArtifact map[*artifact][]lineage.Sum
