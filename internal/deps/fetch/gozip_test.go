package fetch

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

// zipOf returns the members of a zip with these headers and no content.
func zipOf(t *testing.T, headers ...*zip.FileHeader) []*zip.File {
	var raw bytes.Buffer
	out := zip.NewWriter(&raw)
	for _, h := range headers {
		if _, err := out.CreateRaw(h); err != nil {
			t.Fatal(err)
		}
	}
	unclosed := out.Close()
	in, err := zip.NewReader(bytes.NewReader(raw.Bytes()), int64(raw.Len()))
	if err = errors.Join(unclosed, err); err != nil {
		t.Fatal(err)
	}
	return in.File
}

// From 65,535 files on, a zip ends with the records of zip64. The digests never change once recipe 2 is released.
func TestStoredZipOfManyFilesGivesItsVectors(t *testing.T) {
	var headers []*zip.FileHeader
	for i := range 65_536 {
		headers = append(headers, &zip.FileHeader{Name: fmt.Sprintf("m@v1/%05d", i)})
	}
	all := zipOf(t, headers...)
	for count, want := range map[int]string{
		65_535: "64039fa8506f607155d65dd247490cebc9a4a05805a90d5247d85c38ab05a280",
		65_536: "bb330c100f6df98a780fe49d9c174006b394233e2c1806a36c700e92d122d938",
	} {
		var out bytes.Buffer
		if err := writeStored(&out, all[:count]); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%x", sha256.Sum256(out.Bytes())); got != want {
			t.Errorf("%d files give %s", count, got)
		}
		if counted := count*(zipHeadersBytes+2*len(all[0].Name)) + zipEndBytes; out.Len() != counted {
			t.Errorf("%d files have %d bytes, and the limit counts %d", count, out.Len(), counted)
		}
	}
}

// The headers count too, so no size or offset needs zip64. The last file lacks its content, which shows if it is read.
func TestStoredZipKeepsGosLimit(t *testing.T) {
	const fits = 500<<20 - 2*(zipHeadersBytes+2) - zipEndBytes
	for size, refused := range map[uint64]bool{fits: false, fits + 1: true, 4 << 30: true, 1<<64 - 1: true} {
		err := writeStored(io.Discard, zipOf(t, &zip.FileHeader{Name: "a"}, &zip.FileHeader{Name: "b", UncompressedSize64: size}))
		if err == nil || strings.Contains(err.Error(), "500 MiB") != refused {
			t.Errorf("a file of %d bytes: %v", size, err)
		}
	}
}
