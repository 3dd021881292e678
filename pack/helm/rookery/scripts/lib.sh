# lib.sh - what the scripts in a pod share. The StatefulSet sets POD_NAME and the variables that begin with CHART_.
# shellcheck shell=bash
#
# The image has bash, coreutils, grep, sed, mawk and openssl. Earlier images have no curl.
set -u -o pipefail

ordinal=${POD_NAME##*-}
node_id=$((CHART_FIRST_ID + ordinal))
host=$POD_NAME.$CHART_DOMAIN
log_dir=/var/lib/kafka/data/log # a sub-directory, so that lost+found is not in it
admin_config=/tmp/admin.properties
users_applied=/tmp/users-applied

is_broker() { [ "$CHART_BROKER" = true ]; }
is_controller() { [ "$ordinal" -lt "$CHART_VOTERS_IN_SET" ]; }
manages_users() { is_broker && [ "$ordinal" = 0 ] && [ -d /chart-users ]; }
directory_id() { sed -n 's/^directory\.id=//p' "$log_dir/meta.properties"; }
log() { echo "chart: $*" >&2; }

# http_get HOST PATH: prints the body. Fails unless the status is 200.
http_get() {
	local response
	response=$(timeout 5 bash -c 'exec 3<> "/dev/tcp/$0/9644" &&
		printf "GET %s HTTP/1.0\r\nHost: %s\r\n\r\n" "$1" "$0" >&3 && cat <&3' "$1" "$2" 2> /dev/null) || return 1
	printf '%s\n' "${response#*$'\r\n\r\n'}"
	[[ $response == HTTP/1.?\ 200* ]]
}
is_ready() { http_get 127.0.0.1 /health/ready > /dev/null; }

# ask_broker COMMAND ARGUMENT...: runs a rookery command against this pod's broker, with the node's own identity.
ask_broker() { timeout 10 rookery "$@" --bootstrap-server "$host:9094" --command-config "$admin_config"; }

# Prints a row for each voter and observer: ID, directory ID, end offset, lag, last fetch, last caught up, status.
describe_quorum() {
	local bootstrap=(--bootstrap-server "$host:9094")
	! is_controller || bootstrap=(--bootstrap-controller "$host:9093")
	timeout 5 rookery metadata-quorum "${bootstrap[@]}" --command-config "$admin_config" describe --replication
}

# Reads describe_quorum. Prints the number of voters, whether this node is one (0 or 1), whether it is caught up
# (0 or 1), and how many other voters are. A healthy voter fetches twice a second.
count_voters() {
	awk -v id="$node_id" -v directory="$(directory_id)" '
		$7 == "Leader" { now = $6 }
		$7 == "Leader" || $7 == "Follower" {
			voters++
			current = now - $6 < 2000
			if ($1 == id && $2 == directory) { member = 1; own = current } else if ($1 != id) others += current
		}
		END { print voters + 0, member + 0, own + 0, others + 0 }'
}

under_replicated() { ask_broker topics --describe --under-replicated-partitions; }
