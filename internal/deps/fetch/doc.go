// Package fetch downloads the files that lock files list, and stores them in the user's cache. It downloads several
// files at a time, resumes interrupted downloads, and returns only files whose hash matches the lock file.
//
// It knows nothing of tools or farms: its sibling packages say where each file is, and which credentials to use.
// Credentials are sent only to the host that they are for, and are never stored.
package fetch
