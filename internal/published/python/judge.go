package python

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/ecosystem"
)

// judge compares a published package's metadata with the commit.
type judge struct {
	*distribution
	root  *manifest
	built *distribution // nil without a build
}

// members returns a verdict for each metadata file that a build back end generates.
func (j judge) members() map[string]ecosystem.Verdict {
	var built facts
	if j.built != nil {
		built = j.built.allFacts()
	}
	all := map[string]ecosystem.Verdict{}
	for member, err := range j.damaged {
		all[member] = failure(err)
	}
	for member, stated := range j.stated {
		v := verdict(ecosystem.Agrees, "it means what the commit says")
		for _, a := range slices.Sorted(maps.Keys(stated)) {
			v = worse(v, j.aspect(member, a, stated[a], built))
		}
		all[member] = v
	}
	if j.wheel {
		j.addWheelMembers(all)
		return all
	}
	for _, dir := range j.eggInfoDirs() {
		if member := dir + "/SOURCES.txt"; j.paths.has(member) {
			all[member] = j.sources(member)
		}
	}
	maps.DeleteFunc(all, func(member string, _ ecosystem.Verdict) bool {
		return member != "PKG-INFO" && !j.writesEggInfo(path.Dir(member))
	})
	if j.paths.has("setup.cfg") && (j.root.backend == "setuptools" || j.built != nil && len(j.built.eggInfoDirs()) > 0) {
		all["setup.cfg"] = j.setupConfig()
	}
	maps.DeleteFunc(all, func(member string, _ ecosystem.Verdict) bool { // the commit's own files are no metadata
		return j.root.has(member) && sameFile(j, member, j.root.commit, clean(j.root.dir, member))
	})
	return all
}

// writesEggInfo reports whether the commit's build writes its .egg-info folder at dir. In any other place, files with
// the names of metadata are ordinary members.
func (j judge) writesEggInfo(dir string) bool {
	base, writes := j.root.eggBase, j.root.backend == "setuptools"
	if j.built != nil && len(j.built.eggInfoDirs()) > 0 {
		base = clean(path.Dir(j.built.eggInfoDirs()[0]))
		writes = true
	}
	dirs := j.eggInfoDirs() // versions of setuptools spell the name differently, but each writes one folder
	at := slices.IndexFunc(dirs, func(other string) bool { return clean(path.Dir(other)) == base })
	return writes && at >= 0 && dirs[at] == dir
}

func failure(err error) ecosystem.Verdict {
	if errors.Is(err, errTooLarge) {
		return verdict(ecosystem.Unread, "%v", err)
	}
	return verdict(ecosystem.Contradicts, "%v", err)
}

// machineDependent matches a setup.py that may compute other metadata on another machine.
var machineDependent = lazyregexp.New(`version_info|sys\.version|sys\.platform|os\.name|platform\.|environ|getenv`)

func (j judge) aspect(member string, a aspect, stated []string, built facts) ecosystem.Verdict {
	agrees := ecosystem.Verdict{Outcome: ecosystem.Agrees}
	declared, isDeclared := j.root.declared[a]
	switch {
	case isDeclared && slices.Equal(stated, declared),
		(a == links || a == namespaces) && len(stated) == 0,
		a == topLevel && j.hasModules(member, stated):
		return agrees
	case isDeclared && !j.mayDiffer(a, stated, declared):
		return verdict(ecosystem.Contradicts, "its %s %s", a, difference(stated, declared, fmt.Sprintf("%.200q", j.root.file)))
	}
	made, isBuilt := built[a]
	switch {
	case isBuilt && slices.Equal(stated, made):
		return agrees
	case a == projectVersion && isDeclared:
		return verdict(ecosystem.Unread, "the version %.100q was set at publishing: the commit has %.100q", stated[0], declared[0])
	case a == projectVersion && j.root.versionFromTag:
		return verdict(ecosystem.Unread, "its version comes from a tag, and no build has confirmed it")
	case !isBuilt:
		return verdict(ecosystem.NeedsBuild, "only a build of the commit shows its %s", a)
	}
	outcome := ecosystem.Unread
	if (a == dependencies || a == entryPoints || a == links) && !isDeclared && !machineDependent.MatchString(j.root.script) {
		outcome = ecosystem.Contradicts
	}
	return verdict(outcome, "its %s %s", a, difference(stated, made, "this machine's build"))
}

// pureTag matches the tags that a publisher can choose, without changing the commit, for a wheel that has only Python
// code. These are "purelib", a compatibility tag such as py3-none-any, and a build tag.
var pureTag = lazyregexp.New(`^(purelib|py\d+-none-any|build .*)$`)

// mayDiffer reports whether an honest build could explain a difference in one part (aspect) of a package's metadata,
// such as its version. The argument `stated` has the values in the published package, and `declared` has those in the
// commit's manifest.
func (j judge) mayDiffer(a aspect, stated, declared []string) bool {
	switch {
	case a == projectVersion:
		return true
	case a == wheelTags:
		return slices.Contains(stated, purelib) && !slices.ContainsFunc(stated, func(tag string) bool { return !pureTag.MatchString(tag) })
	case a == dependencies && j.root.rewritten[a] && j.root.backend != "setuptools": // no spelling adds a package
		known := map[string]bool{}
		for _, entry := range declared {
			known[packageOf(entry)] = true
		}
		for name := range j.root.settings.table("tool", "poetry", "dependencies") { // also optional ones that no extra has
			known[canonicalName(name)] = true
		}
		return !slices.ContainsFunc(stated, func(entry string) bool { return !known[packageOf(entry)] })
	}
	return j.root.rewritten[a]
}

// difference describes how the sorted list `stated` differs from the sorted list `wanted`, as in: has "a" and lacks
// "b", unlike OTHER. The argument `other` names the origin of the wanted list.
func difference(stated, wanted []string, other string) string {
	only := func(a []string, b listing) string {
		var quoted []string
		for _, entry := range a {
			if !b.has(entry) {
				quoted = append(quoted, fmt.Sprintf("%q", entry))
			}
		}
		return strings.Join(quoted, ", ")
	}
	var parts []string
	if added := only(stated, wanted); added != "" {
		parts = append(parts, "has "+added)
	}
	if lacking := only(wanted, stated); lacking != "" {
		parts = append(parts, "lacks "+lacking)
	}
	return strings.Join(parts, " and ") + ", unlike " + other
}

// hasModules reports whether the package really contains all the named modules. The names come from the package's file
// top_level.txt, whose path is `member`. A foreign name would be dangerous, because pip removes each listed module when
// it uninstalls an egg.
func (j judge) hasModules(member string, names []string) bool {
	base := path.Dir(path.Dir(member))
	return !slices.ContainsFunc(names, func(name string) bool {
		file := clean(base, name)
		return strings.Contains(name, ".") || !j.paths.hasDir(file) && len(j.paths.withPrefix(file+".")) == 0
	})
}

// sources checks that the package's SOURCES.txt lists only files that the package or the commit has. That matters
// because setuptools reads this list when it builds the package, and may install the listed files.
func (j judge) sources(member string) ecosystem.Verdict {
	content, ok := j.Read(member)
	if !ok {
		return failure(errTooLarge)
	}
	lines, err := parseLines(string(content))
	if err != nil {
		return failure(err)
	}
	for _, line := range lines {
		if file := path.Clean(line); !j.paths.has(file) && (path.IsAbs(file) || strings.HasPrefix(file, "..") || !j.root.has(file)) {
			return verdict(ecosystem.Unread, "it lists %.200q, which neither the package nor the commit has", line)
		}
	}
	return verdict(ecosystem.Agrees, "it lists only files of the package and of the commit")
}

// setupConfig judges an sdist's setup.cfg. That file differs from the commit's, because setuptools rewrites the
// settings and adds the section egg_info.
func (j judge) setupConfig() ecosystem.Verdict {
	v := j.compareConfig()
	if v.Outcome != ecosystem.Agrees && j.root.has("setup.cfg") {
		v.Against = clean(j.root.dir, "setup.cfg")
	}
	return v
}

func (j judge) compareConfig() ecosystem.Verdict {
	content, ok := j.Read("setup.cfg")
	if !ok {
		return failure(errTooLarge)
	}
	published, err := parseConfig(string(content))
	if err != nil {
		return failure(err)
	}
	stated, declared := settingsOf(published, false), settingsOf(j.root.config, false)
	if !slices.Equal(stated, declared) && !slices.Equal(stated, settingsOf(j.root.config, true)) {
		return verdict(ecosystem.Contradicts, "it %s", difference(stated, declared, "the commit"))
	}
	suffix := published["egg_info"]["tag_build"]
	confirmed := j.built != nil && j.built.version == j.version && validName.MatchString(strings.TrimLeft(suffix, ".+"))
	if suffix != "" && suffix != j.root.config["egg_info"]["tag_build"] && !confirmed {
		return verdict(ecosystem.Unread, "the version's suffix %.100q was set at publishing", suffix)
	}
	for _, key := range []string{"tag_date", "tag_svn_revision"} {
		if value, ok := published["egg_info"][key]; ok && value != "0" && value != j.root.config["egg_info"][key] {
			return verdict(ecosystem.Contradicts, "it sets %s to %.100q, unlike the commit", key, value)
		}
	}
	return verdict(ecosystem.Agrees, "it has the commit's settings, and the section egg_info that setuptools adds")
}

// settingsOf lists the settings of a setup.cfg, except those that setuptools adds. With inLowerCase it lowers the keys,
// as older versions of setuptools do.
func settingsOf(c config, inLowerCase bool) (all []string) {
	for section, values := range c {
		for key, value := range values {
			if section == "egg_info" && slices.Contains([]string{"tag_build", "tag_date", "tag_svn_revision"}, key) {
				continue
			}
			if inLowerCase && !strings.HasPrefix(section, "options.") { // there the keys are names, whose case matters
				key = strings.ToLower(key)
			}
			all = append(all, fmt.Sprintf("[%s] %s = %s", section, key, value))
		}
		if len(values) == 0 && strings.HasPrefix(section, "options") { // setuptools acts on such a section even if it is empty
			all = append(all, "["+section+"]")
		}
	}
	slices.Sort(all)
	return all
}

var pythonShebang = lazyregexp.New(`^#!.*python.*\n`)

func (j judge) addWheelMembers(all map[string]ecosystem.Verdict) {
	if record := j.infoDir + "/RECORD"; j.paths.has(record) {
		all[record] = worse(j.record(record), j.choiceOfFiles())
	}
	for _, member := range j.paths {
		if scheme, _ := j.dataPath(member); scheme != "scripts" {
			continue
		}
		content, _ := j.Read(member)
		code, rewritten := bytes.CutPrefix(content, []byte("#!python\n"))
		source := j.source(j.root, member)
		if !rewritten || source == "" {
			continue
		}
		original, _ := j.root.commit.Read(source)
		if first := pythonShebang.Find(original); first != nil && bytes.Equal(code, original[len(first):]) {
			all[member] = verdict(ecosystem.Agrees, "it is the commit's script %.200q, with the first line that installers replace", source)
		}
	}
}

// choiceOfFiles checks that a wheel has the same files as a wheel that was built on this machine.
//
// It acts only if setup.py chooses the wheel's files, so that gavel has merely guessed which file of the commit each
// one comes from. Without the check, a publisher could ship another file of the commit in place of the right one.
func (j judge) choiceOfFiles() ecosystem.Verdict {
	if !j.root.guessed {
		return ecosystem.Verdict{Outcome: ecosystem.Agrees}
	}
	if j.built == nil || !j.built.wheel {
		return verdict(ecosystem.NeedsBuild, "setup.py chooses the wheel's files, and no build has shown its choice. Read this list for files that are missing or misplaced")
	}
	for _, member := range j.paths {
		if strings.HasPrefix(member, j.infoDir+"/") || !j.root.paths.has(j.source(j.root, member)) {
			continue
		}
		top, _, _ := strings.Cut(member, "/")
		isBuilt := j.built.paths.has(member)
		// A newer setuptools adds more data files to a package.
		if isBuilt && !sameFile(j, member, j.built, member) || !isBuilt && (path.Ext(member) == ".py" || !j.built.paths.hasDir(top)) {
			return verdict(ecosystem.Unread, "it lists %.200q, which this machine's build lacks or has with other bytes", member)
		}
	}
	return ecosystem.Verdict{Outcome: ecosystem.Agrees}
}
