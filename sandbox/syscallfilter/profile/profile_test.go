package profile

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/elastic/go-seccomp-bpf/arch"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"gavel/sandbox/syscallfilter"
)

// evaluate does the same as a runtime with the profile: it returns the result of the rule
// that applies. If two rules apply, the test fails, because their order is not defined.
func evaluate(t *testing.T, p *specs.LinuxSeccomp, name string, args [6]uint64) uint {
	t.Helper()
	const undecided = ^uint(0)
	found := undecided
	for _, r := range p.Syscalls {
		holds := false
		for _, n := range r.Names {
			holds = holds || n == name
		}
		for _, a := range r.Args {
			if a.Op != specs.OpMaskedEqual {
				t.Fatalf("%s: operator %s", name, a.Op)
			}
			holds = holds && args[a.Index]&a.Value == a.ValueTwo
		}
		if !holds {
			continue
		}
		answer := uint(0)
		if r.Action == specs.ActErrno {
			answer = *r.ErrnoRet
		}
		if found != undecided && found != answer {
			t.Fatalf("%s%v: two rules hold", name, args)
		}
		found = answer
	}
	if found == undecided {
		return *p.DefaultErrnoRet
	}
	return found
}

// judge returns what a judgement means by the definition in package syscallfilter.
func judge(j syscallfilter.Judgement, args [6]uint64) uint {
	matched := false
	for _, conditions := range j.Cases {
		all := true
		for _, c := range conditions {
			all = all && uint32(args[c.Arg])&c.Mask == c.Value
		}
		matched = matched || all
	}
	if matched == j.Deny {
		return uint(unix.EPERM)
	}
	return 0
}

func TestProfileDecidesAsTheProgramDoes(t *testing.T) {
	for _, supervisor := range []bool{false, true} {
		p := OCI(supervisor)
		if p.DefaultAction != specs.ActErrno || *p.DefaultErrnoRet != uint(unix.ENOSYS) || len(p.Architectures) != 1 {
			t.Errorf("default %s %d, architectures %v", p.DefaultAction, *p.DefaultErrnoRet, p.Architectures)
		}
		want := map[syscallfilter.Decision]uint{syscallfilter.Absent: uint(unix.ENOSYS), syscallfilter.Denied: uint(unix.EPERM), syscallfilter.Allowed: 0}
		for n, d := range syscallfilter.Calls(supervisor) {
			if d == syscallfilter.Judged {
				continue
			}
			if got := evaluate(t, p, callName(native, n), [6]uint64{}); got != want[d] {
				t.Errorf("%s answers %d, want %d", callName(native, n), got, want[d])
			}
		}
		for _, j := range syscallfilter.Judgements() {
			for _, args := range interesting(j) {
				if got, want := evaluate(t, p, callName(native, j.Call), args), judge(j, args); got != want {
					t.Errorf("%s%x answers %d, want %d", callName(native, j.Call), args, got, want)
				}
			}
		}
	}
}

// interesting returns arguments at the borders of a judgement: each case, each case with
// one bit changed in either half, and random ones.
func interesting(j syscallfilter.Judgement) [][6]uint64 {
	var all [][6]uint64
	for _, conditions := range j.Cases {
		var base [6]uint64
		for _, c := range conditions {
			base[c.Arg] = uint64(c.Value)
		}
		all = append(all, base)
		for i := range base {
			for bit := range 64 {
				changed := base
				changed[i] ^= 1 << bit
				all = append(all, changed)
			}
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var args [6]uint64
		for i := range args {
			args[i] = random.Uint64() >> random.IntN(64)
		}
		all = append(all, args)
	}
	return all
}

// The decisions name calls by the constants of x/sys, so its tables say what each number is called.
func TestNamesAreThoseOfTheNumbers(t *testing.T) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "golang.org/x/sys/unix").Output()
	if err != nil {
		t.Fatal(err)
	}
	for goarch, table := range map[string]*arch.Info{"amd64": arch.X86_64, "arm64": arch.AARCH64} {
		text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "zsysnum_linux_"+goarch+".go"))
		if err != nil {
			t.Fatal(err)
		}
		constants := regexp.MustCompile(`SYS_(\w+) += (\d+)`).FindAllStringSubmatch(string(text), -1)
		if len(constants) < 300 {
			t.Fatalf("x/sys has only %d calls for %s", len(constants), goarch)
		}
		for _, c := range constants {
			n, _ := strconv.Atoi(c[2])
			// That constant begins a range of numbers, and is no call.
			if got := callName(table, uint32(n)); got != strings.ToLower(c[1]) && c[1] != "ARCH_SPECIFIC_SYSCALL" {
				t.Errorf("on %s, SYS_%s is called %q", goarch, c[1], got)
			}
		}
	}
	for n := range syscallfilter.Calls(false) {
		if callName(native, n) == "" {
			t.Errorf("call %d has no name", n)
		}
	}
}

func TestDockerProfileIsTheSame(t *testing.T) {
	b, err := DockerProfile(true)
	if err != nil {
		t.Fatal(err)
	}
	var got specs.LinuxSeccomp
	if err := json.Unmarshal(b, &got); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(&got, OCI(true)) {
		t.Error("the JSON is another profile")
	}
	if len(b) > 128<<10 {
		t.Errorf("%d bytes", len(b))
	}
}
