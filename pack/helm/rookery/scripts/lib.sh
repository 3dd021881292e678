# lib.sh - what the scripts in a pod share. The StatefulSet sets POD_NAME and the variables that begin with CHART_.
# shellcheck shell=bash
#
# The image has bash, coreutils, grep, sed, mawk and openssl. Earlier images have no curl.
# During an upgrade, pods of the earlier chart run these scripts too. They have no API token and fewer variables.
set -u -o pipefail

ordinal=${POD_NAME##*-}
node_id=$((CHART_FIRST_ID + ordinal))
host=$POD_NAME.$CHART_DOMAIN
prefix=${POD_NAME%-*-*}
log_dir=/var/lib/kafka/data/log # a sub-directory, so that lost+found is not in it
admin_config=/tmp/admin.properties
users_applied=/tmp/users-applied
cordoned=${log_dir%/*}/cordoned # the node began to leave the cluster, and may still have that cordon

# From securingStep 2, nodes use the second set of listeners, whose ports are higher by four.
step=${CHART_SECURING_STEP:-0}
controller_port=$((step < 2 ? 9093 : 9097))
internal_port=$((controller_port + 1))

# are_adjacent STEP STEP: whether nodes with these values of securingStep can connect to each other.
are_adjacent() { [ $((($1 - $2) ** 2)) -le 1 ]; }

is_broker() { [ "$CHART_BROKER" = true ]; }
is_controller() { [ "$ordinal" -lt "$CHART_VOTERS_IN_SET" ]; }
is_first_broker() { is_broker && [ "$ordinal" = 0 ]; }
manages_users() { is_first_broker && [ -n "${CHART_SUPER_USERS+set}" ]; }
stored() { sed -n "s/^$1=//p" "$log_dir/meta.properties" 2> /dev/null; }
log() { echo "chart: $*" >&2; }

# Logs a message unless it was the last one.
log_once() {
	[ "$*" = "${logged:-}" ] || log "$@"
	logged=$*
}

# http_get HOST PATH: prints the body. Fails unless the status is 200.
http_get() {
	local response
	response=$(timeout 5 bash -c 'exec 3<> "/dev/tcp/$0/9644" &&
		printf "GET %s HTTP/1.0\r\nHost: %s\r\n\r\n" "$1" "$0" >&3 && cat <&3' "$1" "$2" 2> /dev/null) || return 1
	printf '%s\n' "${response#*$'\r\n\r\n'}"
	[[ $response == HTTP/1.?\ 200* ]]
}
is_ready() { http_get 127.0.0.1 /health/ready > /dev/null; }
serves() { http_get "$1.$CHART_DOMAIN" /health/ready > /dev/null; }
is_running() { http_get "$1.$CHART_DOMAIN" /health/live > /dev/null; }

# ask_broker COMMAND ARGUMENT...: runs a rookery command against this pod's broker, with the node's own identity.
ask_broker() { timeout 10 rookery "$@" --bootstrap-server "$host:$internal_port" --command-config "$admin_config"; }

# ask_quorum CONFIG ARGUMENT...: runs rookery metadata-quorum against this node.
ask_quorum() {
	local bootstrap=(--bootstrap-server "$host:$internal_port")
	! is_controller || bootstrap=(--bootstrap-controller "$host:$controller_port")
	timeout 5 rookery metadata-quorum "${bootstrap[@]}" --command-config "$@"
}

# Prints a row for each voter and observer: ID, directory ID, end offset, lag, last fetch, last caught up, status.
describe_quorum() { ask_quorum "$admin_config" describe --replication; }

# Reads describe_quorum. Prints the number of voters, whether this node is one (0 or 1), whether it is caught up
# (0 or 1), and how many other voters are. A healthy voter fetches twice a second.
count_voters() {
	awk -v id="$node_id" -v directory="$(stored directory.id)" '
		$7 == "Leader" { now = $6 }
		$7 == "Leader" || $7 == "Follower" {
			voters++
			current = now - $6 < 2000
			if ($1 == id && $2 == directory) { member = 1; own = current } else if ($1 != id) others += current
		}
		END { print voters + 0, member + 0, own + 0, others + 0 }'
}

# Removes the voter that has this node's ID, whatever its directory ID is. Prints the reason if it remains.
remove_voter() {
	local quorum directory voters others
	quorum=$(describe_quorum 2>&1) || { echo "the metadata quorum could not be checked: ${quorum:-timed out}"; return 1; }
	directory=$(awk -v id="$node_id" '$1 == id && ($7 == "Leader" || $7 == "Follower") { print $2 }' <<< "$quorum")
	[ -n "$directory" ] || return 0
	read -r voters _ _ others < <(count_voters <<< "$quorum")
	[ $((2 * others)) -ge "$voters" ] || { echo "the other voters would have no majority"; return 1; }
	ask_quorum "$admin_config" remove-controller --controller-id "$node_id" --controller-directory-id="$directory" 2>&1
}

under_replicated() { ask_broker topics --describe --under-replicated-partitions; }
