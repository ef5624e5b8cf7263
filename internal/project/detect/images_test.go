package detect_test

import (
	"testing"

	"gavel/internal/project/detect"
)

func needs(kind string, tools ...detect.Tool) *detect.Project {
	return &detect.Project{Kind: kind, Tools: tools}
}

// An image counts if its source or name says that it has every program in a version that will do.
func TestImageFor(t *testing.T) {
	images := []detect.Image{
		{Names: []string{"debian:12"}, Source: "debootstrap:bookworm"},
		{Names: []string{"old"}, Source: "debootstrap:bookworm?include=golang-go,python3-pip"},
		{Names: nil, Source: "debootstrap:trixie?include=golang-go"},
		{Names: []string{"c"}, Source: "debootstrap:trixie?include=g++,make&variant=minbase"},
		{Names: []string{"all"}, Source: "debootstrap:trixie?include=golang,cmake&variant=buildd"},
		{Names: []string{"golang:1.26"}, Source: "saved.tar"},
		{Names: []string{"mine"}, Source: "docker://docker.io/library/node:20-slim"},
		{Names: []string{"full"}, Source: "docker://docker.io/library/node:22"},
	}
	for _, c := range []struct {
		tools []detect.Tool
		want  string
	}{
		{[]detect.Tool{{Program: "go", Version: "1.18"}}, "old"},
		{[]detect.Tool{{Program: "go", Version: "1.24.0"}}, "all"},
		{[]detect.Tool{{Program: "go", Version: "1.26.8"}}, "golang:1.26"},
		{[]detect.Tool{{Program: "go", Version: "1.28"}}, ""},
		{[]detect.Tool{{Program: "make"}, {Program: "cc"}}, "c"},
		{[]detect.Tool{{Program: "cmake"}, {Program: "c++"}}, "all"},
		{[]detect.Tool{{Program: "node", Version: "18"}, {Program: "npm"}}, "mine"},
		{[]detect.Tool{{Program: "node"}, {Program: "python3"}}, "full"},
		{[]detect.Tool{{Program: "cargo"}}, ""},
	} {
		if got := needs("X", c.tools...).ImageFor(images); got != c.want {
			t.Errorf("for %v it takes %q, want %q", c.tools, got, c.want)
		}
	}
}

// The proposed image has what the build needs, so that the same command finds it once it is there.
func TestProposal(t *testing.T) {
	const library = "docker://docker.io/library/"
	for _, c := range []struct {
		needs        *detect.Project
		name, source string
	}{
		{needs("Go", detect.Tool{Program: "go", Version: "1.12"}, detect.Tool{Program: "git"}), "golang:1.24-2", library + "golang:1.24"},
		{needs("Go", detect.Tool{Program: "go", Version: "1.30.1"}), "golang:1.30", library + "golang:1.30"},
		{needs("Go", detect.Tool{Program: "go", Version: "1.22"}, detect.Tool{Program: "xz"}), "go-trixie-2", "debootstrap:trixie?include=gcc,golang-go,libc6-dev,xz-utils"},
		{needs("Go", detect.Tool{Program: "go", Version: "1.26.8"}, detect.Tool{Program: "xz"}), "go-testing", "debootstrap:testing?include=gcc,golang-go,libc6-dev,xz-utils"},
		{needs("Bazel", detect.Tool{Program: "bazel"}), "bazel-bookworm", "debootstrap:bookworm?include=bazel-bootstrap"},
		{needs("Shell"), "debian:trixie", library + "debian:trixie"},
		{needs("Make", detect.Tool{Program: "make"}), "gcc:14", library + "gcc:14"},
		{needs("Autotools", detect.Tool{Program: "cc"}, detect.Tool{Program: "autoreconf"}), "gcc:14", library + "gcc:14"},
		{needs("Rust", detect.Tool{Program: "cargo", Version: "1.56.1"}), "rust:1.85", library + "rust:1.85"},
		{needs("Node", detect.Tool{Program: "node", Version: "22.12.0"}, detect.Tool{Program: "npm"}), "node:22", library + "node:22"},
		{needs("Python", detect.Tool{Program: "pip"}, detect.Tool{Program: "python3", Version: "3.8"}), "python:3.13", library + "python:3.13"},
		{needs("Python", detect.Tool{Program: "python3"}, detect.Tool{Program: "meson"}), "python-trixie", "debootstrap:trixie?include=meson,python3"},
		{needs("CMake", detect.Tool{Program: "cmake"}, detect.Tool{Program: "c++"}), "cmake-trixie", "debootstrap:trixie?include=cmake,g++"},
	} {
		name, source := c.needs.Proposal([]detect.Image{{Names: []string{"go-trixie", "golang:1.24"}}})
		if name != c.name || source != c.source {
			t.Errorf("for %v: %s from %s, want %s from %s", c.needs.Tools, name, source, c.name, c.source)
		}
		if found := c.needs.ImageFor([]detect.Image{{Names: []string{name}, Source: source}}); found != name {
			t.Errorf("the image %s from %s is not recognised for %v", name, source, c.needs.Tools)
		}
	}
}
