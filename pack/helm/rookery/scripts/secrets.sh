# secrets.sh - the node's certificate, and the users' passwords.
# shellcheck shell=bash
#
# The chart renders two Secrets without data. The pods fill them, so that every rendering is the same.

administrator=rookery-admin
tls_dir=/chart-tls
[ "${CHART_CERTIFICATES:-}" != generated ] || tls_dir=/tmp/tls

# The status 409 only means that somebody else has just changed the Secret.
report_api_error() {
	[ "$api_status" = 409 ] || log_once "$api_error. Check this release's RoleBinding and your network policies. Retrying."
}

# --- certificates

new_certificate() {
	local output
	output=$(openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@" 2>&1) ||
		{ log "Failed to generate a certificate: $output"; return 1; }
}

# Copies the CA from its Secret. The first pod that finds the Secret empty generates the CA, which outlasts the cluster.
fetch_authority() {
	get_secret "$prefix-ca" || return 1
	if [ -z "$(secret_value ca.key)" ]; then
		new_certificate -days 36500 -subj "/CN=$prefix certificate authority" -keyout $tls_dir/ca.key -out $tls_dir/ca.crt \
			-addext basicConstraints=critical,CA:TRUE,pathlen:0 -addext keyUsage=critical,keyCertSign || exit 1
		update_secret "$prefix-ca" ca.key "$(< $tls_dir/ca.key)"$'\n' ca.crt "$(< $tls_dir/ca.crt)"$'\n' || return 1
		log "Generated the certificate authority in the Secret $prefix-ca."
	fi
	secret_value ca.key > $tls_dir/ca.key && secret_value ca.crt > $tls_dir/ca.crt
}

issue_certificate() {
	local names="DNS:$host,DNS:$prefix.${CHART_DOMAIN#*.},DNS:$prefix.$CHART_NAMESPACE.svc" kind=DNS
	names+=",DNS:$prefix.$CHART_NAMESPACE,DNS:$prefix"
	[[ ! $external_host =~ ^[0-9.]+$|: ]] || kind=IP
	new_certificate -days 90 -subj /CN=rookery-node -CA $tls_dir/ca.crt -CAkey $tls_dir/ca.key \
		-keyout $tls_dir/tls.key -out $tls_dir/tls.crt -addext basicConstraints=critical,CA:FALSE \
		-addext extendedKeyUsage=serverAuth,clientAuth \
		-addext "subjectAltName=$names${external_host:+,$kind:$external_host}"
}

# The server reads the key and the certificate from one file, and reloads that file when it changes.
update_key_store() (
	umask 077
	if [ $tls_dir = /tmp/tls ] && ! openssl x509 -in $tls_dir/tls.crt -checkend $((60 * 86400)) &> /dev/null; then
		issue_certificate || return 1
		log "Issued a certificate for 90 days. It will be renewed after 30 days."
	fi
	awk 1 $tls_dir/tls.key $tls_dir/tls.crt > /tmp/node.pem.new || return 1
	cmp -s /tmp/node.pem.new /tmp/node.pem || mv /tmp/node.pem.new /tmp/node.pem
)

configure_tls() {
	# A container that restarts finds the pod's copy, and so does not need the Kubernetes API.
	if [ $tls_dir = /tmp/tls ] && [ ! -e /tmp/node.pem ]; then
		install -d -m 700 $tls_dir
		until fetch_authority; do
			report_api_error
			sleep 1
		done
	fi
	update_key_store || exit 1
	[ "$step" = 1 ] || printf '%s\n' security.protocol=SSL ssl.keystore.type=PEM ssl.keystore.location=/tmp/node.pem \
		ssl.truststore.type=PEM ssl.truststore.location=$tls_dir/ca.crt >> "$admin_config"
}

# Kubernetes updates mounted Secrets while the pod runs.
watch_certificate() {
	while sleep 10; do update_key_store; done
}

# --- users

# The principal of the nodes is the subject of their certificate.
configure_super_users() {
	local subject
	subject=$(openssl x509 -in $tls_dir/tls.crt -noout -subject -nameopt RFC2253,-esc_msb) || exit 1
	subject=${subject#subject=}
	if [[ -z $subject || $subject == *';'* ]]; then
		log "The certificate in tls.secretName needs a subject without semicolons, because the subject is the" \
			"principal of the nodes. With cert-manager, set commonName."
		exit 1
	fi
	export KAFKA_SUPER_USERS="User:${subject//\\/\\\\}$CHART_SUPER_USERS"
}

# set_password USER PASSWORD. Passwords go through a file, to keep them out of the process list.
set_password() {
	local output status
	if [[ -z $2 || $2 == *[$'\r\n']* ]]; then
		log "Skipped the user $1: the password in its Secret must be one line, and not empty."
		return 0
	fi
	(umask 077 && printf 'SCRAM-SHA-512=password=%s\n' "${2//\\/\\\\}" > /tmp/user.properties)
	output=$(ask_broker configs --alter --entity-type users --entity-name="$1" --add-config-file /tmp/user.properties 2>&1)
	status=$?
	rm -f /tmp/user.properties
	[ $status = 0 ] || log "Failed to set the password of the user $1: ${output:-timed out}. Retrying."
	return $status
}

# client_properties PASSWORD. JAAS and the properties file each need their escapes.
client_properties() {
	local password=${1//\\/\\\\\\\\} login=org.apache.kafka.common.security.scram.ScramLoginModule
	password=${password//\"/\\\\\"}
	printf '%s\n' "bootstrap.servers=$prefix.${CHART_DOMAIN#*.}:$((step == 0 ? 9092 : 9096))" \
		security.protocol=SASL_SSL sasl.mechanism=SCRAM-SHA-512 \
		"sasl.jaas.config=$login required username=\"$administrator\" password=\"$password\";" \
		ssl.truststore.type=PEM "ssl.truststore.certificates=$(awk '{ printf "%s\\n", $0 }' $tls_dir/ca.crt)"
}

# Sets the password that the administrator's Secret has, or a generated one. The other keys follow from it and from the
# CA. They are written last, so a pod that waits for them can log in. Its caller keeps $admin_password.
sync_administrator() {
	local password properties
	get_secret "$prefix-admin" || { report_api_error; return 1; }
	password=$(secret_value password)
	[ -n "$password" ] || password=$(openssl rand -hex 24) || return 1
	[ "$password" = "$admin_password" ] || set_password $administrator "$password" || return 1
	admin_password=$password properties=$(client_properties "$password")
	[ "$(secret_value client.properties)" = "$properties" ] ||
		update_secret "$prefix-admin" username $administrator password "$password" \
			ca.crt "$(< $tls_dir/ca.crt)"$'\n' client.properties "$properties"$'\n' || { report_api_error; return 1; }
}

# Its caller keeps $users_sum.
sync_users() {
	local file sum
	sum=$(sha256sum /chart-users/* 2> /dev/null)
	[ "$sum" != "$users_sum" ] || return 0
	for file in /chart-users/*; do
		[ ! -f "$file" ] || set_password "${file##*/}" "$(< "$file")" || return 1
	done
	users_sum=$sum
	log "Set the passwords of the users in auth.secretName."
}

watch_users() {
	local users_sum='' admin_password=''
	while sleep "$([ -e "$users_applied" ] && echo 10 || echo 1)"; do
		is_ready && sync_users && { [ ! -e /chart-api/token ] || sync_administrator; } && touch "$users_applied"
	done
}
