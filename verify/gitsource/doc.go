// Package gitsource computes a build's input root from a Git commit, by the rule in the build's provenance
// (attest.GitTreeRule). So anyone with the repository can check that the build's inputs were exactly that commit. Head
// and Repository also list a commit's files, for checking a proof, a release or a published package.
//
// The package never fetches, and never runs anything that a repository configures. It does not rely on Git's own
// checks: it hashes every object again, from the commit to the last file, and compares the ids. The root depends only
// on the commit's id. It equals the root that cas/tree computes for a clean checkout, but the two packages share no
// code. If a tree cannot be an input root, the error names the path.
//
// Sources: Git's gitformat documents (objects, trees), REAPI v2 (Directory and its canonical form), Protocol Buffers
// encoding.
package gitsource
