package profile

import (
	"github.com/elastic/go-seccomp-bpf/arch"
	"github.com/opencontainers/runtime-spec/specs-go"
)

const architecture = specs.ArchX86_64

var native = arch.X86_64
