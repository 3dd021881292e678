# lib.sh - runs a step of .ci/run or .ci/explore and counts its results. Set $out, the folder for the logs, first.
# shellcheck shell=bash

# A test may be skipped only if its line "skip WHAT (WHY)" names one of these machine capabilities.
capabilities='\broot\b|namespace|loop device|device.mapper|kernel|Linux [0-9]|IPv6'
skip_list=''

# The caller's settings must not change what is tested.
clear_settings() { unset CFLAGS CLAIM DEBS PORT KAFKA_VERSION ROOKERY_BUILD ROOKERY_FAULT ROOKERY_JOBS ROOKERY_THREADS ROOKERY_TIMING SCENES; }

# rows FILE: the lines that are neither empty nor comments
rows() { grep -v '^[[:space:]]*\(#\|$\)' "$1"; }

# excused_skips NAME: the step's permitted skips. If $skip_list is set, that file decides instead of the capabilities,
# and each line gets its reason.
excused_skips() {
	local line suite rule
	[ -n "$skip_list" ] || { grep -E "^skip .*\(.*($capabilities)" "$out/$1.log"; return; }
	grep -s '^skip ' "$out/$1.log" | while read -r line; do
		while read -r suite rule; do
			# shellcheck disable=SC2053 # the suite is a pattern
			if [[ $1 == $suite && $rule == *'  # '?* && $line =~ ${rule%%  # *} ]]; then
				echo "$line  # ${rule#*  # }"
				break
			fi
		done < <(rows "$skip_list")
	done
}

# has_passed NAME
has_passed() { grep -qs '^[0-9]* 0 ' "$out/$1.counts"; }

# record NAME PASSED FAILED SKIPPED: stores a step's counts. The file appears atomically, because other queues wait for it.
record() { echo "${*:2}" >"$out/$1.tmp" && mv "$out/$1.tmp" "$out/$1.counts"; }

# execute NAME SECONDS COMMAND: runs the command with its output in $out/NAME.log; sets $status, $took and $cpu.
execute() {
	local began=$SECONDS TIMEFORMAT='%0U + %0S'
	timeout -k 20 "$2" bash -c "$3" >"$out/$1.log" 2>&1 </dev/null &
	step_pid=$!
	{ time wait "$step_pid"; } 2>"$out/$1.cpu"
	status=$? took=$((SECONDS - began)) step_pid=
	cpu=$(($(tail -n 1 "$out/$1.cpu")))
	rm "$out/$1.cpu"
}

# timeout puts a step into a process group of its own, so an interrupt must be passed on.
stop_step() {
	[ -z "${step_pid:-}" ] || kill "$step_pid" 2>/dev/null
	exit 130
}

# report NAME KIND: prints and records the result of the step that was just executed; returns 1 if it failed.
# A step of kind "test" must print its counts. A step of kind "setup" has only an exit status.
report() {
	local log=$out/$1.log passed failed skipped skips excused problem=''
	read -r passed failed skipped < <(sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed, \([0-9]*\) skipped$/\1 \2 \3/p' "$log" | tail -n 1)
	: "${passed:=0}" "${failed:=0}" "${skipped:=0}"
	skips=$(grep '^skip ' "$log")
	excused=$(excused_skips "$1" | wc -l)
	if [ "$status" = 124 ] || [ "$status" = 137 ]; then
		problem='timed out'
	elif [ "$status" != 0 ] && [ "$failed" = 0 ]; then
		problem="exited with status $status"
	elif [ "$2" = test ] && [ "$passed$failed$skipped" = 000 ]; then
		problem='did not report any test'
	elif [ -n "$skip_list" ] && ((excused < skipped || excused < $(grep -c . <<<"$skips"))); then
		problem="skipped a test that $skip_list does not list"
	elif [ "$excused" -lt "$skipped" ]; then
		problem='skipped a test without naming a missing machine capability'
	fi
	[ -z "$problem" ] || failed=$((failed + 1))
	# One write, so that the reports of parallel queues do not interleave.
	{
		echo "== $1: $passed passed, $failed failed, $skipped skipped in $took s (at $SECONDS s), CPU $cpu s"
		[ -z "$skips" ] || echo "$skips"
		[ -z "$problem" ] || echo "FAIL $1: $problem"
		[ "$failed" = 0 ] || { grep '^FAIL' "$log" | head -n 20; echo "-- the end of $log:"; tail -n 60 "$log"; }
	} >"$out/$1.report"
	cat "$out/$1.report"
	record "$1" "$passed" "$failed" "$skipped"
	[ "$failed" = 0 ]
}

# summarize NAME...: names the steps that failed and prints the sums; returns 1 if any failed. A step without counts has failed.
summarize() {
	local name passed=0 failed=0 skipped=0 p f s bad=''
	for name; do
		p=0 f=1 s=0
		[ ! -e "$out/$name.counts" ] || read -r p f s <"$out/$name.counts"
		passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
		[ "$f" != 0 ] || continue
		bad="$bad $name"
		grep -s -m 3 '^FAIL' "$out/$name.report" | sed 's/^/  /' # repeated, because CI services shorten long logs
	done
	[ -z "$bad" ] || echo "FAILED:$bad (logs in $out)"
	echo "$passed passed, $failed failed, $skipped skipped"
	[ "$failed" = 0 ]
}
