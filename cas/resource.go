package cas

import (
	"fmt"
	"slices"
	"strings"
)

// Resource is a parsed ByteStream resource name. For a download it is
// "{instance}/blobs/{hash}/{size}", for an upload "{instance}/uploads/{uuid}/blobs/{hash}/{size}",
// possibly with more text after it. The instance may be empty or contain slashes. A "blake3"
// segment may precede the hash. (REAPI v2, ContentAddressableStorage.)
type Resource struct {
	Instance string
	Upload   string // the uploader's uuid for this attempt; empty for a download
	Blake3   bool   // the hash function is BLAKE3
	Digest   Digest
}

// blake3Segment precedes a BLAKE3 hash in a name. blake3Empty is the BLAKE3
// hash of the empty blob.
const (
	blake3Segment = "blake3"
	blake3Empty   = "af1349b9f5f9a1a6a0404dea36dcc9499bcb25c9adc112b7cc9a93cae41f3262"
)

// reserved lists the segments that an instance name must not contain (REAPI v2).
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
		return refuse("the name is too long")
	}
	parts := strings.Split(name, "/")
	at := slices.IndexFunc(parts, func(p string) bool { return slices.Contains(reserved, p) })
	if at < 0 || parts[at] != kind {
		if at >= 0 && parts[at] == "compressed-blobs" {
			return refuse("compressed transfers are not supported, use \"blobs\"")
		}
		return refuse("no " + kind + " segment at the expected position")
	}
	r := Resource{Instance: strings.Join(parts[:at], "/")}
	if at > 0 && slices.Contains(parts[:at], "") {
		return refuse("empty segment in the instance name")
	}
	rest := parts[at+1:]
	if kind == "uploads" {
		if len(rest) < 2 || rest[0] == "" {
			return refuse("\"uploads\" must be followed by a UUID and \"blobs\"")
		}
		if rest[1] != "blobs" {
			return refuse("only plain blobs can be uploaded, so the UUID must be followed by \"blobs\"")
		}
		r.Upload, rest = rest[0], rest[2:]
	}
	if len(rest) > 0 && rest[0] == blake3Segment {
		r.Blake3, rest = true, rest[1:]
	}
	if len(rest) < 2 || kind == "blobs" && len(rest) > 2 {
		return refuse("\"blobs\" must be followed by a hash and a size")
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

// These segments mark the name of a compressed transfer.
const compressedSegment, zstdSegment = "compressed-blobs", "zstd"

// PlainName returns the name of the same transfer without compression, and reports whether
// name asks for zstd. A zstd name is "{instance}/compressed-blobs/zstd/{hash}/{size}", or
// the matching upload name. Any other name is returned unchanged.
func PlainName(name string) (plain string, zstd bool) {
	if len(name) > MaxResourceNameBytes {
		return name, false
	}
	parts := strings.Split(name, "/")
	at := slices.IndexFunc(parts, func(p string) bool { return slices.Contains(reserved, p) })
	if at >= 0 && parts[at] == "uploads" {
		at += 2 // skip the uuid
	}
	if at < 0 || at+1 >= len(parts) || parts[at] != compressedSegment || parts[at+1] != zstdSegment {
		return name, false
	}
	return strings.Join(slices.Concat(parts[:at], []string{"blobs"}, parts[at+2:]), "/"), true
}

// blob returns the part of the name after "blobs/".
func (r Resource) blob() string {
	switch {
	case !r.Blake3:
		return r.Digest.String()
	case r.Digest == Empty:
		return blake3Segment + "/" + blake3Empty + "/0"
	}
	return blake3Segment + "/" + r.Digest.String()
}

// ZstdName is like String, for a transfer that is compressed with zstd.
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
