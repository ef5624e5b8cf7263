// Package python reads requirements files with hashes, uv.lock and poetry.lock. It uses the user's own pip settings to
// find the files that would be installed from them. It arranges those files as a directory for pip's --find-links, and
// adds the settings that make each tool use that directory instead of the network. It never returns a file whose hash is
// not in the lock file. Only Pin, which writes such a file, runs pip.
package python
