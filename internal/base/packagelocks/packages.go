package packagelocks

import (
	"path"
	"slices"
	"strings"
)

// Root is the directory in which a build finds its packages.
const Root = "/build/deps"

// ProjectDir is a directory in Root, beside the tools' package directories. CopyCommand copies its files into the
// project's directory.
const ProjectDir = "project"

// None is the value of --lock that selects no lock file.
const None = "none"

// CopyCommand stands before a command whose tool looks for packages only in the project's directory. The build makes the
// copy, so that its sources stay exactly the project's files.
var CopyCommand = []string{"/bin/sh", "-c", "cp -Rf " + Root + "/" + ProjectDir + `/. . && exec "$@"`, "sh"}

// MayCopy reports whether CopyCommand may put a file into the project: a lock file that gavel has rewritten, the settings
// of npm or pnpm, or a download of Meson.
func MayCopy(name string) bool {
	base := path.Base(name)
	isRequirements := strings.Contains(name, "requirements") && path.Ext(name) == ".txt"
	return Is(name) || isRequirements || base == ".npmrc" || base == "pnpm-workspace.yaml" || path.Base(path.Dir(name)) == "packagecache"
}

// KeepsChecks reports whether a tool still compares each package with its lock file, and runs nothing else, if it gets this
// variable. That holds only for Go. The other tools read settings that lie beside the packages.
func KeepsChecks(name, value string) bool {
	switch name {
	case "GOPROXY", "GONOPROXY", "GOSUMDB":
		return true
	case "GOTOOLCHAIN":
		return value == "local"
	}
	return false
}

// Separators has the variables that are lists. Gavel appends its entry to the value that a build has.
var Separators = map[string]string{"NODE_OPTIONS": " ", "PYTHONPATH": ":"}

// variables are those with which gavel leads a tool to its packages.
var variables = strings.Fields(`
	GOPROXY GONOPROXY GOSUMDB GOTOOLCHAIN CARGO_HOME GIT_CONFIG_SYSTEM NODE_OPTIONS PYTHONPATH
	npm_config_allow_remote npm_config_audit npm_config_cache npm_config_fund npm_config_manage_package_manager_versions npm_config_offline
	npm_config_prefer_online npm_config_registry npm_config_replace_registry_host npm_config_update_notifier npm_config_userconfig
	pnpm_config_manage_package_manager_versions pnpm_config_offline pnpm_config_pm_on_fail pnpm_config_registry pnpm_config_trust_lockfile
	pnpm_config_update_notifier YARN_DISABLE_SELF_UPDATE_CHECK YARN_YARN_OFFLINE_MIRROR
	PIP_BREAK_SYSTEM_PACKAGES PIP_CACHE_DIR PIP_COMPILE PIP_DISABLE_PIP_VERSION_CHECK PIP_FIND_LINKS PIP_NO_BUILD_ISOLATION PIP_NO_INDEX
	PIP_NO_INPUT PIP_RETRIES PIP_ROOT_USER_ACTION PIP_TRUSTED_HOST UV_FIND_LINKS UV_OFFLINE UV_PYTHON_DOWNLOADS 
	POETRY_KEYRING_ENABLED POETRY_SYSTEM_GIT_CLIENT POETRY_EXPERIMENTAL_SYSTEM_GIT_CLIENT`)

// IsVariable reports whether gavel may set a variable for a build's packages.
func IsVariable(name string) bool {
	return slices.Contains(variables, name) || strings.HasPrefix(name, "CARGO_REGISTRIES_") && strings.HasSuffix(name, "_INDEX")
}

// MaySet reports whether packages can have changed a variable's value from `was`, which may be empty, to `is`. own says
// that the user has set the variable.
func MaySet(name, was, is string, own bool) bool {
	separator, isList := Separators[name]
	if !isList {
		return IsVariable(name) && !own
	}
	if was != "" {
		was += separator
	}
	entry, appended := strings.CutPrefix(is, was)
	entry = strings.TrimPrefix(entry, "--require ")
	return appended && strings.HasPrefix(entry, Root+"/") && !strings.Contains(entry, separator)
}
