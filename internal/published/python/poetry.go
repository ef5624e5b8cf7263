package python

import (
	"slices"
	"strconv"
	"strings"
)

// readPoetry reads the table [tool.poetry]. Poetry has its own notation for ranges and conditions, and simplifies them when it packs.
func (m *manifest) readPoetry() {
	poetry := m.settings.table("tool", "poetry")
	if poetry.text("name") == "" {
		return
	}
	m.declareName(poetry.text("name"), poetry.text("version"))
	needs := poetry.table("dependencies")
	if needs["python"] != nil {
		m.declarePython(poetryRange(needs.text("python")))
	}
	groups := map[string][]string{}
	for extra := range poetry.table("extras") {
		groups[extra] = nil
	}
	for name := range needs {
		if name == "python" {
			continue
		}
		requirement := poetryRequirement(needs, name)
		if needs.table(name)["optional"] != true {
			groups[""] = append(groups[""], requirement)
		}
		for extra := range poetry.table("extras") {
			if slices.Contains(canonicalNames(poetry.table("extras").texts(extra)), canonicalName(name)) {
				groups[extra] = append(groups[extra], requirement)
			}
		}
	}
	m.declareDependencies(groups)
	m.rewritten[pythonVersions], m.rewritten[dependencies] = true, true
	points := map[string][]string{"console_scripts": poetry.table("scripts").pairs()}
	for group := range poetry.table("plugins") {
		points[group] = append(points[group], poetry.table("plugins", group).pairs()...)
	}
	m.declareEntryPoints(points)
}

// poetryRequirement returns a Poetry dependency in the notation of PEP 508. If only Poetry itself can translate it, the
// result has the dependency's name and a placeholder range that matches no release.
func poetryRequirement(needs table, name string) string {
	unknown := name + " ===as-poetry-writes-it"
	details := needs.table(name)
	versions := poetryRange(needs.text(name) + details.text("version"))
	if _, err := canonicalSpecifiers(versions); err != nil || needs.list(name) != nil {
		return unknown
	}
	for key := range details {
		if !slices.Contains([]string{"version", "optional", "extras", "markers", "source", "allow-prereleases"}, key) {
			return unknown
		}
	}
	return name + "[" + strings.Join(details.texts("extras"), ",") + "]" + versions + ";" + details.text("markers")
}

// poetryRange translates ^1.2, ~1.2, 1.2 and *. It leaves other ranges as they are.
func poetryRange(text string) string {
	text = strings.TrimSpace(text)
	switch {
	case text == "" || text == "*":
		return ""
	case text[0] >= '0' && text[0] <= '9':
		return "==" + text
	case text[0] != '^' && text[0] != '~' || !plainRelease.MatchString(text[1:]):
		return text
	}
	parts := strings.Split(text[1:], ".")
	raised := min(1, len(parts)-1)
	if text[0] == '^' {
		raised = 0
		for raised < len(parts)-1 && parts[raised] == "0" {
			raised++
		}
	}
	n, err := strconv.Atoi(parts[raised])
	if err != nil {
		return text
	}
	parts[raised] = strconv.Itoa(n + 1)
	return ">=" + text[1:] + ",<" + strings.Join(parts[:raised+1], ".")
}
