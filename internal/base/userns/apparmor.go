package userns

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// This file writes the AppArmor profile that lets gavel make user namespaces where
// kernel.apparmor_restrict_unprivileged_userns is 1, as on Ubuntu 24.04. It loads nothing.
//
// The profile restricts nothing, and needs AppArmor 4. The native sandbox makes its namespaces in a
// program that it starts from memory. No profile attaches to such a program, so it keeps gavel's.

// AppArmorPackaged is where the package installs the program.
const AppArmorPackaged = "/usr/bin/gavel"

// AppArmorName returns the name of a program's profile, and of its file in /etc/apparmor.d. Each path has its
// own, because loading a profile replaces the one of the same name.
func AppArmorName(program string) string {
	if program == AppArmorPackaged {
		return "gavel"
	}
	sum := sha256.Sum256([]byte(program))
	return fmt.Sprintf("gavel-%x", sum[:4])
}

// AppArmorProfile returns the AppArmor profile for a program, whose path must be absolute and free of symbolic links. The text
// contains no single quote, so it can be single-quoted in a shell command.
func AppArmorProfile(program string) string {
	return fmt.Sprintf("abi <abi/4.0>,\nprofile %s \"%s\" flags=(unconfined) {\n  userns,\n}\n", AppArmorName(program), escape(program))
}

// escape writes each byte that could be part of a pattern, a variable or a quotation as an octal escape.
func escape(path string) string {
	var b strings.Builder
	for _, c := range []byte(path) {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte("/._- ", c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\%03o`, c)
		}
	}
	return b.String()
}
