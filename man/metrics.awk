# metrics.awk - doc/reference/metrics.md from the tables of metrics.
# usage: awk -f table.awk -f metrics.awk metric.tbl metric_text.tbl
BEGIN { # The sets whose names in /metrics?names= are not their own in lower case (base/sheet.c).
	word["EXPORTER"] = "kafka_exporter"
	word["MINION"] = "kafka_minion"
	word["LAG_EXPORTER"] = "kafka_lag_exporter"
}

function row(macro) {
	if (macro == "SECTION") add_section(col[1], col[2])
	else if (macro == "ROWS") kind_labels = col[4]
	else if (macro == "METRIC") { begin_metric(col[2], col[5]); add_name(col[3], col[4], kind_labels) }
	else if (macro == "NUMBER") begin_metric(col[2], col[3])
	else if (macro == "ALSO") add_name(col[1], col[2], col[3] == "NULL" ? kind_labels : col[3])
	else if (macro == "TEXT") { begin_metric(col[2], col[4]); add_name("JMX", col[1], col[3]) }
}

function add_section(title, text,   anchor) {
	anchor = tolower(title)
	gsub(/,/, "", anchor)
	gsub(/ /, "-", anchor)
	contents = contents "* [" title "](#" anchor ")\n"
	body = body "\n## " title "\n\n" text "\n\n| Metric | Type | Labels | Set | Description |\n" \
	    "| --- | --- | --- | --- | --- |\n"
}

function begin_metric(its_type, its_help) { type = tolower(its_type); help = its_help; first_name = "" }

# The first name of a metric goes into its section. Further names are aliases.
function add_name(sets, name, labels) {
	labels = label_list(labels)
	sets = set_list(sets)
	if (first_name != "") {
		aliases = aliases "| " code(name) " | " labels " | " sets " | " code(first_name) " |\n"
		return
	}
	first_name = name
	body = body "| " code(name) " | " type " | " labels " | " sets " | " markdown(help) " |\n"
}

function label_list(labels,   list, n, i, out) {
	n = split(labels, list, ",")
	for (i = 1; i <= n; i++) {
		sub(/=.*/, "", list[i])
		out = out (i > 1 ? ", " : "") code(list[i])
	}
	return out
}

function set_list(sets,   list, n, i, out) {
	n = split(sets, list, "|")
	for (i = 1; i <= n; i++) out = out (i > 1 ? ", " : "") (list[i] in word ? word[list[i]] : tolower(list[i]))
	return out
}

END {
	print "# Metrics reference\n"
	print "<!-- Generated from base/metric.tbl and base/formats/metric_text.tbl by ./dev reference. Do not edit. -->\n"
	print "This page lists the Prometheus metrics at `/metrics`. [Monitoring](../monitoring.md) explains how to collect them."
	print "Each name belongs to a [set of names](../monitoring.md#use-existing-kafka-dashboards) that a scrape can select."
	print "The set `jmx` is always served. Its `kafka_` names are mostly those that the JMX exporter derives from Kafka's"
	print "MBeans.\n"
	print "Counters start at 0 when the node starts. A label with an empty value may be omitted. `/metrics` declares a"
	print "metric as `untyped` if its name does not follow the Prometheus conventions for its type.\n"
	printf "%s* [Aliases](#aliases)\n%s", contents, body
	print "\n## Aliases\n\nThese names have the same values as the metrics above. They exist for third-party dashboards.\n"
	printf "| Alias | Labels | Set | Same as |\n| --- | --- | --- | --- |\n%s", aliases
}
