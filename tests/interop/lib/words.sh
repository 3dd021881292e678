# words.sh - two tools say the same words to one node of ours, one after the other: exit statuses and output are the same, but
# for the order, which Kafka's tools take from hash tables. Sourced after lib.sh.
# shellcheck shell=bash

# Without Java's stack traces; of a complaint the first line that says something, word by word.
plain() {
	sed -E -e '/^\t+(at |\.\.\. )|^java\.|^joptsimple\.|^Caused by: |^$/d; s/^ \t/\t/' "$1.out" | sort
	grep -m 1 . "$1.err" | tr -s ' ,[]' '\n' | sort
}

theirs() { # FILE TOOL LINE
	local to=$1 tool=$2
	eval "set -- $3"
	kafkas "$to" "$tool" --bootstrap-server "127.0.0.1:$PORT" "$@"
}
ours() {
	local to=$1 tool=$2
	eval "set -- $3"
	"$rookery" "$tool" --bootstrap-server "127.0.0.1:$PORT" "$@" > "$to.out" 2> "$to.err" < /dev/null
	echo $? > "$to.rc"
}

# same_words TOOL FILE LOOK: each line of FILE to Kafka's tool, then each to ours. Both begin without anything: what the line
# LOOK prints between them has to be nothing.
same_words() {
	local tool=$1 i k all
	mapfile -t all < "$2"
	for i in "${!all[@]}"; do theirs "$W/$i.k" "$tool" "${all[i]}"; done
	ours "$W/left" "$tool" "$3"
	is "all was removed in the end" "" "$(cat "$W/left.out")"
	for i in "${!all[@]}"; do
		ours "$W/$i.r" "$tool" "${all[i]}"
		for k in k r; do { cat "$W/$i.$k.rc"; plain "$W/$i.$k"; } > "$W/$i.$k"; done
		same "${all[i]}" "$W/$i.k" "$W/$i.r"
	done
}
