package repocheck

import (
	"fmt"
	"go/ast"
	"strings"
)

// room is what the packages under one directory may import. Paths match whole
// elements from the left; the standard library is open to all but the pure rooms.
type room struct {
	dir     string
	inside  []string // rooms of this module, besides its own
	outside []string // modules of others; anything means any
}

var (
	pureLeaves = []string{"raftfsm/wire", "raftfsm/escrow", "raftfsm/draw", "raftfsm/auction", "internal/assurance", "raftfsm/build"}
	leaves     = append([]string{"raftfsm/beacon"}, pureLeaves...)
	anything   = []string{""}
	isolation  = []string{"golang.org/x/sys", "github.com/opencontainers", "github.com/containerd/cgroups", "github.com/moby/sys"}
	protocol   = []string{"google.golang.org/grpc", "google.golang.org/protobuf"}
	// REAPI's operations and the details of its errors are Google's messages.
	reapi = append([]string{"github.com/bazelbuild/remote-apis", "google.golang.org/genproto", "cloud.google.com/go/longrunning"}, protocol...)
)

// rooms is the table of rooms in docs/design/ARCHITECTURE.md. A package belongs to the
// longest directory that holds it.
var rooms = []room{
	{"cmd/gavel", anything, anything},
	// The program of docs/guides/CLIENT.md, as a user writes it.
	{"docs/examples", []string{"api"}, nil},
	// The contract's commands are canonical records of the leaves, and its client
	// and the mapping of REAPI actions serve requesters and workers alike.
	{"api", append([]string{"internal/proof/cirun", "internal/protocol/assured", "cas", "verify/attest"}, pureLeaves...), append([]string{"github.com/bazelbuild/remote-apis", "google.golang.org/genproto"}, protocol...)},
	// What a program does with a farm; it knows neither coordinator nor worker.
	{"api/client", append([]string{"internal/protocol/overview", "api/client/internal/junit", "api/client/internal/whyfailed", "internal/protocol/poolsize", "internal/base/recoveries", "internal/protocol/sizing", "internal/protocol/logkey", "internal/protocol/annex", "internal/ociimage", "internal/protocol/assured", "api", "cas", "verify", "raftfsm", "sandbox"}, leaves...), append([]string{"github.com/opencontainers/go-digest", "golang.org/x/sys"}, protocol...)},
	{"api/client/upload", append([]string{"api", "cas", "verify", "sandbox", "api/client/internal/gitconfig", "internal/base/checkout"}, leaves...), nil},
	{"api/client/internal/whyfailed", []string{"api/words", "cas", "internal/base/checkout", "api/client/internal/gitconfig"}, nil},
	{"internal/base/checkout", nil, []string{"golang.org/x/text"}},
	{"api/client/internal/gitconfig", []string{"verify/typed"}, []string{"github.com/go-git/gcfg"}},
	{"api/execution", append([]string{"internal/reapi", "api", "cas"}, pureLeaves...), reapi},
	// The front end runs in gavel proxy too, so only its parts that serve a coordinator know one.
	{"internal/reapi/batch", []string{"api/action", "cas/tree"}, nil},
	{"internal/protocol/salted", append([]string{"cas"}, pureLeaves...), nil},
	{"internal/protocol/annex", append([]string{"api/seal", "api/action", "cas"}, pureLeaves...), nil},
	{"internal/reapi/platform", append([]string{"internal/ociimage", "internal/base/quantity", "api", "sandbox", "verify/attest"}, pureLeaves...), append([]string{"github.com/kballard/go-shellquote"}, reapi...)},
	{"internal/reapi/pipeline", append([]string{"internal/protocol/poolsize", "internal/protocol/sizing", "internal/reapi/platform", "internal/protocol/annex", "internal/reapi/batch", "internal/protocol/assured", "api", "cas"}, pureLeaves...), append([]string{"golang.org/x/sync"}, reapi...)},
	{"internal/reapi/frontend", append([]string{"internal/protocol/overview", "internal/reapi/buildevents", "internal/reapi/platform", "internal/protocol/annex", "internal/reapi/pipeline", "internal/protocol/assured", "api", "cas"}, pureLeaves...), append([]string{"golang.org/x/sync"}, reapi...)},
	{"internal/reapi/remote", append([]string{"internal/ociimage", "verify/attest", "internal/reapi/platform", "internal/protocol/annex", "internal/reapi/pipeline", "internal/reapi/frontend", "internal/protocol/assured", "api", "cas"}, pureLeaves...), reapi},
	{"internal/reapi", []string{"internal", "coordinator/members", "coordinator/mirror", "coordinator/service", "raftfsm", "api", "cas"}, append([]string{"golang.org/x/sync"}, reapi...)},
	// What lock files name is downloaded and checked as the tools do it. Go's own package hashes
	// modules, and a parser of the shell's language finds the tools that a script starts.
	{"api/client/deps", []string{"api", "cas", "verify"}, []string{"golang.org/x/mod", "mvdan.cc/sh"}},
	// pnpm's lock file is in YAML, and those of cargo, uv and Poetry are in TOML.
	{"api/client/deps/npm", []string{"api", "cas", "verify"}, []string{"go.yaml.in/yaml"}},
	{"api/client/deps/internal/locktext", []string{"verify"}, []string{"github.com/pelletier/go-toml"}},
	// Cargo's lock files, its settings and the Cargo.toml of crates are in TOML. Hosts in NO_PROXY are
	// understood as net/http does.
	{"api/client/deps/cargo", []string{"api/client/deps", "verify"}, []string{"github.com/pelletier/go-toml", "golang.org/x/net"}},
	// Requirements files have options of a command line, versions and markers. Indexes answer in HTML,
	// source archives say in TOML what builds them, and pip's cache is in MessagePack.
	{"api/client/deps/python", []string{"api", "cas", "verify"}, []string{
		"deps.dev/util", "github.com/hashicorp/go-msgpack", "github.com/kballard/go-shellquote", "github.com/pelletier/go-toml", "github.com/spf13/pflag", "golang.org/x/net",
	}},
	// It reads the files by which other tools know a project, and nothing of a farm.
	{"api/client/project", []string{"api", "sandbox", "verify"}, []string{"golang.org/x/mod", "github.com/pelletier/go-toml", "github.com/tailscale/hujson", "mvdan.cc/sh"}},
	{"api/stored", []string{"api", "cas", "sandbox"}, nil},
	{"api/words", []string{"verify/diff"}, nil},
	{"raftfsm", leaves, nil},
	// Deals and shares are replicated, and what is replicated has one codec.
	{"raftfsm/beacon", pureLeaves[:1], []string{"github.com/consensys/gnark-crypto"}},
	{"raftfsm/wire", nil, nil},
	{"raftfsm/escrow", pureLeaves[:1], nil},
	{"raftfsm/draw", pureLeaves[:2], nil},
	{"raftfsm/auction", pureLeaves[:3], nil},
	{"internal/assurance", nil, nil},
	{"internal/money/statement", append([]string{"raftfsm", "verify"}, leaves...), nil},
	// The browser runs these two, so they link neither REAPI's generated code nor gRPC.
	{"internal/proof/lineage", append([]string{"verify/attest"}, pureLeaves...), []string{"google.golang.org/protobuf/encoding/protowire"}},
	{"internal/proof/check", append([]string{"internal/proof/lineage", "internal/proof/cirun", "raftfsm", "verify"}, leaves...), nil},
	{"internal/proof/provenance", append([]string{"internal/proof/lineage", "internal/proof/cirun", "raftfsm", "verify"}, leaves...), []string{"github.com/cyberphone/json-canonicalization", "github.com/in-toto/attestation"}},
	{"internal/protocol/fetch", []string{"internal/proof/lineage", "api/gavel"}, protocol},
	{"coordinator/internal/signer", []string{"internal/proof/lineage", "internal/proof/cirun", "internal/assurance", "raftfsm", "verify", "api", "coordinator/service"}, append([]string{"golang.org/x/sync"}, protocol...)},
	{"internal/proof/cirun", pureLeaves, nil},
	{"coordinator/internal/runstore", []string{"internal/proof/cirun", "internal/store/kv", "internal/store/rows", "raftfsm", "cas", "coordinator/mirror"}, nil},
	{"worker/internal/toolstamp", nil, []string{"golang.org/x/sys"}},
	{"internal/node/budget", []string{"cas", "internal/store/bulk", "api/words", "internal/base/quantity", "verify/typed"}, append([]string{"golang.org/x/sys"}, protocol...)},
	{"internal/base/volume", nil, []string{"golang.org/x/sys"}},
	{"worker/internal/warm", []string{"internal/base/volume", "sandbox", "raftfsm/wire"}, []string{"golang.org/x/sys"}},
	{"api/client/internal/junit", []string{"verify/typed"}, []string{"golang.org/x/text"}},
	{"internal/node/diskprobe", nil, []string{"golang.org/x/sys"}},
	{"internal/protocol/assured", append([]string{"api/gavel", "cas"}, pureLeaves...), protocol},
	{"internal/proof/walk", append([]string{"internal/proof/lineage", "verify/attest"}, pureLeaves...), nil},
	{"coordinator/internal/lineageindex", []string{"internal", "coordinator/members", "coordinator/publish", "coordinator/retention", "coordinator/service", "raftfsm", "api", "cas", "verify"}, append([]string{"go.etcd.io/bbolt"}, protocol...)},
	{"cmd/gavel/internal/confirm", append([]string{"internal/proof/lineage", "internal/proof/check", "cas", "verify/attest"}, pureLeaves...), nil},
	{"internal/protocol/remote", append([]string{"internal/proof/lineage", "api/gavel"}, pureLeaves...), protocol},
	{"coordinator/internal/answers", []string{"internal/reapi/pipeline", "cas", "raftfsm", "api", "coordinator/members", "coordinator/service", "internal/assurance", "internal/protocol/assured"}, append([]string{"go.etcd.io/bbolt"}, protocol...)},
	{"internal/protocol/sizing", append([]string{"api/action", "api/gavel", "api/words", "sandbox"}, pureLeaves...), nil},
	{"internal/reapi/tokens", []string{"internal/protocol/sizing", "raftfsm", "api", "sandbox"}, protocol},
	{"internal/money/bank", append([]string{"verify/typed"}, pureLeaves...), nil},
	{"internal/money/books", []string{"internal/money/bank", "raftfsm", "api", "verify/keys"}, protocol},
	{"internal/base/format", nil, nil},
	{"internal/proof/history", pureLeaves[:1], []string{"github.com/klauspost/compress"}},
	{"internal/store/kv", nil, []string{"github.com/cockroachdb/pebble"}},
	{"internal/store/smallblobs", []string{"internal/store/kv", "cas"}, nil},
	{"internal/base/later", nil, nil},
	{"internal/store/bulk", []string{"cas"}, nil},
	{"internal/store/rows", []string{"internal/store/kv", "cas"}, nil},
	{"coordinator/internal/shelf", []string{"internal/store/rows", "cas", "coordinator/mirror"}, nil},
	{"coordinator/internal/oldshared", []string{"internal", "cas", "coordinator/mirror"}, nil},
	{"internal/store/oldstore", []string{"internal", "cas"}, []string{"golang.org/x/sys"}},
	{"internal/protocol/overview", append([]string{"api/action", "api/gavel", "api/stored", "api/words", "cas", "verify/attest", "internal/protocol/assured", "internal/protocol/sizing"}, pureLeaves...), []string{"github.com/kballard/go-shellquote"}},
	{"internal/reapi/buildevents", []string{"api/gavel", "api/seal", "internal/protocol/logkey", "raftfsm/wire"}, protocol},
	{"coordinator/internal/invocation", []string{"api/gavel", "coordinator/mirror", "internal/store/kv", "internal/store/rows", "internal/protocol/overview", "internal/reapi/buildevents", "raftfsm/wire"}, protocol},
	{"coordinator/internal/buildindex", []string{"api/action", "api/gavel", "cas", "coordinator/publish", "coordinator/service", "internal/store/kv", "internal/protocol/overview", "raftfsm", "verify"}, nil},
	{"internal/protocol/explain", []string{"api/action", "api/gavel", "api/stored", "api/words", "cas"}, reapi},
	{"coordinator/internal/explainer", []string{"internal/protocol/explain", "coordinator/internal/invocation", "internal/protocol/overview", "internal/protocol/sizing", "coordinator/service", "raftfsm", "api", "cas"}, protocol},
	{"internal/protocol/poolsize", []string{"api/gavel", "api/words", "raftfsm/build"}, nil},
	{"internal/base/retry", nil, nil},
	{"internal/base/recoveries", nil, nil},
	{"internal/node/backup", []string{"internal/base/format"}, nil},
	{"cmd/gavel/internal/recovery", []string{"internal/node/backup", "internal/base/format", "coordinator", "raftfsm", "api", "verify/keys"}, nil},
	{"internal/protocol/poolwords", []string{"api/words", "raftfsm/build", "raftfsm/escrow"}, nil},
	{"internal/base/quantity", nil, nil},
	{"cmd/gavel/internal/jobfile", nil, []string{"github.com/pelletier/go-toml"}},
	{"internal/base/durable", nil, nil},
	{"internal/base/hostos", nil, []string{"golang.org/x/sys"}},
	{"internal/ociimage", []string{"sandbox"}, []string{"github.com/opencontainers", imageNames}},
	{"coordinator/internal/farmimages", []string{"coordinator/images", "internal/ociimage", "internal/reapi/platform", "sandbox", "cas"}, append([]string{"github.com/opencontainers"}, protocol...)},
	{"internal/base/recent", nil, nil},
	{"internal/base/shortid", nil, nil},
	{"internal/node/tlsfiles", nil, nil},
	{"internal/tools/authorities", nil, []string{"golang.org/x/crypto/x509roots"}},
	{"internal/wasmjoin", nil, nil},
	{"internal/base/style", nil, nil},
	{"verify/internal/origin", append([]string{"internal/proof/lineage", "verify"}, leaves...), nil},
	{"internal/base/xz", nil, []string{"github.com/ulikunitz/xz"}},
	{"internal/node/localuser", nil, []string{"golang.org/x/sys", "google.golang.org/grpc"}},
	{"raftfsm/build", pureLeaves[:5], nil},
	{"coordinator", []string{"raftfsm", "api", "cas", "daemon", "internal", "verify"}, anything},
	{"worker", append([]string{"worker/internal/warm", "internal/protocol/annex", "internal/protocol/salted", "worker/internal/toolstamp", "internal/node/budget", "internal/node/diskprobe", "sandbox", "verify", "cas", "api", "daemon", "internal/base/format", "internal/node/watch"}, pureLeaves...), anything},
	// What both of them are as processes; it knows no farm.
	{"daemon", []string{"internal/node/watch", "daemon/metrics"}, []string{"golang.org/x/sys"}},
	{"daemon/metrics", []string{"internal/node/watch"}, []string{"github.com/prometheus/client_golang"}},
	{"internal/node/watch", nil, []string{"github.com/prometheus", "golang.org/x/net", "golang.org/x/sys"}},
	{"internal/base/symlinks", nil, nil},
	{"sandbox", []string{"internal/base/symlinks", "internal/base/volume"}, isolation},
	// The engine's client speaks its errors through containerd's module.
	{"sandbox/docker", []string{"sandbox"}, append([]string{"github.com/docker", "github.com/containerd/errdefs"}, isolation...)},
	// Layers and archives come packed by gzip, zstd or xz.
	{"sandbox/image", []string{"sandbox", "internal/base/xz", "internal/ociimage"}, append([]string{"github.com/google/go-containerregistry", "github.com/klauspost/compress"}, isolation...)},
	{"cas", []string{"internal/base/symlinks", "internal/store/kv", "internal/store/smallblobs", "internal/store/oldstore/oldblobs", "internal/store/oldstore/oldcatalog", "internal/store/oldstore/oldjournal", "internal/store/oldstore/oldrows", "internal/store/rows", "internal/base/later", "internal/store/bulk"}, append([]string{
		"github.com/bazelbuild/remote-apis", "google.golang.org/genproto", "github.com/opencontainers/go-digest",
		"github.com/klauspost/compress", "github.com/zeebo/blake3", "golang.org/x/sys",
	}, protocol...)},
	// AWS's credentials file is in the format INI.
	{"cas/remote/s3", []string{"cas"}, []string{"github.com/minio/minio-go", "gopkg.in/ini.v1"}},
	// Verifying a draw means verifying the beacon; the rest is signatures, attestations and log proofs.
	// Its keys may be encrypted, and a passphrase is asked for on a terminal.
	{"verify", append([]string{"internal/proof/history"}, leaves...), []string{
		"github.com/sigstore", "github.com/in-toto/attestation", "github.com/secure-systems-lab/go-securesystemslib",
		"github.com/cyberphone/json-canonicalization", "github.com/transparency-dev", "github.com/opencontainers/go-digest",
		"golang.org/x/mod", "golang.org/x/crypto", "golang.org/x/term", "google.golang.org/protobuf",
	}},
	// What the log says follows from what Apply leaves, and an audit runs the state
	// machine itself: a second one would have to be audited against the first.
	{"verify/evidence", append([]string{"raftfsm", "verify"}, leaves...), []string{"github.com/cyberphone/json-canonicalization"}},
	{"verify/dossier", append([]string{"raftfsm", "verify"}, leaves...), nil},
	{"verify/audit", append([]string{"raftfsm", "internal/base/format", "internal/proof/history", "verify"}, leaves...), nil},
	{"verify/page", []string{"internal/base/style"}, nil},
	// The small program is all of verify/ and the state machine, and nothing else.
	{"verify/cmd", append([]string{"internal/proof/lineage", "verify/internal/origin", "internal/base/recoveries", "raftfsm", "verify"}, leaves...), nil},
	// It looks into archives; what verifies a bundle does not need to.
	{"verify/diff", append([]string{"verify", "internal/base/xz"}, leaves...), []string{"github.com/klauspost/compress"}},
	{"lab", leaves, anything},
	// What a coalition can gain is played on the state machine itself.
	{"lab/attack", append([]string{"raftfsm"}, leaves...), nil},
	{"lab/reapi", append([]string{"sandbox", "cas/flow"}, leaves...), anything},
	// It measures the program from outside, as users run it.
	{"internal/tools/bench", nil, nil},
	// Test kits: each may import what it tests, and kitFinding says who may import them.
	{"internal/testkit/part", nil, nil},
	{"internal/testkit/powercut", nil, []string{"github.com/cockroachdb/pebble"}},
	{"internal/testkit/issuertest", nil, nil},
	{"internal/testkit/typedtest", nil, nil},
	{"internal/testkit/ports", nil, nil},
	{"internal/testkit/publictool", []string{"internal/testkit/ports"}, nil},
	{"internal/testkit/sandboxtest", []string{"sandbox", "internal/testkit/part"}, isolation},
	{"internal/testkit/containertest", []string{"sandbox", "internal/testkit/sandboxtest"}, isolation},
	// It attacks every runner, so its driver knows them all.
	{"internal/testkit/probe", []string{"sandbox"}, isolation},
	{"internal/testkit/audittest", append([]string{"raftfsm", "verify"}, leaves...), nil},
	{"internal/testkit/prooftest", append([]string{"internal/testkit/audittest", "internal/proof/lineage", "api/action", "cas", "verify"}, leaves...), reapi},
	{"internal/testkit/cheat", append([]string{"worker", "api"}, pureLeaves...), nil},
	// These start farms, or write what one is made of.
	{"internal/testkit/fakefarm", append([]string{"internal/reapi/platform", "internal/protocol/annex", "internal/reapi/pipeline", "api", "cas"}, pureLeaves...), reapi},
	{"internal/testkit/farmtest", anything, anything},
	{"internal/testkit/farmfiles", anything, nil},
	{"internal/testkit/sim", anything, anything},
	{"internal/testkit/samples", anything, nil},
	{"internal/testkit/mirrortest", []string{"coordinator", "cas", "raftfsm/build"}, protocol},
	{"internal/testkit/kvtest", []string{"internal/store/kv"}, nil},
	{"internal/testkit/files", nil, nil},
	{"internal/testkit/imagetest", nil, []string{"github.com/opencontainers"}},
	{"internal/testkit/promised", nil, nil},
	{"internal/testkit/promtext", nil, []string{"github.com/prometheus"}},
	{"internal/testkit/registry", nil, []string{"golang.org/x/mod"}}, // modules have a hash of their own
	// Only tests are here: of whole farms, and of the repository.
	{"internal/e2e", nil, nil},
	{"internal/repocheck", nil, nil},
	{"packaging/helm/test", nil, nil},
	// The kits' old places, which hold their old names alone.
	{"sandbox/sandboxtest", []string{"sandbox", "internal/testkit"}, nil},
	{"sandbox/container/containertest", []string{"sandbox", "internal/testkit"}, nil},
	{"sandbox/probe", []string{"sandbox", "internal/testkit"}, nil},
	{"verify/audit/audittest", []string{"internal/testkit"}, nil},
	{"verify/publictool", []string{"internal/testkit"}, nil},
	{"lab/kit", anything, nil},
	// It reads what people write, wherever they write it.
	{"verify/typed", nil, nil},
}

// common rooms are open to all but the state machine, which has no clock and no disk.
var common = []string{"internal/base/recent", "internal/base/shortid", "internal/base/retry", "internal/base/durable", "internal/base/hostos"}

// kits are the test kits, and the old places of those that moved.
var kits = []string{"internal/testkit", "lab/kit", "sandbox/sandboxtest", "sandbox/container/containertest", "sandbox/probe", "verify/audit/audittest", "verify/publictool"}

// reserved modules are imported in one room only, whatever else a room may import.
var reserved = map[string]string{
	"github.com/docker/docker":               "sandbox/docker",
	"github.com/google/go-containerregistry": "sandbox/image",
	"github.com/minio/minio-go":              "cas/remote/s3",
}

// imageNames is the part of a reserved module that only knows names. Clients on any system need it.
const imageNames = "github.com/google/go-containerregistry/pkg/name"

// caches is the library of bounded caches, which all but the pure rooms, the state machine and verify may import.
const caches = "github.com/hashicorp/golang-lru/v2"

// pureStandard is all of the standard library that a pure room may import: no
// clock, randomness, I/O, goroutine, and no maps.Keys, whose order is random.
// Signatures are only verified there: making one needs a source of randomness.
var pureStandard = []string{
	"bytes", "cmp", "crypto/ecdsa", "crypto/ed25519", "crypto/elliptic", "crypto/sha256", "crypto/sha512", "encoding/base64", "encoding/binary", "encoding/hex",
	"errors", "fmt", "hash", "math", "math/big", "math/bits", "path", "slices", "sort", "strconv", "strings", "unicode", "unicode/utf8",
}

// under tells whether path is dir or below it.
func under(path, dir string) bool {
	return dir == "" || path == dir || strings.HasPrefix(path, dir+"/")
}

func underAny(path string, dirs []string) bool {
	for _, dir := range dirs {
		if under(path, dir) {
			return true
		}
	}
	return false
}

// roomOf is the rule that dir falls under.
func roomOf(dir string) (found room, ok bool) {
	for _, r := range rooms {
		if under(dir, r.dir) && (!ok || len(r.dir) > len(found.dir)) {
			found, ok = r, true
		}
	}
	return found, ok
}

func isPure(r room) bool {
	for _, leaf := range pureLeaves {
		if r.dir == leaf {
			return true
		}
	}
	return false
}

// kitFinding says what is wrong with an import of a test kit, or "": tests and kits
// import them, and cmd the one whose workers cheat, to show what a farm does about it.
// Tests are not asked.
func kitFinding(r room, inner string) string {
	if !underAny(inner, kits) || underAny(r.dir, kits) || under(r.dir, "cmd") && inner == "internal/testkit/cheat" {
		return ""
	}
	return fmt.Sprintf("%s may not import %s, a test kit", r.dir, inner)
}

// importFinding says what is wrong with one import of a package in dir, or "".
func importFinding(r room, path string) string {
	if inner, ok := strings.CutPrefix(path, "gavel/"); ok {
		if what := kitFinding(r, inner); what != "" {
			return what
		}
		switch owner, known := roomOf(inner); {
		case under(inner, "cmd") && !under(r.dir, "cmd") && !under(r.dir, "internal/testkit"):
			return "nobody but kits imports cmd"
		case known && owner.dir == r.dir, underAny(inner, r.inside), owner.dir == "verify/typed" && !isPure(r):
			return ""
		case underAny(inner, common) && !isPure(r) && !under(r.dir, "raftfsm"):
			return ""
		}
		return fmt.Sprintf("%s may not import %s", r.dir, inner)
	}
	if first, _, _ := strings.Cut(path, "/"); !strings.Contains(first, ".") {
		if isPure(r) && !underExactly(path, pureStandard) {
			return fmt.Sprintf("a pure room may not import %s", path)
		}
		return ""
	}
	for module, owner := range reserved {
		if under(path, module) && r.dir != owner && (path != imageNames || r.dir != "internal/ociimage") {
			return fmt.Sprintf("only %s may import %s", owner, module)
		}
	}
	if under(path, caches) && !isPure(r) && !underAny(r.dir, []string{"raftfsm", "verify"}) {
		return ""
	}
	if !underAny(path, r.outside) {
		return fmt.Sprintf("%s may not import %s", r.dir, path)
	}
	return ""
}

func underExactly(path string, list []string) bool {
	for _, p := range list {
		if p == path {
			return true
		}
	}
	return false
}

// deterministicFindings are what may not occur where every replica must compute
// the same: clocks, randomness and floats; in a pure room also goroutines,
// channels and output.
func deterministicFindings(file *ast.File, pure bool, report func(ast.Node, string)) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ImportSpec:
			switch path := strings.Trim(n.Path.Value, `"`); path {
			case "time", "math/rand", "math/rand/v2", "crypto/rand":
				report(n, "clocks and randomness are inputs here, not imports: "+path)
			}
		case *ast.BasicLit:
			if n.Kind.String() == "FLOAT" || n.Kind.String() == "IMAG" {
				report(n, "floats differ between machines: "+n.Value)
			}
		case *ast.Ident:
			switch n.Name {
			case "float32", "float64", "complex64", "complex128":
				report(n, "floats differ between machines: "+n.Name)
			}
		case *ast.SelectorExpr:
			selectorFinding(n, pure, report)
		case *ast.GoStmt, *ast.ChanType, *ast.SelectStmt:
			if pure {
				report(n, "goroutines and channels have no place in a pure room")
			}
		}
		return true
	})
}

func selectorFinding(n *ast.SelectorExpr, pure bool, report func(ast.Node, string)) {
	of, ok := n.X.(*ast.Ident)
	if !ok {
		return
	}
	name := n.Sel.Name
	bound := strings.HasPrefix(name, "MaxInt") || strings.HasPrefix(name, "MaxUint") || strings.HasPrefix(name, "MinInt")
	if of.Name == "math" && !bound {
		report(n, "floats differ between machines: math."+name)
	}
	if of.Name == "fmt" && pure && (strings.Contains(name, "rint") && !strings.HasPrefix(name, "Sprint") || strings.Contains(name, "Scan")) {
		report(n, "a pure room does no I/O: fmt."+name)
	}
}
