package gitcheckout

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Git returns a command that reads a user's clone. The clone's configuration may come from a stranger, as in an
// unpacked archive. So git runs no file system monitor, hook or pager, and it uses no transport, which would start
// ssh or a credential helper. It writes no index and ignores replaced objects. The user's own settings count, because
// safe.directory and core.excludesFile are among them.
//
// No switch turns all filters and diff drivers off. So args must not compare or convert the content of files, as
// status, diff, add and describe --dirty do. Status is the safe form of git status.
func Git(ctx context.Context, dir string, args ...string) *exec.Cmd {
	return command(ctx, dir, append(trustWorkspace(dir), args...), isUserSetting, offline...)
}

// Isolated returns a command for a repository that gavel has made. No setting of the user or of the system counts, so
// the result is the same on every machine.
func Isolated(ctx context.Context, dir string, args ...string) *exec.Cmd {
	c := command(ctx, dir, args, func(string) bool { return false }, offline...)
	c.Env = append(c.Env, "GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_GLOBAL="+os.DevNull, "XDG_CONFIG_HOME="+dir)
	return c
}

// Online returns a command that downloads into a repository that gavel has made. It has the user's settings and
// variables, because they hold credentials and proxies. Never use it in a user's clone.
func Online(ctx context.Context, dir string, args ...string) *exec.Cmd {
	c := command(ctx, dir, args, func(name string) bool { return !slices.Contains(hookVariables, name) })
	// Of two equal names the later counts, so the user can change these.
	c.Env = append([]string{"GIT_ALLOW_PROTOCOL=https:http:ssh:git:file", "GIT_TERMINAL_PROMPT=0", "GIT_HTTP_LOW_SPEED_LIMIT=1", "GIT_HTTP_LOW_SPEED_TIME=60"}, c.Env...)
	return c
}

// offline is the environment in which git fetches nothing, leaves the index alone, and answers in English.
var offline = []string{"GIT_NO_REPLACE_OBJECTS=1", "GIT_NO_LAZY_FETCH=1", "GIT_ALLOW_PROTOCOL=none", "GIT_OPTIONAL_LOCKS=0", "LC_ALL=C"}

// hookVariables are the environment variables with which git tells a hook where its repository is. If a hook has
// started gavel, they may name another repository than the one to read.
var hookVariables = []string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY", "GIT_COMMON_DIR", "GIT_QUARANTINE_PATH"}

// isUserSetting reports whether a variable holds the user's configuration, or limits the search for a repository.
func isUserSetting(name string) bool {
	return strings.HasPrefix(name, "GIT_CONFIG_") || name == "GIT_CEILING_DIRECTORIES" || name == "GIT_DISCOVERY_ACROSS_FILESYSTEM"
}

// command returns a git command that runs in dir, with env added to its environment. The command inherits a GIT_
// variable of this process only if keep accepts its name.
func command(ctx context.Context, dir string, args []string, keep func(name string) bool, env ...string) *exec.Cmd {
	// The monitor is empty and not false, because older versions of git would run a program of that name.
	c := exec.CommandContext(ctx, "git", append([]string{"--no-pager", "-c", "core.fsmonitor=", "-c", "core.hooksPath=" + os.DevNull, "-C", dir}, args...)...)
	c.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(strings.ToUpper(v), "=") // Windows ignores the case
		return strings.HasPrefix(name, "GIT_") && !keep(name)
	}), env...)
	return c
}
