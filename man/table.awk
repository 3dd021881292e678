# table.awk - reads the rows of .tbl files, for the programs that print manual pages from them.
#
# The program that follows defines row(macro). It finds the row's columns in col[1..], without their quotes. Adjacent
# strings are joined, and a name that the table #defines as a string is replaced.
function cut(text,   n, c, ch, word, name, quoted) {
	split("", col)
	for (c = 1; c <= length(text) + 1; c++) {
		ch = c > length(text) ? "," : substr(text, c, 1)
		if (!quoted && ch ~ /[A-Za-z0-9_]/) { name = name ch; continue }
		word = word (name in defined ? defined[name] : name)
		name = ""
		if (ch == "\"") quoted = !quoted
		else if (quoted) word = word (ch == "\\" ? substr(text, ++c, 1) : ch)
		else if (ch == ",") { col[++n] = word; word = "" }
		else if (ch !~ /[ \t]/) word = word ch
	}
}

# Plain text as the content of a Markdown table cell.
function markdown(s,   c, ch, out) {
	for (c = 1; c <= length(s); c++) {
		ch = substr(s, c, 1)
		if (index("\\*<|[$`", ch) || (ch == "_" && substr(" " s, c, 1) !~ /[A-Za-z0-9]/)) out = out "\\"
		out = out ch
	}
	return out
}
function code(s) { return s == "" ? "" : "`" s "`" }

function fail(why) { print why | "cat >&2"; failed = 1 }

/^#define [A-Z]+ "[^"]*"$/ { defined[$2] = substr($3, 2, length($3) - 2) }
/^[A-Z]+\(/ { macro = substr($0, 1, index($0, "(") - 1); pending = ""; $0 = substr($0, length(macro) + 2) }
macro != "" { pending = pending " " $0 }
macro != "" && /\)$/ { cut(substr(pending, 1, length(pending) - 1)); row(macro); macro = "" }
