// Package bazel has Debian's Bazel build on farms, unchanged. It has no code of its own, and nothing
// imports it. Its tests have the tag itest, as they need bazel-bootstrap.
package bazel
