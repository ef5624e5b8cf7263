package compare

import (
	"bytes"
	"cmp"
	"debug/buildinfo"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/verify/diff"
)

// explainProgram returns sentences about how two programs differ: first in their Go build information, and then in
// their functions. It returns nothing for files that are not programs.
func explainProgram(theirs, ours []byte) (causes []string) {
	theirInfo, theirErr := buildinfo.Read(bytes.NewReader(theirs))
	ourInfo, ourErr := buildinfo.Read(bytes.NewReader(ours))
	if theirErr != nil || ourErr != nil {
		return explainFunctions(symbolFunctions(theirs), symbolFunctions(ours), func(string) bool { return true })
	}
	isOwn := func(name string) bool {
		return strings.HasPrefix(name, "main.") || ourInfo.Main.Path != "" && strings.HasPrefix(name, ourInfo.Main.Path)
	}
	theirFunctions, ourFunctions := goFunctions(theirs), goFunctions(ours)
	if theirInfo.GoVersion != ourInfo.GoVersion {
		causes = append(causes, fmt.Sprintf("it was compiled by %s, and here by %s. Give the job that Go, with an image or with GOTOOLCHAIN", diff.Quote(theirInfo.GoVersion), diff.Quote(ourInfo.GoVersion)))
		// Another compiler changes all code, and the standard library too.
		theirFunctions, ourFunctions = theirFunctions.namesOnly(isOwn), ourFunctions.namesOnly(isOwn)
	}
	if settings := differingSettings(theirInfo, ourInfo); len(settings) > 0 {
		causes = append(causes, "its settings differ (published / built): "+strings.Join(settings, ", "))
	}
	return append(causes, explainFunctions(theirFunctions, ourFunctions, isOwn)...)
}

// settingsOf returns the build settings and the module versions from a Go program's build information.
func settingsOf(info *buildinfo.BuildInfo) map[string]string {
	all := map[string]string{"package": info.Path, "version": info.Main.Version}
	for _, s := range info.Settings {
		all[s.Key] = s.Value
	}
	for _, m := range info.Deps {
		used := cmp.Or(m.Replace, m)
		all["module "+m.Path] = strings.TrimSpace(strings.TrimPrefix(used.Path, m.Path) + " " + used.Version + " " + used.Sum)
	}
	return all
}

func differingSettings(theirs, ours *buildinfo.BuildInfo) (found []string) {
	their, our := settingsOf(theirs), settingsOf(ours)
	names := maps.Clone(their)
	maps.Copy(names, our)
	for _, name := range slices.Sorted(maps.Keys(names)) { // flags come first, because they begin with a dash
		if their[name] != our[name] {
			found = append(found, fmt.Sprintf("%s %s / %s", diff.Quote(name), diff.Quote(cmp.Or(their[name], "none")), diff.Quote(cmp.Or(our[name], "none"))))
		}
	}
	if more := len(found) - maxNamed; more > 0 {
		return append(found[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	return found
}

// explainFunctions returns sentences that name the functions that only one program has, and those whose code differs.
// The project's own functions are listed first.
func explainFunctions(theirs, ours functions, isOwn func(name string) bool) (causes []string) {
	if len(theirs) == 0 || len(ours) == 0 {
		return nil
	}
	var added, lacking, resized, rewritten []string
	for name, code := range theirs {
		switch our, has := ours[name]; {
		case !has:
			added = append(added, name)
		case len(code) != len(our):
			resized = append(resized, name)
		case !bytes.Equal(code, our):
			rewritten = append(rewritten, name)
		}
	}
	for name := range ours {
		if _, has := theirs[name]; !has {
			lacking = append(lacking, name)
		}
	}
	// If code has moved, all functions that call it differ in an address.
	if len(added)+len(lacking)+len(resized) == 0 && len(rewritten) <= maxRewritten {
		resized = rewritten
	}
	say := func(text string, names []string) {
		slices.Sort(names)
		others := slices.DeleteFunc(slices.Clone(names), isOwn)
		if names = append(slices.DeleteFunc(names, func(name string) bool { return !isOwn(name) }), others...); len(names) > 0 {
			causes = append(causes, text+quoteSome(names))
		}
	}
	say("only the published program has the functions ", added)
	say("these functions differ: ", resized)
	say("the published program lacks the functions ", lacking)
	return causes
}
