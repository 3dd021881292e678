# kdc.sh - a realm of its own for one test: MIT's KDC on 127.0.0.1, all of it in a scratch directory. Source it.
# shellcheck shell=bash
#
# kdc_start DIR PORT: makes the realm EXAMPLE.TEST in DIR and serves it; programs started from then on know it alone
# (KRB5_CONFIG). kdc_add PRINCIPAL [KEYTAB]: a user or a service, whose key goes into the keytab, or whose password is
# its name.
kdc_start() {
	kdc_dir=$1 kdc=
	mkdir -p "$1"
	cat > "$1/krb5.conf" <<-P
	[libdefaults]
	 default_realm = EXAMPLE.TEST
	 dns_lookup_kdc = false
	 dns_lookup_realm = false
	 dns_canonicalize_hostname = false
	 rdns = false
	 udp_preference_limit = 1
	[realms]
	 EXAMPLE.TEST = {
	  kdc = 127.0.0.1:$2
	 }
	[domain_realm]
	 localhost = EXAMPLE.TEST
	P
	cat > "$1/kdc.conf" <<-P
	[kdcdefaults]
	 kdc_listen = 127.0.0.1:$2
	 kdc_tcp_listen = 127.0.0.1:$2
	[realms]
	 EXAMPLE.TEST = {
	  database_name = $1/principal
	  key_stash_file = $1/stash
	  acl_file = $1/acl
	  max_life = 10h
	 }
	[logging]
	 kdc = FILE:$1/kdc.log
	P
	export KRB5_CONFIG=$1/krb5.conf KRB5_KDC_PROFILE=$1/kdc.conf KRB5CCNAME=FILE:$1/tickets
	kdb5_util create -s -r EXAMPLE.TEST -P master > "$1/create.log" 2>&1 || { cat "$1/create.log"; return 1; }
	krb5kdc -n -r EXAMPLE.TEST > "$1/out" 2>&1 &
	kdc=$!
	for _ in $(seq 50); do
		if (exec 3<> "/dev/tcp/127.0.0.1/$2") 2> /dev/null; then return 0; fi
		kill -0 $kdc 2> /dev/null || { cat "$1/out"; return 1; }
		sleep 0.1
	done
	return 1
}
kdc_ask() { kadmin.local -r EXAMPLE.TEST -q "$*" >> "$kdc_dir/admin.log" 2>&1; }
kdc_add() {
	if [ $# -eq 1 ]; then
		kdc_ask addprinc -pw "${1%%[@/]*}" "$1"
	else
		kdc_ask addprinc -randkey "$1" && kdc_ask ktadd -k "$2" "$1"
	fi
}
kdc_stop() { [ -z "${kdc:-}" ] || { kill "$kdc" && wait "$kdc"; } 2> /dev/null; kdc=; }
