package container

import (
	"bytes"
	"crypto/sha256"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"gavel/sandbox/container/pid1"
)

// initPrefix begins the name of PID 1's program in its directory. The digest of the program
// follows.
const initPrefix = "init-"

// embeddedInit is PID 1's program, if the tag gavel_init has embedded it. It is nil in a plain go build, and this binary
// then serves as PID 1 itself.
var embeddedInit []byte

// InstallInit copies PID 1's program into a directory of the runner, so that an upgrade of
// gavel cannot change it under running containers, and removes older copies. from is a path
// on this machine. If it is empty, the embedded program or this binary is used.
func InstallInit(dir, from string) (string, error) {
	program, err := initProgram(from)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(program)
	name := fmt.Sprintf("%s%x", initPrefix, sum[:8])
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", fmt.Errorf("reading the init program's directory: %w", err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), initPrefix) {
			if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
				return "", fmt.Errorf("removing an old init program: %w", err)
			}
		}
	}
	path := filepath.Join(dir, name)
	err = os.WriteFile(path, program, 0o755)
	if err == nil {
		err = os.Chmod(path, 0o755) // independent of this process's umask
	}
	if err != nil {
		return "", fmt.Errorf("writing the init program: %w", err)
	}
	return path, nil
}

// initProgram reads PID 1's program and checks that it can run in any image.
func initProgram(from string) ([]byte, error) {
	program := embeddedInit
	if from == "" && program == nil {
		self, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("finding this program's executable: %w", err)
		}
		from = self
	}
	if from != "" {
		var err error
		if program, err = os.ReadFile(from); err != nil {
			return nil, fmt.Errorf("reading the init program: %w", err)
		}
	}
	if err := checkStatic(program); err != nil {
		return nil, fmt.Errorf("the containers' init program %s needs shared libraries that an image might lack (%w); build gavel with make build, or with CGO_ENABLED=0", pid1.Path, err)
	}
	return program, nil
}

// checkStatic returns an error unless program is a statically linked ELF binary.
func checkStatic(program []byte) error {
	f, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return err
	}
	for _, p := range f.Progs {
		if p.Type == elf.PT_INTERP {
			return errors.New("the program is linked dynamically")
		}
	}
	return nil
}
