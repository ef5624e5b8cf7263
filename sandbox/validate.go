package sandbox

import (
	"path"
	"path/filepath"
	"strings"

	"github.com/opencontainers/go-digest"
)

// Complete validates s and fills in its default limits. The worker's engine and every
// runner call it first, so that they all refuse the same Specs.
func (s Spec) Complete() (Spec, error) {
	if err := s.Validate(); err != nil {
		return s, err
	}
	s.Limits = s.Limits.WithDefaults()
	s.Limits.CPUMillis = s.cpuMillis()
	return s, nil
}

// Validate checks that s is a valid Spec for any runner. It checks the limits
// after WithDefaults, and does not look at the machine's directories. Its
// errors wrap ErrRefused and end with a sentence for the requester.
func (s Spec) Validate() error {
	if !ValidRoot(s.Root) {
		return refuse("root file system %q is neither %q nor an image's config digest (sha256: and 64 lowercase hex digits)", s.Root, HostRoot)
	}
	if err := s.validateCommand(); err != nil {
		return err
	}
	if s.WorkDir != "" {
		if err := ValidatePath(s.WorkDir); err != nil {
			return refuse("working directory %q %s", s.WorkDir, err)
		}
	}
	if err := s.validateOutputs(); err != nil {
		return err
	}
	if (s.Stdout == nil) != (s.Stderr == nil) {
		return refuse("only one of stdout and stderr has a writer; set both or none")
	}
	if s.Grace < 0 {
		return refuse("the grace period of %v is negative", s.Grace)
	}
	if err := s.Variation.validate(); err != nil {
		return err
	}
	for _, d := range []struct{ name, dir string }{{"input", s.InputDir}, {"output", s.OutputDir}} {
		if !filepath.IsAbs(d.dir) || strings.ContainsRune(d.dir, 0) {
			return refuse("the %s directory %q is not an absolute path", d.name, d.dir)
		}
	}
	return s.Limits.Validate()
}

func (s Spec) validateCommand() error {
	if len(s.Argv) == 0 || s.Argv[0] == "" {
		return refuse("there is no command; give at least a program name")
	}
	total := 0
	for i, a := range s.Argv {
		if strings.ContainsRune(a, 0) {
			return refuse("argument %d contains a NUL byte", i)
		}
		if len(a) >= maxArgBytes {
			return refuse("argument %d has %d bytes; the kernel accepts fewer than %d, so put the argument in a file", i, len(a), maxArgBytes)
		}
		total += len(a) + 1
	}
	for _, kv := range s.Env {
		name, _, ok := strings.Cut(kv, "=")
		if !ok || name == "" || strings.ContainsRune(kv, 0) {
			return refuse("environment entry %q is not of the form NAME=value, or contains a NUL byte", kv)
		}
		if len(kv) >= maxArgBytes {
			return refuse("environment variable %s has %d bytes; the kernel accepts fewer than %d", name, len(kv), maxArgBytes)
		}
		total += len(kv) + 1
	}
	if total > maxArgTotalBytes {
		return refuse("arguments and environment have %d bytes; the kernel accepts at most %d, so put some of them in a file", total, maxArgTotalBytes)
	}
	return nil
}

func (s Spec) validateOutputs() error {
	maximum := maxOutputs
	if s.Wide {
		maximum = maxWideOutputs
	}
	if s.OutputsAtRoot && s.Anew {
		return refuse("the options OutputsAtRoot (output paths start at the input root) and Anew (outputs must be recreated) cannot be combined")
	}
	if len(s.Outputs) > maximum {
		return refuse("%d outputs are declared; at most %d are allowed, so declare their directory instead", len(s.Outputs), maximum)
	}
	seen := make(map[string]bool, len(s.Outputs))
	for _, o := range s.Outputs {
		if err := ValidatePath(o); err != nil && (o != "." || !s.OutputsAtRoot) {
			return refuse("output %q %s", o, err)
		}
		if seen[o] {
			return refuse("output %q is declared twice", o)
		}
		seen[o] = true
	}
	return nil
}

// pathError is an error text without a subject, such as "is empty". The caller puts the path in front.
type pathError string

func (e pathError) Error() string { return string(e) }

// ValidatePath checks that p is a clean, relative, slash-separated path that
// stays below its base: no "", ".", "..", "//" or NUL.
func ValidatePath(p string) error {
	switch {
	case p == "":
		return pathError("is empty; name a path below the working directory")
	case strings.ContainsRune(p, 0):
		return pathError("contains a NUL byte")
	case len(p) > maxPathBytes:
		return pathError("is longer than a path may be")
	case path.IsAbs(p):
		return pathError("is absolute; name it relative to the working directory")
	case p == "." || p == ".." || strings.HasPrefix(p, "../"):
		return pathError("does not lie below the working directory")
	case path.Clean(p) != p:
		return pathError("is not clean; write it as " + path.Clean(p))
	}
	return nil
}

// ValidRoot reports whether root has the form of Spec.Root.
func ValidRoot(root string) bool {
	if root == HostRoot {
		return true
	}
	d, err := digest.Parse(root)
	return err == nil && d.Algorithm() == digest.SHA256
}
