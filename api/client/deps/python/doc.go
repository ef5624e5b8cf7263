// Package python reads requirements files with hashes, uv.lock and poetry.lock, and finds the files that
// would be installed from them, by the user's own settings of pip. It returns them laid out as a
// directory for pip's --find-links, with what makes each tool use that directory and no network. It
// never runs a tool, and it never returns a file whose hash the lock file does not have.
package python
