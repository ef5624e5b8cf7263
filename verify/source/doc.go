// Package source computes a build's input root from a Git commit, by the rule in the build's
// provenance (attest.GitTreeRule). So anyone with the repository can check that the build's inputs
// were that commit and nothing else. It never fetches, never runs anything that a repository
// configures, and does not rely on Git's own checks: it hashes every object again, from the commit
// to the last file, and compares the id. The root depends only on the commit's id. It is equal to
// what cas/tree makes of a clean checkout, but the two packages share no code. If a tree cannot be
// an input root, the error names the path. Head lists a commit's files, for a proof.
//
// Sources: Git's gitformat documents (objects, trees), REAPI v2 (Directory and its canonical
// form), Protocol Buffers encoding.
package source
