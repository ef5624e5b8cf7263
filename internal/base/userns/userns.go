// Package userns diagnoses why this process cannot create the user namespaces of the native sandbox, and suggests a
// command that fixes it. It names only causes that the machine's own files show, and changes nothing.
package userns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Kubernetes is the value that Container returns inside a Kubernetes pod.
const Kubernetes = "kubernetes"

// ErrRefused is wrapped by a sandbox's error if Change has found why the machine forbids user namespaces.
var ErrRefused = errors.New("namespaces are refused")

// Error is a sandbox's failure, together with advice on how to fix the machine.
type Error struct {
	Err    error
	Change string
}

// Error implements error.
func (e *Error) Error() string { return e.Err.Error() + "; " + e.Change }

// Unwrap returns the failure.
func (e *Error) Unwrap() error { return e.Err }

// machine gives Change access to the host's files and environment.
type machine struct {
	files   func(path string) (text string, exists bool)
	env     func(name string) string
	root    bool
	program string
}

func thisMachine() machine {
	program, _ := os.Executable() // it fails only without /proc
	program, _ = filepath.EvalSymlinks(program)
	return machine{env: os.Getenv, root: os.Geteuid() == 0, program: program, files: func(path string) (string, bool) {
		b, err := os.ReadFile(path)
		return strings.TrimSpace(string(b)), err == nil
	}}
}

// Container returns kubernetes, docker or podman if this process runs in one of their containers, and otherwise "".
func Container() string { return thisMachine().container() }

// Change returns advice on how to allow the native sandbox's namespaces on this machine. It returns "" if nothing is
// known to forbid them.
func Change() string { return thisMachine().change() }

// Privilege returns advice on how to run a container of the given kind in privileged mode.
func Privilege(container string) string {
	if container == Kubernetes {
		return "give the container securityContext: {privileged: true}, in a namespace whose pod security level is privileged"
	}
	return "start the container with " + container + " run --privileged, which gives its root all rights on the host"
}

func (m machine) container() string {
	_, docker := m.files("/.dockerenv")
	_, podman := m.files("/run/.containerenv")
	switch {
	case m.env("KUBERNETES_SERVICE_HOST") != "":
		return Kubernetes
	case docker:
		return "docker"
	case podman:
		return "podman"
	}
	return ""
}

func (m machine) change() string {
	const sysAdmin = 1 << 21 // CAP_SYS_ADMIN
	capabilities, err := strconv.ParseUint(m.status("CapBnd"), 16, 64)
	limited, filtered := err == nil && capabilities&sysAdmin == 0, m.status("Seccomp") == "2"
	profile, _ := m.files("/proc/self/attr/current")
	switch {
	case m.container() != "" && (limited || filtered): // its settings are the host's, and cannot be changed in it
		return Privilege(m.container())
	case m.setting("user.max_user_namespaces") == "0":
		return sysctlAdvice("user.max_user_namespaces=10000")
	case m.root && limited:
		return "root lacks the capability CAP_SYS_ADMIN here: give it back, or run gavel as an ordinary user"
	case !m.root && m.setting("kernel.unprivileged_userns_clone") == "0":
		return sysctlAdvice("kernel.unprivileged_userns_clone=1")
	case !m.root && m.setting("kernel.apparmor_restrict_unprivileged_userns") == "1" && !strings.HasPrefix(profile, "gavel"):
		return fmt.Sprintf("allow this program user namespaces: printf %%s '%s' | sudo tee /etc/apparmor.d/%s | sudo apparmor_parser -r",
			strings.ReplaceAll(strings.TrimSpace(AppArmorProfile(m.program)), "\n", " "), AppArmorName(m.program))
	case filtered && m.env("INVOCATION_ID") != "": // systemd sets it for units
		return "remove SystemCallFilter= and RestrictNamespaces= from this process's unit"
	}
	return ""
}

// sysctlAdvice returns advice with a command that changes a kernel setting, at once and at each boot.
func sysctlAdvice(setting string) string {
	return "allow user namespaces: echo " + setting + " | sudo tee -a /etc/sysctl.d/60-gavel.conf | sudo sysctl -p -"
}

func (m machine) setting(name string) string {
	value, _ := m.files("/proc/sys/" + strings.ReplaceAll(name, ".", "/"))
	return value
}

// status returns a field of this process's status (proc_pid_status(5)).
func (m machine) status(field string) string {
	text, _ := m.files("/proc/self/status")
	_, rest, _ := strings.Cut(text, "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}
