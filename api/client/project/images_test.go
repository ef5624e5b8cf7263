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
	for _, c := range []struct {
		needs        *project.Project
		name, source string
	}{
		{needs("Go", project.Tool{Program: "go", Version: "1.22"}), "go-trixie-2", "debootstrap:trixie?include=gcc,golang-go,libc6-dev"},
		{needs("Go", project.Tool{Program: "go", Version: "1.26.8"}), "go-testing", "debootstrap:testing?include=gcc,golang-go,libc6-dev"},
		{needs("Go", project.Tool{Program: "go", Version: "1.30.1"}), "golang:1.30", "docker://docker.io/library/golang:1.30"},
		{needs("Bazel", project.Tool{Program: "bazel"}), "bazel-bookworm", "debootstrap:bookworm?include=bazel-bootstrap"},
		{needs("Shell"), "shell-trixie", "debootstrap:trixie"},
		{needs("Rust", project.Tool{Program: "cargo"}), "rust-trixie", "debootstrap:trixie?include=cargo,libc6-dev"},
		{needs("Node", project.Tool{Program: "node"}, project.Tool{Program: "npm"}), "node-trixie", "debootstrap:trixie?include=nodejs,npm"},
		{needs("Node", project.Tool{Program: "node", Version: "22.12.0"}, project.Tool{Program: "npm"}), "node-testing", "debootstrap:testing?include=nodejs,npm"},
		{needs("CMake", project.Tool{Program: "cmake"}, project.Tool{Program: "c++"}), "cmake-trixie", "debootstrap:trixie?include=cmake,g++"},
	} {
		name, source := c.needs.Proposal([]project.Image{{Names: []string{"go-trixie"}}})
		if name != c.name || source != c.source {
			t.Errorf("for %v: %s from %s, want %s from %s", c.needs.Tools, name, source, c.name, c.source)
		}
		if found := c.needs.ImageFor([]project.Image{{Names: []string{name}, Source: source}}); found != name {
			t.Errorf("the image %s from %s is not recognised for %v", name, source, c.needs.Tools)
		}
	}
}
