// Package ignore parses files such as .gitignore, and decides which paths their patterns match, as `git check-ignore`
// does. It never reads a directory. The caller passes in the ignore files that it finds, and asks about a path only if
// no parent directory is ignored. Like git, the package accepts any file content. Matching takes time in proportion to
// the lengths of pattern and path.
package ignore
