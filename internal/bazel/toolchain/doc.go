// Package toolchain lets Bazel compile C and C++ with a farm's compiler, whichever compiler the client has. It asks the
// farm for its tools, and writes them into a package of the workspace. It never trusts the text that workers send, and
// never replaces a file that a user has written or edited.
//
// The files:
//
//	target.go    the image or the workers that are asked, and the platform properties that select them
//	probe.go     the build that asks them; probe.sh is its command
//	compiler.go  the answer of that build
//	render.go    the text of the package and of the lines for .bazelrc; the templates are in package.tmpl
//	rules.go     the choice between rules_cc and Bazel's built-in rules
//	write.go     the package's files in the workspace
//	explain.go   advice for a build that has failed because the compilers differ
package toolchain
