// Package npm reads the lock files of npm, pnpm and Yarn 1 for builds without a network. It lists the files that the
// tool will need, finds their URLs through the user's own npm settings, and configures the tool to find them in the
// build. It downloads no package itself, changes nothing in the project, and gives the build no credentials.
package npm
