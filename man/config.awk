# config.awk - server.properties(5), or doc/reference/configuration.md, from the tables of src/config.
# usage: awk [-v format=markdown] -f table.awk -f config.awk subjects.tbl config.tbl topic.tbl group.tbl metrics.tbl quota.tbl
#        mirror.tbl
BEGIN {
	md = format == "markdown"
	mode["READ_ONLY"] = "no"
	mode["PER_BROKER"] = "per broker"
	mode["CLUSTER_WIDE"] = "cluster-wide"
}

# --- Rows are formatted as they are read, and collected in body[section].

function row(macro) {
	if (macro == "SUBJECT") add_subject(col[1], col[2])
	else if (macro == "CONF" && col[8] != "INTERNAL") add_broker_key()
	else if (macro ~ /^(TOPIC|GROUP)$/ && col[7] != "INTERNAL") add_resource_key(macro)
	else if (macro == "METRICS") add(macro, col[1], col[2], col[3], "", col[4], "", "")
	else if (macro == "MIRROR") add(macro, col[2], col[3], col[2] == "bootstrap.servers" ? "REQUIRED" : col[4], col[5],
	    col[6], "", "")
	else if (macro == "CLIENT") add(macro, col[1], col[2], col[3], col[4], col[5], "", "")
	else if (macro == "QUOTA") add(macro, col[1], col[2], "NULL", "", col[5], "Applies to",
	    col[4] == "IP" ? "IP addresses" : "users, client IDs")
}

function add_subject(title, prefixes,   list, n) {
	subjects[++subject_count] = title
	for (n = split(prefixes, list, " "); n > 0; n--) subject[list[n]] = title
}

function subject_of(name,   n) {
	for (n = length(name); n > 0; n--)
		if (substr(name, 1, n) in subject) return subject[substr(name, 1, n)]
	fail("man/subjects.tbl has no subject for " name)
}

# src/config/dynamic.c: a running node keeps its config providers.
function add_broker_key(   fixed) {
	fixed = col[2] == "config.providers"
	add(col[9] == "LATER" ? "unused CONF" : subject_of(col[2]), col[2], col[3], col[4], col[5], col[10], "Dynamic",
	    mode[fixed ? "READ_ONLY" : col[6]])
}

function add_resource_key(macro) {
	add((col[8] == "LATER" ? "unused " : "") macro, col[2], col[3], col[4], col[5], col[9], "Broker key",
	    col[6] == "NULL" ? "" : literal(col[6]))
}

# A rule of the tables in words. "": the description says enough.
function valid(rule,   bound, rest) {
	if (rule ~ /^\[-?[0-9]/) {
		rest = substr(rule, index(rule, "]") + 1)
		split(substr(rule, 2, index(rule, "]") - 2), bound, ",")
		return (3 in bound ? bound[1] " to " bound[3] : "at least " bound[1]) (rest == "" ? "" : ",") rest
	}
	if (rule !~ /\[.*, .*\]$/) return ""
	rest = substr(rule, index(rule, "[") + 1)
	return substr(rest, 1, length(rest) - 1) (rule ~ /^\(case/ ? " (in any case)" : "")
}

# label, value: the column that is specific to this kind of key.
function add(to, name, type, def, rule, doc, label, value) {
	type = type == "WORD" ? "string" : type == "WORDS" ? "list" : tolower(type)
	def = def == "REQUIRED" ? "required" : def == "NULL" ? "none" : def == "" ? "empty" : literal(def)
	if (valid(rule) != "") doc = doc " Valid values: " valid(rule) "."
	if (!md) {
		body[to] = body[to] ".TP\n.B " roff(name) "\n" roff(doc) "\n.br\n.I " type "\n(" \
		    (def == "required" ? def : "default: " def) (value == "" ? "" : "; " tolower(label) ": " value) ")\n"
		return
	}
	if (!(to in body))
		body[to] = "\n| Key | Type | Default | " (label == "" ? "" : label " | ") "Description |\n" \
		    "| --- | --- | --- | " (label == "" ? "" : "--- | ") "--- |\n"
	body[to] = body[to] "| " code(name) " | " type " | " def " | " (label == "" ? "" : value " | ") markdown(doc) " |\n"
}

# --- Output

function roff(s) { gsub(/\\/, "\\e", s); gsub(/-/, "\\-", s); return (s ~ /^[.']/ ? "\\&" : "") s }
# In roff, a long list may break after a comma.
function literal(s) { if (md) return code(s); s = roff(s); if (length(s) > 60) gsub(/,/, "&\\:", s); return s }

# In text, `...` is code, and a line break starts a paragraph.
function paragraphs(text,   part, n, i, out) {
	if (md) { gsub(/\n/, "\n\n", text); print "\n" text; return }
	n = split(roff(text), part, "`")
	for (i = 1; i <= n; i++) out = out (i % 2 ? part[i] : "\\fB" part[i] "\\fR")
	gsub(/\n/, "\n.PP\n", out)
	print out
}

function section(title, text, keys) {
	print md ? "\n## " title : ".SH " toupper(title)
	paragraphs(text)
	printf "%s", body[keys]
}

function subsection(title, keys) {
	if (keys in body) printf "%s\n%s", (md ? "\n### " : ".SS ") title, body[keys]
}

function link(title,   anchor) {
	anchor = tolower(title)
	gsub(/ /, "-", anchor)
	return "[" title "](#" anchor ")"
}

function markdown_head(   i) {
	print "# Configuration reference\n"
	print "<!-- Generated from src/config/*.tbl by ./dev reference. Do not edit. -->\n"
	print "This page lists every configuration key. `man 5 server.properties` has the same content.\n"
	print "* " link("Broker and controller keys")
	for (i = 1; i <= subject_count; i++) print "  * " link(subjects[i])
	print "* " link("Topic keys") "\n* " link("Group keys") "\n* " link("Client metrics keys") "\n* " link("Quota keys")
	print "* " link("Mirror keys") "\n* " link("Keys without effect") "\n* " link("JAAS") "\n* " link("Environment")
}

function man_head() {
	print ".\\\" Generated from src/config/*.tbl by man/config.awk."
	print ".TH SERVER.PROPERTIES 5 \"\" rookery\n.ad l"
	print ".SH NAME\nserver.properties \\- configuration of a rookery node"
}

function broker_keys(   i) {
	section("Broker and controller keys", "Set these keys in `server.properties`, a file in the Java properties format. " \
	    "Each line has a key, `=` or `:`, and a value. Lines that start with `#` or `!` are comments. A backslash at " \
	    "the end of a line continues it, and `\\u0041` is a Unicode escape.\n" \
	    "Names, defaults and units are those of Apache Kafka 4.4. The keys `rookery.*`, `mirror.*`, `log.write.caching`, " \
	    "`min.insync.racks`, " \
	    "`write.caching` and `share.delivery.delay.ms` exist only in rookery. To set a key for one listener, write " \
	    "`listener.name.NAME.KEY` with the name in lower case.\n" \
	    "An unknown or removed key causes a warning at startup. A misnamed security key, such as `ssl.client.auth` for " \
	    "a listener that does not exist, prevents the node from starting. Config providers read only regular files.\n" \
	    "A dynamic key can be changed without a restart. Use `rookery configs --alter`, or edit the file and send " \
	    "SIGHUP (`systemctl reload rookery`). A per-broker key is set for one broker (`--broker ID`). A cluster-wide " \
	    "key can also be set as the default for all brokers (`--broker-defaults`).\n" \
	    "With an authorizer, only a super user can dynamically change TLS, SASL, listener and class keys, a listener's " \
	    "keys other than its connection limits and threads, unknown keys, and values that contain a placeholder.")
	for (i = 1; i <= subject_count; i++) subsection(subjects[i], subjects[i])
}

function other_keys() {
	section("Topic keys", "Set these keys with `rookery configs --alter --topic NAME --add-config KEY=VALUE`, or with " \
	    "`--config` when you create the topic. All are dynamic. If a topic does not set a key, the broker key applies.",
	    "TOPIC")
	section("Group keys", "Set these keys with `rookery configs --alter --group NAME --add-config KEY=VALUE`. All are " \
	    "dynamic. If a group does not set a key, the broker key applies. The broker keys `group.TYPE.min.*` and " \
	    "`group.TYPE.max.*` further limit the valid values.", "GROUP")
	section("Client metrics keys", "These keys define a client telemetry subscription. Set them with " \
	    "`rookery client-metrics --alter`. All are dynamic.", "METRICS")
	section("Quota keys", "Set these keys with `rookery configs --alter --user NAME --add-config KEY=VALUE`, or with " \
	    "`--client` or `--ip`. All are dynamic. Without a quota there is no limit.", "QUOTA")
	section("Mirror keys", "Set these keys in the file for `rookery cluster-mirrors --create --mirror-config`, and " \
	    "change them with `--alter`. A value has at most 32,767 bytes. An unknown key is refused.", "MIRROR")
	section("Mirror connection keys", "These mirror keys have the names that Java clients use. A mirror never uses " \
	    "the broker's own TLS keys or credentials. Key store and trust store files are checked for changes before each " \
	    "new connection.\n" \
	    "Passwords, paths and other free text in `ssl.*` and `sasl.*` keys can contain placeholders for the " \
	    "`config.providers` of each broker. With an authorizer, only a super user can set placeholders, paths, " \
	    "OAUTHBEARER or GSSAPI.", "CLIENT")
	section("Keys without effect", "rookery accepts and validates these Kafka keys, but does not use them. The " \
	    "descriptions give their meaning in Kafka. A node logs a warning at startup if its file sets one. If the key " \
	    "names a security plugin that rookery cannot provide, the node does not start; see `rookery.unprotected`.")
	subsection("Broker keys without effect", "unused CONF")
	subsection("Topic keys without effect", "unused TOPIC")
	subsection("Group keys without effect", "unused GROUP")
}

function security_files() {
	section("JAAS", "`sasl.jaas.config` holds one login module: `CLASS FLAG NAME=\"VALUE\" ... ;`. A name or value that " \
	    "is not a plain word needs double quotes. A mechanism without that key uses the section `LISTENER.KafkaServer` " \
	    "or `KafkaServer` of the JAAS file. A syntax error, or a login module that is not built in, prevents the node " \
	    "from starting.\n" \
	    "rookery reads `server.properties` as UTF-8, but Java reads it as ISO 8859-1. Write the non-ASCII characters of " \
	    "a password as `\\uXXXX` escapes, in this file and in the files of Java clients.")
	section("Environment", "In `KAFKA_OPTS`, `-Djava.security.auth.login.config` names the JAAS file, by its path or a " \
	    "`file:` URL. `-DNAME=VALUE` defines `${NAME}` in that file. `-Dhttps.proxyHost`, `-Dhttps.proxyPort`, their " \
	    "`http` forms and `-Dhttp.nonProxyHosts` select the proxy for requests to an OAuth issuer.\n" \
	    "If `KAFKA_OPTS` names no proxy, `https_proxy`, `http_proxy`, `all_proxy` and `no_proxy` apply. Loopback hosts " \
	    "are always reached directly.")
}

END {
	if (failed) exit 1
	if (md) markdown_head(); else man_head()
	broker_keys()
	other_keys()
	security_files()
	if (!md) print ".SH SEE ALSO\n.BR rookery\\-server (8),\n.BR rookery\\-configs (1)"
}
