package upload

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync"

	"gavel/api/refusal"
	"gavel/cas/tree"
	"gavel/cas/tree/ignore"
	"gavel/cas/tree/mtimes"
	"gavel/cas/tree/secret"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/farmdir"
	"gavel/internal/project/safegitconfig"
	"gavel/internal/proof/lineage"
	"gavel/verify/diff"
)

// IgnoreName is the name of the file that lists the paths that are not uploaded.
const IgnoreName = ignore.FileName

// selection decides which files of a directory become inputs, and which timestamps they get. A selection serves a
// single scan, which calls it for each path in turn.
type selection struct {
	dir     string
	scope   Scope
	outputs map[string]bool // clean paths in dir
	// products are the paths where builds write results. Files there are left out unless git tracks them; see
	// Inputs.Products.
	products []string
	// commit says that the inputs are exactly the files of a commit. Ignore files then have no effect, and modification
	// times are not used.
	commit bool
	kept   []string // private keys that are in the commit
	// rewritten lists the files that git converted at checkout. Their committed text is uploaded instead, from a temporary
	// directory.
	rewritten []string
	temporary string
	unlike    []string // files with another content than the commit's

	checkout *gitcheckout.Checkout // nil if git knows nothing of dir
	byGit    bool                  // what git ignores stays behind
	ignored  []string              // the topmost paths that git ignores; a directory's ends with a slash
	added    []string              // directories above outputs

	levels  map[string]level // by directory
	offsets map[string]int64 // set once all files are known
	farms   []string         // directories of farms that are left out
	doubts  []string         // messages about ignore files that may be wrong
	named   int              // how many entries IgnoreName leaves out
	special []string         // sockets, pipes and devices that are left out
	links   []string         // links out of the directory that are left out
	copied  []string         // links that are replaced by a copy of a system file
	top     string           // the path of dir without links, set when it is first needed
	instead map[string]tree.Instead

	credentials []string // files of git that are uploaded without their credentials, or not at all
	unclear     []string // configurations of git that are left out, because they cannot be understood
	unneeded    []string // other files that are left out, because they may have git's credentials

	clones    []string // work trees whose .git is replaced
	bare      []string // untracked git directories with other names than .git
	histories []string // those of them that are left out
	unreadGit []string // each .git that is left out, because git cannot read it

	mu       sync.Mutex // guards the fields below, while files are read
	files    []mtimes.File
	targets  map[string]bool // files that makefiles say how to make
	keys     []string        // files with gavel's secrets, which are left out
	keepable []string        // those of them that may belong to a test; a line of IgnoreName keeps them
	secrets  []string        // untracked files with other known secrets, which are left out
	proofs   []string        // proofs of gavel, which are left out
	pointers []string        // files that stand for those of Git LFS
	gitLike  map[string]bool // files that resemble a configuration of git, or its store of credentials
	// certificates caches the certificates in each directory that contains a private key, so that each directory is read
	// only once.
	certificates map[string]func() secret.Certificates
}

// close removes the temporary files, which are needed only until the upload.
func (s *selection) close() {
	if s != nil && s.temporary != "" {
		_ = os.RemoveAll(s.temporary) // the system cleans its temporary directory
	}
}

// level holds the ignore rules that apply in one directory.
type level struct {
	ours, git *ignore.Rules
	built     bool // git ignores the directory itself
	asked     bool // a line of IgnoreName asks for the directory, or for one above it
	inGitDir  bool // the directory is a git directory that the project tracks, or lies in one
	// nested is the clone at nestedAt, if the directory lies in one that selection.checkout does not cover.
	nested   *gitcheckout.Checkout
	nestedAt string
}

// options returns the options of a scan that takes only the selected files.
func (s *selection) options() tree.Options {
	if s.instead == nil {
		s.instead = map[string]tree.Instead{}
	}
	o := tree.Options{LeaveOut: s.leaveOut, LeaveOutFile: s.leaveOutFile, Instead: s.instead}
	if !s.commit {
		o.OffsetSeconds = s.offsetSeconds
	}
	return o
}

// leaveOut implements tree.Options.LeaveOut: it reports whether the scan should skip a path.
func (s *selection) leaveOut(p string, info fs.FileInfo) (bool, error) {
	if !s.scope.has(p, info.IsDir()) {
		return true, nil
	}
	at, err := s.level(path.Dir(p))
	if err != nil {
		return false, err
	}
	local := filepath.Join(s.dir, p)
	switch {
	case s.isProduct(p), s.commit && path.Base(p) == gitDirectory:
		return true, nil
	case at.ours.Ignored(p, info.IsDir()):
		s.named++
		return true, nil
	case info.IsDir() && farmdir.IsFarm(local), info.Mode()&fs.ModeSymlink != 0 && linksToFarm(local):
		s.farms = append(s.farms, p)
		return true, nil
	case path.Base(p) != gitDirectory && s.skipIfGitIgnored(p, info.IsDir(), at):
		return true, nil
	case !s.commit && (s.skipGitDir(p, info.IsDir()) || at.inGitDir && !info.IsDir() && !s.tracked(p)):
		return true, nil
	case isSpecialFile(info.Mode()):
		s.special = append(s.special, p)
		return true, nil
	case info.Mode()&fs.ModeSymlink != 0 && !s.commit:
		return s.checkSymlink(p), nil
	}
	return false, nil
}

// linksToFarm reports whether a symlink points to a farm's directory. Such a link would dangle, because the directory is
// not uploaded.
func linksToFarm(link string) bool {
	info, err := os.Stat(link)
	return err == nil && info.IsDir() && farmdir.IsFarm(link)
}

// leaveOutFile implements tree.Options.LeaveOutFile: it reports whether a file is skipped because of its content. For
// the other files, it records the facts that later warnings and timestamps need.
func (s *selection) leaveOutFile(p string, info fs.FileInfo, head []byte) bool {
	if s.skipSecret(p, head) {
		return true
	}
	at := s.levels[path.Dir(p)] // the directory's level was read before its files
	product := at.built || at.git.Ignored(p, false) || mtimes.Product(p, head[:min(len(head), mtimes.HeadBytes)])
	if s.byGit && s.tracked(p) {
		product = false // its time is that of the checkout
	}
	gitLike := safegitconfig.Resembles(head)
	s.mu.Lock()
	defer s.mu.Unlock()
	if lineage.IsProof(head) && !s.tracked(p) && (s.commit || !s.isReincluded(p, at)) {
		s.proofs = append(s.proofs, p)
		return true
	}
	if isPointer(head) {
		s.pointers = append(s.pointers, p)
	}
	if gitLike {
		if s.gitLike == nil {
			s.gitLike = map[string]bool{}
		}
		s.gitLike[p] = true
	}
	for _, t := range mtimes.Targets(p, head) {
		if s.targets == nil {
			s.targets = map[string]bool{}
		}
		s.targets[t] = true
	}
	s.files = append(s.files, mtimes.File{Path: p, Modified: info.ModTime(), Product: product})
	return false
}

// skipSecret reports whether a file is left out because it has a secret, and records it.
func (s *selection) skipSecret(p string, head []byte) bool {
	kind := secret.Of(head)
	private := kind != secret.None && !(kind == secret.Key && s.isProjectKey(p, head))
	if !private && !s.staysHome(p, p, head) {
		return false
	}
	keepable := private && kind == secret.Key && !s.commit && !s.hasGavelKeyPair(p)
	s.mu.Lock()
	defer s.mu.Unlock()
	if private {
		s.keys = append(s.keys, p)
	} else {
		s.secrets = append(s.secrets, p)
	}
	if keepable {
		s.keepable = append(s.keepable, p)
	}
	return true
}

// hasCertificate reports whether the directory of p contains a certificate for the private key in head.
func (s *selection) hasCertificate(p string, head []byte) bool {
	dir := path.Dir(p)
	s.mu.Lock()
	beside := s.certificates[dir]
	if beside == nil {
		if s.certificates == nil {
			s.certificates = map[string]func() secret.Certificates{}
		}
		beside = sync.OnceValue(func() secret.Certificates { return certificatesIn(filepath.Join(s.dir, dir)) })
		s.certificates[dir] = beside
	}
	s.mu.Unlock()
	return beside().For(head)
}

func certificatesIn(dir string) secret.Certificates {
	found := secret.Certificates{}
	files, err := os.ReadDir(dir)
	if err != nil {
		return found
	}
	for _, f := range files {
		if f.Type().IsRegular() {
			found.Add(farmdir.Head(filepath.Join(dir, f.Name())))
		}
	}
	return found
}

// level returns the ignore rules for a directory. It reads the ignore files in that directory and above it, each only
// once.
func (s *selection) level(dir string) (level, error) {
	if l, known := s.levels[dir]; known {
		return l, nil
	}
	var l level
	if dir == "." {
		s.levels = map[string]level{}
		l.git = l.git.Below(dir, patternsOf(filepath.Join(s.dir, gitDirectory, "info", "exclude")))
	} else {
		above, err := s.level(path.Dir(dir))
		if err != nil {
			return l, err
		}
		l = above
		l.built = l.built || l.git.Ignored(dir, true)
		l.asked = s.isReincluded(dir, above)
		l.inGitDir = l.inGitDir || isGitDir(filepath.Join(s.dir, dir))
		if c := s.openNested(dir); c != nil {
			l.nested, l.nestedAt = c, dir
		}
	}
	if !s.commit {
		ours, err := s.readGavelIgnore(dir)
		if err != nil {
			return l, err
		}
		l.ours = l.ours.Below(dir, ours)
		l.git = l.git.Below(dir, patternsOf(filepath.Join(s.dir, dir, ".gitignore")))
	}
	s.levels[dir] = l
	return l, nil
}

// readGavelIgnore reads the .gavelignore of a directory, and records warnings about lines that may be mistakes. It fails
// if the file exists but cannot be read, because otherwise files would be uploaded that the user wanted to keep back.
func (s *selection) readGavelIgnore(dir string) (ignore.Patterns, error) {
	name := path.Join(dir, s.ignoreFile(dir))
	file := filepath.Join(s.dir, name)
	content, unread := readIgnoreFile(file)
	patterns, doubts, unparsed := ignore.ParseMeant(content)
	if err := cmp.Or(unread, unparsed); err != nil {
		return nil, refusal.Unsubmitted(fmt.Errorf("reading %s: %w", file, err))
	}
	for _, d := range doubts {
		s.doubts = append(s.doubts, fmt.Sprintf("%s, line %d: %s", diff.QuoteWhole(name), d.Line, diff.QuoteWhole(d.Cause)))
	}
	return patterns, nil
}

// ignoreFile returns the actual name of a directory's .gavelignore. The name may differ in case, or have the suffix
// .txt that editors on Windows add.
func (s *selection) ignoreFile(dir string) string {
	var others []string
	entries, err := os.ReadDir(filepath.Join(s.dir, dir))
	for _, e := range entries {
		switch name := e.Name(); {
		case name == IgnoreName:
			others = append([]string{name}, others...)
		case e.Type().IsRegular() && ignore.ResemblesFileName(name):
			others = append(others, name)
		}
	}
	if err != nil || len(others) == 0 {
		return IgnoreName // the scan reports what is wrong with the directory
	}
	if name := others[0]; name != IgnoreName {
		s.doubts = append(s.doubts, fmt.Sprintf("%s was read as %s", path.Join(dir, name), IgnoreName))
	}
	for _, name := range others[1:] {
		s.doubts = append(s.doubts, fmt.Sprintf("%s was not read, because %s is beside it", path.Join(dir, name), others[0]))
	}
	return others[0]
}

// maxIgnoreBytes limits the size of an ignore file. Real files are far smaller.
const maxIgnoreBytes = 1 << 20

// readIgnoreFile returns the content of an ignore file, or nil if there is none. A link that leads nowhere is an error.
func readIgnoreFile(name string) ([]byte, error) {
	if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file")
	}
	return farmdir.ReadFile(name, maxIgnoreBytes)
}

// patternsOf reads an ignore file of git. If it cannot be read, it returns no patterns.
func patternsOf(name string) ignore.Patterns {
	content, err := readIgnoreFile(name)
	if err != nil {
		return nil
	}
	return ignore.Parse(content)
}

// offsetSeconds implements tree.Options.OffsetSeconds: it returns a file's timestamp in the build. Declared outputs
// become older than all other files, so that make rebuilds them. Other files that are out of date locally are also out
// of date on the farm.
func (s *selection) offsetSeconds(p string) int64 {
	if s.isOutput(p) {
		return tree.MinOffsetSeconds
	}
	if s.offsets == nil {
		var others []mtimes.File
		for _, f := range s.files {
			if !s.isOutput(f.Path) {
				// A file that git tracks has the time of the checkout, so its time says
				// nothing.
				f.Product = f.Product || s.targets[f.Path] && !s.tracked(f.Path)
				others = append(others, f)
			}
		}
		s.offsets = mtimes.Offsets(others)
	}
	return s.offsets[p]
}

// isOutput reports whether p is a declared output or is in one.
func (s *selection) isOutput(p string) bool {
	for p != "." && !s.outputs[p] {
		p = path.Dir(p)
	}
	return p != "."
}
