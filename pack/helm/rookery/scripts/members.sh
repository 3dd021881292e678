# members.sh - makes the cluster's brokers and voters follow the StatefulSets.
# shellcheck shell=bash
#
# A pod is surplus if its number is not below its StatefulSet's replicas. It retires its own node in the preStop hook.
# The first broker does the rest once the pod is gone: usually only the unregistration, but everything after a crash.

# is_surplus POD: judges by the last response, which must be the pod's StatefulSet. Zero replicas only stop a cluster.
is_surplus() {
	local replicas
	replicas=$(api_field spec replicas)
	[ "${replicas:-0}" != 0 ] && [ "${1##*-}" -ge "$replicas" ]
}

token_has_expired() {
	local expiry
	expiry=$(cut -d . -f 2 /chart-api/token | tr _- /+ | base64 -d 2> /dev/null | grep -a -o '"exp":[0-9]*')
	[ "${expiry#*:}" -le $((EPOCHSECONDS + 300)) ] # the API server's clock may be ahead
}

# must_retire POD: returns 0 if the pod is surplus, 1 if it is not or its release is gone, and 2 if that is unknown.
# Removing the release takes away the account and its rights. An API server that starts can deny requests too, but only
# briefly, and a long termination can outlast the token.
must_retire() {
	get_stateful_set "${1%-*}"
	if [ "$api_status" = 403 ] || { [ "$api_status" = 401 ] && ! token_has_expired; }; then
		[ $((EPOCHSECONDS - ${denied_since:=$EPOCHSECONDS})) -lt 20 ] || return 1
		return 2
	fi
	denied_since=''
	case $api_status in
	200) is_surplus "$1" ;;
	404) return 1 ;;
	*) return 2 ;;
	esac
}
is_wanted_again() { must_retire "$1"; [ $? = 1 ]; }

# The addresses of brokers that stay.
staying_brokers() { grep -m 3 -- '-broker-[0-9]*$' /chart/nodes | sed "s/\$/.$CHART_DOMAIN:$internal_port/" | paste -s -d ,; }

uncordon() { ask_broker configs --alter --broker "$node_id" --delete-config cordoned.log.dirs && rm -f "$cordoned"; }

# retire POD ID OPTION...: runs rookery cluster retire until it ends, or /tmp/retired appears, or the pod is wanted
# again. Succeeds in the first case if the command did, and in the second.
retire() {
	local pod=$1 job
	shift
	rookery cluster retire "$@" --bootstrap-server "$(staying_brokers)" --command-config "$admin_config" >&2 &
	job=$!
	while sleep 2 && kill -0 $job 2> /dev/null; do
		if [ -e /tmp/retired ] || is_wanted_again "$pod"; then
			kill -KILL $job
			wait $job 2> /dev/null
			[ -e /tmp/retired ]
			return
		fi
	done
	wait $job
}

# Prints the pod and the ID of each broker that is fenced, and of each separate controller.
candidates() {
	local pods='$2 == (pod = set "-" ($1 - first)) "." domain'
	ask_broker cluster list-endpoints --include-fenced-brokers |
		awk -v set="$prefix-broker" -v first=0 -v domain="$CHART_DOMAIN" "$pods"' && $5 == "fenced" { print pod, $1 }'
	[ "$CHART_VOTERS_IN_SET" = 0 ] || return 0
	timeout 10 rookery cluster list-endpoints --bootstrap-controller "$prefix-controller-0.$CHART_DOMAIN:$controller_port" \
		--command-config "$admin_config" |
		awk -v set="$prefix-controller" -v first=1000 -v domain="$CHART_DOMAIN" "$pods"' { print pod, $1 }'
} 2> /dev/null

retire_absent_nodes() {
	local pod id
	while sleep 10; do
		while read -r -u 3 pod id; do
			if must_retire "$pod" && ! is_running "$pod"; then
				log "The pod $pod was removed: retiring node $id."
				retire "$pod" "$id" || sleep 30
			fi
		done 3< <(candidates)
	done
}

# Gives this node a vote if it is a controller, and otherwise removes one that it had. With the server's own
# controller.quorum.auto.join.enable, a controller that is being retired would join again after a restart.
settle_vote() {
	local quorum member reason config=/tmp/controller.properties
	printf '%s\n' "node.id=$node_id" "process.roles=$KAFKA_PROCESS_ROLES" "log.dirs=$log_dir" "listeners=$KAFKA_LISTENERS" \
		"advertised.listeners=$KAFKA_ADVERTISED_LISTENERS" "controller.listener.names=$KAFKA_CONTROLLER_LISTENER_NAMES" \
		"listener.security.protocol.map=$KAFKA_LISTENER_SECURITY_PROTOCOL_MAP" | cat - "$admin_config" > $config
	while sleep 1; do
		quorum=$(describe_quorum 2> /dev/null) || continue
		read -r _ member _ < <(count_voters <<< "$quorum")
		if ! is_controller; then
			reason=$(remove_voter) && break
		elif [ "$member" = 1 ]; then
			return
		elif reason=$(remove_voter) && reason=$(ask_quorum $config add-controller 2>&1); then
			log "Node $node_id has become a voter of the metadata quorum."
			return
		fi
		log_once "The voters cannot change yet: ${reason:-timed out}. Retrying."
	done
	ask_broker cluster unregister-controller --id "$node_id" &> /dev/null # fails if it never was one
}
