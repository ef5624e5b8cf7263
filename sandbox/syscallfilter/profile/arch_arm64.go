package profile

import (
	"github.com/elastic/go-seccomp-bpf/arch"
	"github.com/opencontainers/runtime-spec/specs-go"
)

const architecture = specs.ArchAARCH64

var native = arch.AARCH64
