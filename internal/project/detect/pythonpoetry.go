package detect

import (
	"strconv"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// addPoetry adds a table of dependencies in Poetry's format, without the optional ones.
func (r *requirementList) addPoetry(dependencies table) {
	for _, name := range sortedKeys(dependencies) {
		variants := dependencies.tables(name)
		if one := dependencies.table(name); one != nil {
			variants = []table{one}
		} else if variants == nil {
			variants = []table{{"version": dependencies.text(name)}}
		}
		for _, v := range variants {
			switch {
			case name == "python" || v["optional"] == true:
			case hasPoetrySource(v):
				r.foreign = append(r.foreign, name)
			default:
				r.add(poetryRequirement(name, v))
			}
		}
	}
}

// hasPoetrySource reports whether one of Poetry's dependencies comes from a path or an address.
func hasPoetrySource(v table) bool {
	return v["path"] != nil || v["file"] != nil || v["git"] != nil || v["url"] != nil
}

// poetryRequirement converts one of Poetry's dependencies to PEP 508.
func poetryRequirement(name string, v table) string {
	if extras := v.texts("extras"); extras != nil {
		name += "[" + strings.Join(extras, ",") + "]"
	}
	var markers []string
	if v.text("markers") != "" {
		markers = append(markers, "("+v.text("markers")+")")
	}
	if v.text("platform") != "" {
		markers = append(markers, "sys_platform == '"+v.text("platform")+"'")
	}
	for _, m := range poetryBound.FindAllStringSubmatch(poetryVersions(v.text("python")), -1) {
		markers = append(markers, "python_version "+m[1]+" '"+m[2]+"'")
	}
	return strings.TrimSuffix(name+poetryVersions(v.text("version"))+"; "+strings.Join(markers, " and "), "; ")
}

var poetryBound = lazyregexp.New(`([<>=!~^]*) *([0-9][\w.*+-]*)`)

// poetryVersions converts Poetry's versions, such as ^1.2, to those of PEP 440. PEP 440 has no alternatives, so only the last one counts.
func poetryVersions(text string) string {
	var bounds []string
	for _, m := range poetryBound.FindAllStringSubmatch(text[strings.LastIndexByte(text, '|')+1:], -1) {
		parts := strings.Split(numbers.FindString(m[2]), ".")
		at := min(1, len(parts)-1) // the part that must stay
		switch m[1] {
		case "^":
			for at = 0; at < len(parts)-1 && parts[at] == "0"; {
				at++
			}
		case "~":
		case "", "=":
			bounds = append(bounds, "=="+m[2])
			continue
		default:
			bounds = append(bounds, m[1]+m[2])
			continue
		}
		n, _ := strconv.Atoi(parts[at]) // it has only digits
		bounds = append(bounds, ">="+m[2], "<"+strings.Join(append(parts[:at], strconv.Itoa(n+1)), "."))
	}
	return strings.Join(bounds, ",")
}
