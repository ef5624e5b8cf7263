// Package npm reads the lock files of npm, pnpm and Yarn 1 for builds without a network. It says
// which files the tool will want, where the user's own settings of npm say that they are, and how
// the tool finds them in the build. It downloads no package itself, changes nothing in the
// project, and puts no credentials into what the build sees.
package npm
