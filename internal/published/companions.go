package published

import (
	"crypto"
	_ "crypto/md5"  // old release pages list these sums, and gavel only compares them
	_ "crypto/sha1" // likewise
	_ "crypto/sha256"
	_ "crypto/sha512"
	"encoding/hex"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
	"gavel/internal/published/compare"
)

// A folder of packages often has companions, which nobody installs: a .gitignore, checksums and signatures. They are skipped only
// in a folder. A file that the user has named is always checked, and so is each member of an archive.

// Skipped is a companion that was not compared with the commit.
type Skipped struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

var (
	checksumName = lazyregexp.New(`(?i)((sha\d+|md5|check)sums?(\.txt)?|\.(sha\d+|md5))$`)
	// signatureSuffix matches what the name of a signature or an attestation adds to the name of its file.
	signatureSuffix = lazyregexp.New(`(?i)\.(asc|sig|sign|minisig|pem|cert|sigstore|sigstore\.json|publish\.attestation)$`)
	// taggedSum matches a line of BSD's checksum programs.
	taggedSum = lazyregexp.New(`^[A-Za-z0-9-]+ ?\((.+)\) ?= ([0-9a-fA-F]+)$`)
)

// hashes are the algorithms of checksums, by the length of a digest in hex.
var hashes = map[int]crypto.Hash{32: crypto.MD5, 40: crypto.SHA1, 64: crypto.SHA256, 96: crypto.SHA384, 128: crypto.SHA512}

// releaseFolder has the files that a checksum or a signature may name, by their paths on this machine.
type releaseFolder struct {
	files map[string]*compare.File
	sums  map[fileSum]string // caches sumOf
}

type fileSum struct {
	file      *compare.File
	algorithm crypto.Hash
}

// withoutCompanions returns the files to check, and the companions. It skips nothing if no other file would remain.
func withoutCompanions(files []*compare.File) (checked []*compare.File, skipped []Skipped) {
	others := releaseFolder{map[string]*compare.File{}, map[fileSum]string{}}
	for _, f := range files {
		if f.Path != "" && !signatureSuffix.MatchString(f.Name) && path.Base(f.Name) != ".gitignore" {
			others.files[slashed(f)] = f
		}
	}
	for _, f := range files {
		if why := others.whySkipped(f); why != "" {
			skipped = append(skipped, Skipped{f.Name, why})
		} else {
			checked = append(checked, f)
		}
	}
	if len(checked) == 0 {
		return files, nil
	}
	return checked, skipped
}

func slashed(f *compare.File) string {
	return path.Clean(strings.ReplaceAll(f.Path, string(os.PathSeparator), "/"))
}

// whySkipped returns why a file is a companion, or "" if it is none.
func (others releaseFolder) whySkipped(f *compare.File) string {
	raw, small := readCompanion(f)
	if !small {
		return ""
	}
	signed := others.files[signatureSuffix.ReplaceAllString(slashed(f), "")]
	text, _ := userinput.Text(raw) // a binary file has no text, and so is neither of the first two
	switch {
	case path.Base(f.Name) == ".gitignore" && slices.Equal(linesOf(text), []string{"*"}):
		return "it only makes git ignore the folder"
	case checksumName.MatchString(f.Name) && others.match(f, linesOf(text)):
		return "its checksums match the files beside it"
	case signed != nil && signed != f && len(raw) <= maxSignatureBytes:
		return "it is named as a signature of " + quote(signed.Name) + ", and gavel verifies no signatures"
	}
	return ""
}

// readCompanion returns the content of a file that may be a companion by its place and its size.
func readCompanion(f *compare.File) (raw []byte, ok bool) {
	if !f.InFolder || f.Path == "" {
		return nil, false
	}
	if info, err := os.Stat(f.Path); err != nil || info.Size() > maxChecksumsBytes {
		return nil, false
	}
	raw, err := os.ReadFile(f.Path) // the check of the file will report an error
	return raw, err == nil
}

// linesOf returns the lines of a text, without the empty ones.
func linesOf(text []byte) []string {
	return strings.FieldsFunc(strings.TrimSpace(string(text)), func(r rune) bool { return r == '\n' })
}

// match reports whether each line of a list of checksums has the right digest of another file of the folder.
func (others releaseFolder) match(list *compare.File, lines []string) bool {
	dir, base := path.Split(slashed(list))
	wrong := func(line string) bool {
		if strings.Contains(line, "..") { // it could hide any text in a name
			return true
		}
		entry, ok := parseSumLine(line)
		if parts := taggedSum.FindStringSubmatch(line); parts != nil {
			entry = summed{parts[1], strings.ToLower(parts[2])}
		} else if !ok { // app.tar.gz.sha256 may have the digest alone
			entry = summed{strings.TrimSuffix(base, path.Ext(base)), strings.ToLower(line)}
		}
		f := others.files[path.Join(dir, entry.path)]
		if f == nil && path.Base(path.Dir(entry.path)) == path.Base(dir) { // as after sha256sum dist/* >dist/SHA256SUMS
			f = others.files[path.Join(dir, strings.TrimPrefix(entry.path, path.Base(dir)+"/"))]
		}
		algorithm, known := hashes[len(entry.sum)]
		return f == nil || f == list || !known || others.sumOf(fileSum{f, algorithm}) != entry.sum
	}
	return len(lines) > 0 && !slices.ContainsFunc(lines, wrong)
}

// sumOf returns a file's digest in hex, or "" if the file cannot be read.
func (others releaseFolder) sumOf(wanted fileSum) string {
	if sum, known := others.sums[wanted]; known {
		return sum
	}
	others.sums[wanted] = ""
	f, err := os.Open(wanted.file.Path)
	if err != nil {
		return ""
	}
	defer f.Close()
	h := wanted.algorithm.New()
	if _, err := io.Copy(h, f); err == nil {
		others.sums[wanted] = hex.EncodeToString(h.Sum(nil))
	}
	return others.sums[wanted]
}
