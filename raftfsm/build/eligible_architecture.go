package build

import (
	"fmt"
	"strings"
)

// A build with an image runs only on its pool's architecture, and terms may name an architecture (RuleArchitectures).
// docs/spec/PROTOCOL.md, 5.7, has the reasons.

// ArchitectureOf returns the system and the processor with which a worker's or a pool's class begins, such as
// "linux/arm64". It returns "" if the class names none.
func ArchitectureOf(class string) string {
	const system = "linux/"
	rest, ok := strings.CutPrefix(class, system)
	processor, _, _ := strings.Cut(rest, "/")
	if !ok || processor == "" || strings.ContainsFunc(processor, func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') }) {
		return ""
	}
	return class[:len(system)+len(processor)]
}

// SplitKind splits Terms.Kind into an architecture and a kind that the admin has assigned. Each may be empty.
// "linux/arm64/big" has both. The name of an assigned kind has no slash, so the two cannot be confused.
func SplitKind(kind string) (architecture, assigned string) {
	architecture = ArchitectureOf(kind)
	if architecture == "" {
		return "", kind
	}
	return architecture, strings.TrimPrefix(kind[len(architecture):], "/")
}

// Runs reports whether the worker can run builds for a platform, in a pool of the given architecture. The images in the
// store that such a pool takes are for that architecture. A worker that names an image by its digest has that image
// itself, and so can run it.
func (w *Worker) Runs(platform, architecture string) bool {
	if platform == PlatformHost || architecture == "" {
		return w.Offers(platform)
	}
	own := ArchitectureOf(w.Class)
	return w.Offers(platform) && (own == "" || own == architecture || w.names(platform))
}

// runs is Worker.Runs with the architecture of e's pool.
func (e *Env) runs(w *Worker, platform string) bool {
	if platform == PlatformHost {
		return w.Offers(platform)
	}
	return w.Runs(platform, e.poolArchitecture())
}

// poolArchitecture returns the result of e.Architecture, which it caches.
func (e *Env) poolArchitecture() string {
	if e.architecture == nil {
		e.architecture = new(string)
		if e.Architecture != nil {
			*e.architecture = e.Architecture(e.Pool)
		}
	}
	return *e.architecture
}

// hasArchitecture reports whether a worker has the architecture that a build's Terms.Kind names, if that names one.
func (w *Worker) hasArchitecture(kind string) bool {
	architecture, _ := SplitKind(kind)
	return architecture == "" || architecture == ArchitectureOf(w.Class)
}

// AdviseOwnPool returns the command that makes a pool like p for the workers of another architecture, and the name of
// that pool.
func (p *Pool) AdviseOwnPool(architecture string) (command, name string) {
	_, name, _ = strings.Cut(architecture, "/")
	return fmt.Sprintf("gavel pool create %s --lane %v --own --class %s --domain %v", name, p.Lane, architecture, p.Domain), name
}
