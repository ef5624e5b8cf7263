# Writes facts about the C and C++ tools into the file "answer", as lines of a key and a value.
# An image may have nothing but a shell and its compiler, so this script uses the shell's own commands.
# Other machines must write the same bytes, so the compiler's messages go to the log.
export LC_ALL=C
exec 3>answer
say() { printf '%s %s\n' "$1" "$2" >&3; }

for name in "${CC-}" gcc clang cc; do
	cc=$(command -v "$name") && break
done
[ -n "$cc" ] || exit 0

# With -no-canonical-prefixes, clang finds its own headers only under its real path.
family=compiler
case $("$cc" -dM -E -xc /dev/null) in
*__clang__*)
	family=clang
	real=$(readlink -f "$cc") && cc=$real
	;;
*__GNUC__*) family=gcc ;;
esac
say path "$cc"
say family $family
"$cc" --version | { IFS= read -r line && say version "$line"; }
say triple "$("$cc" -dumpmachine)"

for name in ar as c++filt cpp dwp gcov ld llvm-cov llvm-profdata nm objcopy objdump strip; do
	found=$(command -v $name) && say tool "$name $found"
done

echo '#include <stdio.h>
int main(void) { return puts("") < 0; }' >main.c
echo '#include <string>
int main() { return std::string(40, 0).empty(); }' >main.cc
"$cc" main.c -o main || exit 0
say language c
"$cc" -c main.c -o main.o

library=
for candidate in -lstdc++ -lc++; do
	if "$cc" main.cc $candidate -lm -o main; then
		library=$candidate
		say language c++
		say accepts $library
		break
	fi
done
for option in -std=c++17 -std=c++14; do
	"$cc" $option -c main.cc -o other.o && say accepts $option
done

prefixes=
for option in -fno-canonical-system-headers -no-canonical-prefixes; do
	if "$cc" -Werror $option -c main.c -o other.o; then
		prefixes=$option
		say accepts $option
		break
	fi
done

# The arguments are the options for the compiler, then "--", then the options for the linker.
while [ "$1" != -- ]; do
	"$cc" -Werror "$1" -c main.c -o other.o && say accepts "$1"
	shift
done
shift
linker=
for option in -fuse-ld=lld -fuse-ld=gold; do
	if "$cc" $option main.o -Wl,--start-lib -Wl,--end-lib -o main; then
		linker=$option
		say accepts $option
		break
	fi
done
for option; do
	"$cc" $linker main.o "$option" -o main && say accepts "$option"
done

# includes OPTION...: says the directories in which the compiler looks for system headers.
includes() {
	"$cc" "$@" -E -v /dev/null 2>&1 >/dev/null | {
		listed=
		while IFS= read -r line; do
			case $listed$line in
			'#include <...>'*) listed=yes ;;
			'yes /'*) say include "${line# }" ;;
			'yesEnd of search list'*) listed= ;;
			esac
		done
	}
}
for option in "" $prefixes; do
	includes -xc $option
	[ -z "$library" ] || includes -xc++ $option
	[ $family != clang ] || includes -xc++ -stdlib=libc++ $option
done
# The sanitizers read their lists from this directory.
[ $family != clang ] || say include "$("$cc" -print-resource-dir)/share"
exit 0
