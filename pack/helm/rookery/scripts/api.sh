# api.sh - requests to the Kubernetes API, with the pod's token. templates/rbac.yaml lists what that token allows.
# shellcheck shell=bash

# api METHOD PATH [PATCH]: sets api_status and api_body, which is indented JSON. Fails unless the status is 200.
api() {
	local server=$KUBERNETES_SERVICE_HOST verify=-verify_hostname address patch=${3:-}
	[[ ! $server =~ ^[0-9.]+$|: ]] || verify=-verify_ip
	address=$server
	[[ $server != *:* ]] || address="[$server]"
	api_body=$({
		printf '%s\r\n' "$1 $2?pretty=true HTTP/1.0" "Host: $address" "Authorization: Bearer $(< /chart-api/token)" \
			'Accept: application/json' 'Content-Type: application/merge-patch+json' "Content-Length: ${#patch}" ''
		printf %s "$patch"
	} | timeout 10 openssl s_client -quiet -verify_quiet -verify_return_error -CAfile /chart-api/ca.crt \
		"$verify" "$server" -connect "$address:$KUBERNETES_SERVICE_PORT" 2> /dev/null)
	read -r _ api_status _ <<< "$api_body"
	api_error="$1 $2 at the Kubernetes API ($address) failed with ${api_status:+the status }${api_status:-no response}"
	[ "$api_status" = 200 ]
}

# api_field OBJECT KEY: prints a number or a string of the last response, such as `metadata.labels NAME`.
api_field() {
	awk -v object="$1" -v key="\"$2\":" '
		{ depth = (match($0, /[^ ]/) - 1) / 2; name = $1; gsub(/^"|":$/, "", name) }
		{ path[depth] = depth > 1 ? path[depth - 1] "." name : name }
		$1 == key && path[depth - 1] == object { sub(/^ *"[^"]*": "?/, ""); sub(/"?,?$/, ""); print }' <<< "$api_body"
}

get_stateful_set() { api GET "/apis/apps/v1/namespaces/$CHART_NAMESPACE/statefulsets/$1"; }
get_pod() { api GET "/api/v1/namespaces/$CHART_NAMESPACE/pods/$1"; }
get_secret() { api GET "/api/v1/namespaces/$CHART_NAMESPACE/secrets/$1"; }
secret_value() { api_field data "$1" | base64 -d; }

# update_secret NAME KEY VALUE...: changes the Secret of the last response, unless somebody else has changed it since.
update_secret() {
	local name=$1 data=''
	while shift && [ $# -gt 0 ]; do
		data+=",\"$1\":\"$(printf %s "$2" | base64 -w 0)\""
		shift
	done
	api PATCH "/api/v1/namespaces/$CHART_NAMESPACE/secrets/$name" \
		"{\"metadata\":{\"resourceVersion\":\"$(api_field metadata resourceVersion)\"},\"data\":{${data#,}}}"
}
