package profile

import (
	"cmp"

	"github.com/elastic/go-seccomp-bpf/arch"
)

// newerNames are the calls that the library's tables lack. New calls have one number on all
// architectures, but only amd64 has uprobe.
var newerNames = map[uint32]string{336: "uprobe", 468: "file_getattr", 469: "file_setattr", 470: "listns", 471: "rseq_slice_yield"}

// callName returns the name by which engines know a call of an architecture, which is libseccomp's.
func callName(of *arch.Info, call uint32) string {
	name := cmp.Or(of.SyscallNumbers[int(call)], newerNames[call])
	if name == "fstatat" { // the library's name on arm64; an engine would drop the rule
		return "newfstatat"
	}
	return name
}
