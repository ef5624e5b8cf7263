// Package deps adds the packages that lock files list to the inputs of a build, so that each tool finds its packages
// without a network. It finds the lock files that a command needs, uses its subpackages to parse them and download the
// packages, and uploads one directory for all tools. It never changes the project.
package deps
