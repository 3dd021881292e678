# released.sh - the programs of the commits that tests/compat/releases lists. Source it after lib.sh.
# shellcheck shell=bash disable=SC2154

# build COMMIT: its program, in build/compat/COMMIT; prints the reason if that fails
build() {
	local to=$B/compat/$1 src=$B/compat/$1/src
	[ ! -x "$to/rookery" ] || return 0
	git -C "$root" cat-file -e "$1^{commit}" 2> /dev/null || { echo "this clone lacks the commit; run git fetch --unshallow"; return 1; }
	rm -rf "$to"
	mkdir -p "$src"
	git -C "$root" archive "$1" | tar -x -C "$src"
	(cd "$src" && autoreconf -fi && ./configure -q --disable-dependency-tracking CFLAGS=-O0 &&
		echo 'generated: $(BUILT_SOURCES)' | make -f Makefile -f - generated && nice -n 15 make -j"$(nproc)" rookery) > "$to/log" 2>&1 || { echo "see $to/log"; return 1; }
	mv "$src/rookery" "$to/rookery"
	rm -rf "$src"
}
