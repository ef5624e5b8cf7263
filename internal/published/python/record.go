package python

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/csv"
	"errors"
	"hash"
	"io"
	"strconv"
	"strings"

	"gavel/internal/published/ecosystem"
)

var recordHashes = map[string]func() hash.Hash{"sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New}

// record checks that a wheel's RECORD lists exactly the wheel's members, with their hashes and sizes. An extra line is
// a fault too, because pip deletes each listed file when it uninstalls.
func (d *distribution) record(member string) ecosystem.Verdict {
	content, ok := d.Read(member)
	if !ok {
		return failure(errTooLarge)
	}
	if _, err := parseLines(string(content)); err != nil {
		return failure(err)
	}
	v := verdict(ecosystem.Agrees, "it lists each member with its hash and size")
	listed := map[string]bool{}
	r := csv.NewReader(bytes.NewReader(content))
	r.FieldsPerRecord = 3
	for {
		row, err := r.Read()
		switch {
		case errors.Is(err, io.EOF):
			for _, file := range d.paths {
				if !listed[file] {
					return verdict(ecosystem.Contradicts, "it does not list the member %.200q", file)
				}
			}
			return v
		case err != nil:
			return failure(err)
		case listed[row[0]]:
			return verdict(ecosystem.Contradicts, "it lists %.200q twice", row[0])
		case !d.paths.has(row[0]):
			return verdict(ecosystem.Contradicts, "it lists %.200q, which is not a member", row[0])
		case row[0] != member || row[1] != "" || row[2] != "":
			v = worse(v, d.recordLine(row[0], row[1], row[2]))
		}
		listed[row[0]] = true
	}
}

func (d *distribution) recordLine(member, digest, size string) ecosystem.Verdict {
	algorithm, sum, _ := strings.Cut(digest, "=")
	if recordHashes[algorithm] == nil {
		return verdict(ecosystem.Contradicts, "it has no known hash for %.200q", member)
	}
	file, ok := d.Digest(member)
	hashed := file.SHA256[:]
	if ok && algorithm != "sha256" {
		var content []byte
		content, ok = d.Read(member)
		h := recordHashes[algorithm]()
		h.Write(content)
		hashed = h.Sum(nil)
	}
	if !ok {
		return verdict(ecosystem.Unread, "the member %.200q is a link, or too large to compare with its hash", member)
	}
	if strings.TrimRight(sum, "=") != base64.RawURLEncoding.EncodeToString(hashed) || size != "" && size != strconv.FormatInt(file.SizeBytes, 10) {
		return verdict(ecosystem.Contradicts, "it has another hash or size for %.200q than the member has", member)
	}
	return ecosystem.Verdict{Outcome: ecosystem.Agrees}
}
