package toolchain

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/internal/base/durable"
)

// command writes the package.
const command = "gavel bazelrc --toolchain"

// attributesFile keeps git from changing the line ends of the files, which workers run.
const attributesFile = ".gitattributes"

// CheckWorkspace returns an error if Write would refuse the workspace at dir. It warns if Bazel may not load the package.
func CheckWorkspace(dir string, warn func(string)) error {
	if err := checkPlace(dir); err != nil {
		return err
	}
	_, err := findRules(dir, warn)
	return err
}

// checkPlace returns an error unless dir is the top of a workspace, and Write would replace no file of the user.
func checkPlace(dir string) error {
	isTop := slices.ContainsFunc([]string{"MODULE.bazel", "REPO.bazel", "WORKSPACE.bazel", "WORKSPACE"}, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return err == nil && !info.IsDir()
	})
	if !isTop {
		return refusal.Because(errors.New("this directory has no MODULE.bazel and no WORKSPACE: run the command at the top of a workspace"))
	}
	if info, err := os.Lstat(filepath.Join(dir, Dir)); err == nil && !info.IsDir() {
		return refusal.Because(fmt.Errorf("%s is a file or a link, and gavel needs that name for a directory: move it away", Dir))
	}
	for _, name := range []string{"BUILD", buildFile, constraintsFile, guardFile, attributesFile} { // BUILD.bazel would hide a BUILD
		if err := checkOwn(dir, name); err != nil {
			return refusal.Because(err)
		}
	}
	return nil
}

// checkOwn returns an error if a file of the package exists, and is not as gavel has written it.
func checkOwn(dir, name string) error {
	file := filepath.Join(dir, Dir, name)
	info, err := os.Lstat(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var text []byte
	if err == nil && info.Mode().IsRegular() {
		text, err = os.ReadFile(file)
	}
	if err != nil {
		return err
	}
	if !isSealed(string(text)) {
		return fmt.Errorf("%s/%s was edited, or gavel has not written it, so gavel changes nothing. Move or delete that file, and run the command again", Dir, name)
	}
	return nil
}

// sealStart begins the last line of each file. That line has a checksum of the lines above it.
const sealStart = "\n# gavel replaces this file only if nobody has edited it. Checksum: "

func seal(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s%s%x\n", text, sealStart, sum[:8])
}

func isSealed(file string) bool {
	file = strings.ReplaceAll(file, "\r\n", "\n") // git may change the line ends
	end := strings.LastIndex(file, sealStart)
	return end >= 0 && seal(file[:end]) == file
}

// Write writes the package into the workspace at dir, and returns the lines for .bazelrc that select it.
func Write(dir string, t *Target, c *Compiler) (bazelrc string, _ error) {
	if err := checkPlace(dir); err != nil {
		return "", err
	}
	rulesCC, err := findRules(dir, func(string) {}) // CheckWorkspace gives the warning
	if err != nil {
		return "", err
	}
	s := settingsOf(t, c, rulesCC)
	if err := s.writeFiles(filepath.Join(dir, Dir)); err != nil {
		return "", fmt.Errorf("writing the toolchain: %w", err)
	}
	return s.render("bazelrc")
}

// writeFiles writes the BUILD file after the files that it names, so a crash leaves a package that Bazel can load.
func (s *settings) writeFiles(dir string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	for _, name := range slices.Concat(s.Files, []string{attributesFile, constraintsFile, buildFile}) {
		body, err := s.render(name)
		if err != nil {
			return err
		}
		text := fmt.Sprintf("# Written by: %s\n# Compiler: %s\n\n%s", s.Command, s.Version, body)
		file := durable.File{Temp: ".new-*", Mode: durable.Ordinary}
		if name == guardFile {
			text = "#!/bin/sh\n" + text
			file.Mode = 0o755
		}
		if err := file.Write(filepath.Join(dir, name), []byte(seal(text))); err != nil {
			return err
		}
	}
	if slices.Contains(s.Files, guardFile) {
		return nil
	}
	if err := os.Remove(filepath.Join(dir, guardFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
