package cas

import (
	"fmt"
	"slices"
	"strings"
)

// Resource is a parsed ByteStream resource name. For a download it is
// "{instance}/blobs/{hash}/{size}", for an upload "{instance}/uploads/{uuid}/blobs/{hash}/{size}",
// possibly with more text after it. The instance may be empty or contain slashes. Before the hash
// may stand "blake3". (REAPI v2, ContentAddressableStorage.)
type Resource struct {
	Instance string
	Upload   string // the uploader's uuid for this attempt; empty for a download
	Blake3   bool   // the hash is by BLAKE3
	Digest   Digest
}

// blake3Segment stands before a hash by BLAKE3, blake3Empty is that of the empty blob.
const (
	blake3Segment = "blake3"
	blake3Empty   = "af1349b9f5f9a1a6a0404dea36dcc9499bcb25c9adc112b7cc9a93cae41f3262"
)

// reserved are the segments that an instance name must not hold (REAPI v2).
var reserved = []string{"blobs", "uploads", "actions", "actionResults", "operations", "capabilities", "compressed-blobs"}

// ReservedSegments returns the segments that an instance name must not have.
func ReservedSegments() []string { return slices.Clone(reserved) }

// ParseReadName parses the name of a download.
func ParseReadName(name string) (Resource, error) {
	return parseName(name, "blobs")
}

// ParseWriteName parses the name of an upload.
func ParseWriteName(name string) (Resource, error) {
	return parseName(name, "uploads")
}

func parseName(name, kind string) (Resource, error) {
	refuse := func(why string) (Resource, error) {
		return Resource{}, fmt.Errorf("resource name %q: %s", clip(name), why)
	}
	if len(name) > MaxResourceNameBytes {
		return refuse("longer than any valid name")
	}
	parts := strings.Split(name, "/")
	at := slices.IndexFunc(parts, func(p string) bool { return slices.Contains(reserved, p) })
	if at < 0 || parts[at] != kind {
		if at >= 0 && parts[at] == "compressed-blobs" {
			return refuse("compressed transfers are not offered, use blobs")
		}
		return refuse("no " + kind + " segment where one belongs")
	}
	r := Resource{Instance: strings.Join(parts[:at], "/")}
	if at > 0 && slices.Contains(parts[:at], "") {
		return refuse("empty segment in the instance name")
	}
	rest := parts[at+1:]
	if kind == "uploads" {
		if len(rest) < 2 || rest[0] == "" {
			return refuse("uploads wants a uuid and blobs behind it")
		}
		if rest[1] != "blobs" {
			return refuse("only plain blobs can be uploaded")
		}
		r.Upload, rest = rest[0], rest[2:]
	}
	if len(rest) > 0 && rest[0] == blake3Segment {
		r.Blake3, rest = true, rest[1:]
	}
	if len(rest) < 2 || kind == "blobs" && len(rest) > 2 {
		return refuse("blobs wants a hash and a size behind it")
	}
	if r.Blake3 && rest[0] == blake3Empty && rest[1] == "0" {
		r.Digest = Empty
		return r, nil
	}
	d, err := parseParts(rest[0], rest[1])
	if err != nil {
		return refuse(err.Error())
	}
	r.Digest = d
	return r, nil
}

// The segments that make a name one of a compressed transfer.
const compressedSegment, zstdSegment = "compressed-blobs", "zstd"

// PlainName is the name of the same transfer without compression, and says whether name
// asks for zstd: "{instance}/compressed-blobs/zstd/{hash}/{size}", or the same of an upload.
// Any other name stays as it is.
func PlainName(name string) (plain string, zstd bool) {
	if len(name) > MaxResourceNameBytes {
		return name, false
	}
	parts := strings.Split(name, "/")
	at := slices.IndexFunc(parts, func(p string) bool { return slices.Contains(reserved, p) })
	if at >= 0 && parts[at] == "uploads" {
		at += 2 // behind the uuid
	}
	if at < 0 || at+1 >= len(parts) || parts[at] != compressedSegment || parts[at+1] != zstdSegment {
		return name, false
	}
	return strings.Join(slices.Concat(parts[:at], []string{"blobs"}, parts[at+2:]), "/"), true
}

// blob returns what stands behind "blobs/".
func (r Resource) blob() string {
	switch {
	case !r.Blake3:
		return r.Digest.String()
	case r.Digest == Empty:
		return blake3Segment + "/" + blake3Empty + "/0"
	}
	return blake3Segment + "/" + r.Digest.String()
}

// ZstdName is String for a transfer in zstd.
func (r Resource) ZstdName() string {
	return strings.TrimSuffix(r.String(), "blobs/"+r.blob()) + compressedSegment + "/" + zstdSegment + "/" + r.blob()
}

// String returns the name in the form that ParseReadName or ParseWriteName accepts.
func (r Resource) String() string {
	s := "blobs/" + r.blob()
	if r.Upload != "" {
		s = "uploads/" + r.Upload + "/" + s
	}
	if r.Instance != "" {
		s = r.Instance + "/" + s
	}
	return s
}
