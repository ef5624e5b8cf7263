package project_test

import (
	"testing"

	"gavel/api/client/project"
)

func needs(kind string, tools ...project.Tool) *project.Project {
	return &project.Project{Kind: kind, Tools: tools}
}

// An image counts if its source or name says that it has every program in a version that will do.
func TestImageFor(t *testing.T) {
	images := []project.Image{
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
		tools []project.Tool
		want  string
	}{
		{[]project.Tool{{Program: "go", Version: "1.18"}}, "old"},
		{[]project.Tool{{Program: "go", Version: "1.24.0"}}, "all"},
		{[]project.Tool{{Program: "go", Version: "1.26.8"}}, "golang:1.26"},
		{[]project.Tool{{Program: "go", Version: "1.28"}}, ""},
		{[]project.Tool{{Program: "make"}, {Program: "cc"}}, "c"},
		{[]project.Tool{{Program: "cmake"}, {Program: "c++"}}, "all"},
		{[]project.Tool{{Program: "node", Version: "18"}, {Program: "npm"}}, "mine"},
		{[]project.Tool{{Program: "node"}, {Program: "python3"}}, "full"},
		{[]project.Tool{{Program: "cargo"}}, ""},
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
		needs        *project.Project
		name, source string
	}{
		{needs("Go", project.Tool{Program: "go", Version: "1.12"}, project.Tool{Program: "git"}), "golang:1.24-2", library + "golang:1.24"},
		{needs("Go", project.Tool{Program: "go", Version: "1.30.1"}), "golang:1.30", library + "golang:1.30"},
		{needs("Go", project.Tool{Program: "go", Version: "1.22"}, project.Tool{Program: "xz"}), "go-trixie-2", "debootstrap:trixie?include=gcc,golang-go,libc6-dev,xz-utils"},
		{needs("Go", project.Tool{Program: "go", Version: "1.26.8"}, project.Tool{Program: "xz"}), "go-testing", "debootstrap:testing?include=gcc,golang-go,libc6-dev,xz-utils"},
		{needs("Bazel", project.Tool{Program: "bazel"}), "bazel-bookworm", "debootstrap:bookworm?include=bazel-bootstrap"},
		{needs("Shell"), "debian:trixie", library + "debian:trixie"},
		{needs("Make", project.Tool{Program: "make"}), "gcc:14", library + "gcc:14"},
		{needs("Autotools", project.Tool{Program: "cc"}, project.Tool{Program: "autoreconf"}), "gcc:14", library + "gcc:14"},
		{needs("Rust", project.Tool{Program: "cargo", Version: "1.56.1"}), "rust:1.85", library + "rust:1.85"},
		{needs("Node", project.Tool{Program: "node", Version: "22.12.0"}, project.Tool{Program: "npm"}), "node:22", library + "node:22"},
		{needs("Python", project.Tool{Program: "pip"}, project.Tool{Program: "python3", Version: "3.8"}), "python:3.13", library + "python:3.13"},
		{needs("Python", project.Tool{Program: "python3"}, project.Tool{Program: "flit_core"}), "python-trixie", "debootstrap:trixie?include=flit,python3"},
		{needs("CMake", project.Tool{Program: "cmake"}, project.Tool{Program: "c++"}), "cmake-trixie", "debootstrap:trixie?include=cmake,g++"},
	} {
		name, source := c.needs.Proposal([]project.Image{{Names: []string{"go-trixie", "golang:1.24"}}})
		if name != c.name || source != c.source {
			t.Errorf("for %v: %s from %s, want %s from %s", c.needs.Tools, name, source, c.name, c.source)
		}
		if found := c.needs.ImageFor([]project.Image{{Names: []string{name}, Source: source}}); found != name {
			t.Errorf("the image %s from %s is not recognised for %v", name, source, c.needs.Tools)
		}
	}
}
