// Package kills kills workers, engines, commands and clients in each phase of a build, and looks for what is
// left. It has no code of its own, and nothing imports it. Its tests have the tag itest, as they need
// root and Docker.
package kills
