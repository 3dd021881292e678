# tools.sh - finds or downloads the programs of Kubernetes, Helm and Compose. Source it after lib.sh.
# shellcheck shell=bash

have() { local program; for program; do command -v "$program" > /dev/null || return 1; done; }

# with_programs "PROGRAM..." PACKAGE...: if a program is not on PATH, micromamba installs the packages from conda-forge,
# once.
with_programs() {
	local programs prefix=${ROOKERY_TEST_CACHE:-$HOME/.cache/rookery-tests}/conda-$NAME
	read -ra programs <<< "$1"
	! have "${programs[@]}" || return 0
	PATH=$prefix/bin:$PATH
	have "${programs[@]}" ||
		micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "${@:2}" > "$W/micromamba.log" 2>&1
	have "${programs[@]}"
}
