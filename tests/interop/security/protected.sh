# protected.sh - a node with TLS, logins and ACLs, for the scripts that try strangers' programs on one. Source it after lib.sh.
# shellcheck shell=bash
#
# In W: ca.pem, other.pem (two authorities); for each of node1, node2, alice, bob, stranger, late: NAME.pem with a key and its
# certificate, NAME.p12 the same, NAME.key and NAME.crt alone; where Java is: ca.p12, ca.jks and NAME.jks of the first four.
# The password of each store is "secret".
tls=$((PORT + 2)) mutual=$((PORT + 3)) login=$((PORT + 4)) again=$((PORT + 5))
plain='org.apache.kafka.common.security.plain.PlainLoginModule required'
scram='org.apache.kafka.common.security.scram.ScramLoginModule required'

# authority FILE CN
authority() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 10 -subj "/CN=$2" -keyout "$W/$1.key" -out "$W/$1.pem"
}
# certificate FILE CN [AUTHORITY [DAYS]]
certificate() {
	local by=$W/${3:-ca}
	openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$2" -addext 'subjectAltName=DNS:localhost,IP:127.0.0.1' \
		-keyout "$W/$1.key" -out "$W/$1.csr" &&
		openssl x509 -req -in "$W/$1.csr" -CA "$by.pem" -CAkey "$by.key" -CAcreateserial -days "${4:-5}" -copy_extensions copy -out "$W/$1.crt" &&
		cat "$W/$1.key" "$W/$1.crt" > "$W/$1.pem" &&
		openssl pkcs12 -export -name "$1" -inkey "$W/$1.key" -in "$W/$1.crt" -passout pass:secret -out "$W/$1.p12"
}
make_keys() {
	authority ca "our authority" && authority other "another authority" && certificate node1 node1 && certificate node2 node2 &&
		certificate alice alice && certificate bob bob && certificate stranger alice other && certificate late late ca 0
}
# Java's own form, and trust stores as Java wants them; jks: which form the node's key has
jks=jks
make_java_stores() {
	command -v keytool > /dev/null || return 1
	for who in node1 node2 alice bob; do
		keytool -importkeystore -noprompt -srckeystore "$W/$who.p12" -srcstoretype PKCS12 -srcstorepass secret \
			-destkeystore "$W/$who.jks" -deststoretype JKS -deststorepass secret || return 1
	done
	for form in PKCS12:p12 JKS:jks; do
		keytool -importcert -noprompt -alias ca -file "$W/ca.pem" -keystore "$W/ca.${form#*:}" -storetype "${form%:*}" -storepass secret || return 1
	done
}
# format_protected [LINES]: a node whose listeners have their keys each in another form: TLS and AGAIN node.pem, LOGIN login.store.
# On AGAIN a login lasts 3 seconds. Who says no name may do everything, for the scripts are one of those.
format_protected() {
	make_keys > "$W/openssl.log" 2>&1 || { no "keys and certificates: $(tail -n 3 "$W/openssl.log")"; return 1; }
	make_java_stores > "$W/keytool.log" 2>&1 || { jks=p12; skip "key stores in JKS" "keytool is not installed, or does not do it: $(tail -n 1 "$W/keytool.log")"; }
	cp "$W/node1.pem" "$W/node.pem"
	cp "$W/node1.$jks" "$W/login.store"
	format_dir "listeners=PLAINTEXT://127.0.0.1:$PORT,CONTROLLER://127.0.0.1:$((PORT + 1)),TLS://127.0.0.1:$tls,MUTUAL://127.0.0.1:$mutual,LOGIN://127.0.0.1:$login,AGAIN://127.0.0.1:$again
advertised.listeners=PLAINTEXT://127.0.0.1:$PORT,TLS://127.0.0.1:$tls,MUTUAL://127.0.0.1:$mutual,LOGIN://127.0.0.1:$login,AGAIN://127.0.0.1:$again
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TLS:SSL,MUTUAL:SSL,LOGIN:SASL_SSL,AGAIN:SASL_SSL
inter.broker.listener.name=PLAINTEXT
ssl.truststore.location=$W/ca.pem
listener.name.tls.ssl.keystore.location=$W/node.pem
listener.name.mutual.ssl.keystore.location=$W/node1.p12
listener.name.mutual.ssl.keystore.password=secret
listener.name.mutual.ssl.client.auth=required
listener.name.mutual.ssl.principal.mapping.rules=RULE:^CN=([^,]+).*\$/\$1/
listener.name.login.ssl.keystore.location=$W/login.store
listener.name.login.ssl.keystore.password=secret
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.again.ssl.keystore.location=$W/node.pem
listener.name.again.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
listener.name.again.connections.max.reauth.ms=3000
listener.name.again.scram-sha-256.sasl.jaas.config=$scram;
listener.name.again.scram-sha-512.sasl.jaas.config=$scram;
listener.name.login.plain.sasl.jaas.config=$plain user_alice=\"alice-secret\" user_bob=\"bob-secret\";
listener.name.login.scram-sha-256.sasl.jaas.config=$scram;
listener.name.login.scram-sha-512.sasl.jaas.config=$scram;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
${1:-}" || { no "format: $(tail -n 2 "$W/format.log")"; return 1; }
}
# for_kafka: the same node as Apache Kafka wants to be told of it: it does not see what form a store has
for_kafka() {
	printf '%s\n' ssl.truststore.type=PEM listener.name.tls.ssl.keystore.type=PEM listener.name.again.ssl.keystore.type=PEM listener.name.mutual.ssl.keystore.type=PKCS12 \
		listener.name.login.ssl.keystore.type=JKS >> "$W/server.properties"
}
admin() { local tool=$1; shift; "$rookery" "$tool" --bootstrap-server "127.0.0.1:$PORT" "$@"; }
# users NAME...: who log in by SCRAM with the password NAME-scram
users() {
	local who mechanism
	for who; do
		for mechanism in SCRAM-SHA-256 SCRAM-SHA-512; do
			admin configs --alter --entity-type users --entity-name "$who" --add-config "$mechanism=[password=$who-scram]" || return 1
		done
	done
}
# allow WHO WHAT...: an ACL for a user, as kafka-acls takes it
allow() { local who=$1; shift; admin acls --add --allow-principal "User:$who" "$@"; }

# java_client FILE PROTOCOL FORM [KEY]: the configuration of a Java client; FORM is of its trust and key store
java_client() {
	local end
	case $3 in PEM) end=pem ;; PKCS12) end=p12 ;; *) end=jks ;; esac
	{
		printf '%s\n' "security.protocol=$2" "ssl.truststore.type=$3" "ssl.truststore.location=$W/ca.$end"
		[ "$3" = PEM ] || echo ssl.truststore.password=secret
		[ -z "${4-}" ] || printf '%s\n' "ssl.keystore.type=$3" "ssl.keystore.location=$W/$4.$end"
		[ -z "${4-}" ] || [ "$3" = PEM ] || printf '%s\n' ssl.keystore.password=secret ssl.key.password=secret
	} > "$1"
}
# java_login FILE MECHANISM USER PASSWORD: adds a login to it
java_login() {
	local module=$scram
	[ "$2" != PLAIN ] || module=$plain
	printf '%s\n' "sasl.mechanism=$2" "sasl.jaas.config=$module username=\"$3\" password=\"$4\";" >> "$1"
}
