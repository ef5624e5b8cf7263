package mtimes

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

// HeadBytes is how much of a file's beginning Product needs.
const HeadBytes = 512

// extensions are the extensions of files that only compilers write.
var extensions = map[string]bool{
	".o": true, ".a": true, ".lo": true, ".la": true, ".so": true, ".ko": true, ".gch": true, ".pch": true, ".gcno": true, ".gcda": true, ".dwo": true,
	".dylib": true, ".dll": true, ".exe": true, ".lib": true, ".pdb": true, ".ilk": true,
	".pyc": true, ".pyo": true, ".class": true, ".elc": true, ".beam": true,
	".cmi": true, ".cmo": true, ".cmx": true, ".cma": true, ".cmxa": true, ".cmxs": true, ".cmt": true, ".cmti": true,
	".hi": true, ".dyn_hi": true, ".dyn_o": true, ".rlib": true, ".rmeta": true,
}

// directories lists directories that programs manage, not people. Without this list, the files that git writes at each
// commit would make every build product look outdated.
var directories = []string{".git", ".hg", ".svn", "node_modules", "__pycache__"}

// magics are the first bytes of programs, objects, archives of objects, and bytecode.
var magics = []string{
	"\x7fELF", "!<arch>\n", "!<thin>\n", "\xca\xfe\xba\xbe", // Java, and Mach-O for several processors
	"\xcf\xfa\xed\xfe", "\xce\xfa\xed\xfe", "\x00asm", "BC\xc0\xde",
}

// Product reports whether a file was made by a build. It judges by the file's path and by `head`, the file's first
// HeadBytes bytes. It misses some such files, which callers recognise by git's ignore rules.
func Product(name string, head []byte) bool {
	for part := range strings.SplitSeq(path.Dir(name), "/") {
		if slices.Contains(directories, part) {
			return true
		}
	}
	switch extension := path.Ext(name); extension {
	case ".d": // dependencies that a compiler writes; also the language D
		return isRule(head)
	case ".obj": // also a model's geometry, a text
		return !isText(head)
	default:
		if extensions[extension] {
			return true
		}
	}
	if bytes.HasPrefix(head, []byte("MZ")) && !isText(head) { // Windows
		return true
	}
	return slices.ContainsFunc(magics, func(m string) bool { return bytes.HasPrefix(head, []byte(m)) })
}

// isRule reports whether head begins with a rule for make, "main.o: main.c".
func isRule(head []byte) bool {
	line, _, _ := bytes.Cut(bytes.TrimLeft(head, "\r\n"), []byte("\n"))
	targets, _, ok := bytes.Cut(line, []byte(":"))
	return ok && !bytes.ContainsAny(targets, "/*;({\"'") || ok && bytes.HasSuffix(bytes.TrimSpace(targets), []byte(".o"))
}

func isText(head []byte) bool {
	if bytes.IndexByte(head, 0) >= 0 {
		return false
	}
	for range utf8.UTFMax - 1 { // the last rune may be incomplete
		if len(head) == 0 || utf8.Valid(head) {
			break
		}
		head = head[:len(head)-1]
	}
	return utf8.Valid(head)
}
