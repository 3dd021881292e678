# released.sh - the programs of the commits that tests/compat/releases lists. Set root and B (the build folder), and source it.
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

# The previous release, whose installed packages the suites upgrade.
packaged=$(awk 'END { print $1 }' "$root/tests/compat/releases")

# released_packages deb|dist|wheel: builds them once with that commit's ./dev, and prints their folder
released_packages() {
	local to=$B/compat/packages-$packaged/$1
	if [ ! -d "$to" ]; then
		rm -rf "$to.src"
		git clone -q --shared --no-checkout "$root" "$to.src" && git -C "$to.src" checkout -q "$packaged" &&
			env -u ROOKERY_BUILD -u CI CFLAGS=-O0 DEB_BUILD_OPTIONS=noopt "$to.src/dev" "$1" >&2 &&
			mv "$to.src/build/${1/wheel/dist}" "$to" || return 1
		rm -rf "$to.src"
	fi
	echo "$to"
}
