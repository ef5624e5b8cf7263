package policy

import (
	"slices"
	"strings"

	"gavel/internal/base/shortid"
	"gavel/internal/base/userinput"
)

// Input is an entry of a policy's tool_inputs.
type Input struct {
	// Pattern is a path in which * matches any characters, including slashes.
	Pattern string
	// SHA256 is the required digest of the file; nil allows any digest.
	SHA256 *[32]byte
}

// parseInputs reads "PATTERN", "sha256:…" or "PATTERN sha256:…".
func parseInputs(list []string) (out []Input, err error) {
	if len(list) > maxListed {
		return nil, userinput.At("tool_inputs", "lists %d entries, want at most %d", len(list), maxListed)
	}
	for _, text := range list {
		in := Input{Pattern: strings.TrimSpace(text)}
		last := strings.LastIndexByte(in.Pattern, ' ') + 1
		if digest, ok := strings.CutPrefix(userinput.Word(in.Pattern[last:]), "sha256:"); ok {
			sum, whole := shortid.Whole(digest)
			if !whole {
				return nil, userinput.At("tool_inputs", "has %q, want 64 hex digits after sha256:", text)
			}
			if in.SHA256, in.Pattern = &sum, strings.TrimSpace(in.Pattern[:last]); in.Pattern == "" {
				in.Pattern = "*"
			}
		}
		if in.Pattern == "" {
			return nil, userinput.At("tool_inputs", "has an empty entry, want a pattern such as bazel-out/*.params, sha256:…, or both")
		}
		out = append(out, in)
	}
	return out, nil
}

// AllowsToolInput reports whether tool_inputs allows this file, which a build tool wrote itself or fetched from a repository.
func (p *Policy) AllowsToolInput(path string, sha256 [32]byte) bool {
	return slices.ContainsFunc(p.ToolInputs, func(in Input) bool {
		return (in.SHA256 == nil || *in.SHA256 == sha256) && matches(in.Pattern, path)
	}) && !slices.ContainsFunc(p.more, func(also Policy) bool { return !also.AllowsToolInput(path, sha256) })
}

// Pins reports whether an entry of tool_inputs pins the file: the entry has the file's digest, and its pattern matches path.
// byPath is true if the pattern is exactly path. Among combined policies, one must pin the file, and all must allow it.
func (p *Policy) Pins(path string, sha256 [32]byte) (pinned, byPath bool) {
	for _, one := range p.each() {
		for _, in := range one.ToolInputs {
			if in.SHA256 != nil && *in.SHA256 == sha256 && matches(in.Pattern, path) {
				pinned, byPath = true, byPath || in.Pattern == path
			}
		}
	}
	if !pinned || !p.AllowsToolInput(path, sha256) {
		return false, false
	}
	return true, byPath
}

func matches(pattern, path string) bool {
	first, pattern, starred := strings.Cut(pattern, "*")
	path, ok := strings.CutPrefix(path, first)
	if !starred {
		return ok && path == ""
	}
	for ok {
		var part string
		if part, pattern, starred = strings.Cut(pattern, "*"); !starred {
			return strings.HasSuffix(path, part)
		}
		_, path, ok = strings.Cut(path, part)
	}
	return false
}
