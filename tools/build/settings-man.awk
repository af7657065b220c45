# settings-man.awk - proto/settings.def -> moldau-broker.conf(5), so that no setting exists in code only.
# It fails on a setting that has two rows, and on a reason that has none.
function text(s) {			# the part between the first and the last quote
	sub(/^[^"]*"/, "", s); sub(/"$/, "", s)
	gsub(/\\/, "\\e", s)
	return s
}
function sentences(s) {
	gsub(/\. /, ".\n", s)
	return s "\n"
}
function fail(why) {
	print "settings.def: " why >"/dev/stderr"
	failed = 1
}
function split_row(row,   n) {		# into f[]; fields are separated by ", " outside of quotes
	sub(/^[A-Z_]+\(/, "", row); sub(/\)$/, "", row)
	while (match(row, /^"[^"]*"/) || match(row, /^[^,]+/)) {
		f[++n] = substr(row, 1, RLENGTH); row = substr(row, RLENGTH + 1)
		sub(/^,[ \t]*/, "", row)
	}
}
function typed_item(topic,   s, valid, how) {
	s = ".It Sy " name "\n" tolower(f[2]) ", default " (f[3] == "NULL" ? "not set" : f[3] == "\"\"" ? "empty" : text(f[3]))
	valid = text(f[4])
	gsub(/\|/, ", ", valid); gsub(/\.\.,/, " or more,", valid); sub(/\.\.$/, " or more", valid); gsub(/\.\./, " to ", valid)
	if (valid != "")
		s = s "; allowed: " valid
	if (topic)
		how = text(f[5]) == "" ? "" : "from " text(f[5])
	else
		how = f[5] == "READ_ONLY" ? "read at the start" : f[5] == "ON_RELOAD" ? "read at the start and on SIGHUP" : "may be changed at run time"
	return s (how == "" ? "" : "; " how) ".\n" sentences(text(f[6]))
}
function section(title, intro, items) {
	printf ".Sh %s\n%s.Bl -tag -width Ds\n%s.El\n", title, intro == "" ? "" : sentences(intro), items
}
function by_reason(lists,   i, s) {
	for (i = 1; i <= reasons; i++)
		if (order[i] in lists)
			s = s ".It \\&" reason[order[i]] "\n" lists[order[i]] ".\n"
	for (i in lists)
		if (!(i in reason))
			fail("there is no REASON(" i ", ...)")
	return s
}
function add(lists, id, entry,   before) {
	before = id in lists ? lists[id] ",\n" : ""
	lists[id] = before entry
}
/^SECURITY\(/ { next }
/^[A-Z_]+\(/ {
	row = $0
	if (row ~ /,$/ && (getline rest) > 0)
		row = row rest
	kind = row; sub(/\(.*/, "", kind)
	split_row(row)
	name = text(f[1])
	if (seen[kind == "REASON" ? kind : kind ~ /TOPIC/ ? "topic" : kind == "REFUSED" ? f[2] : "broker", name]++)
		fail(name " has two rows")
	if (kind == "REASON") { order[++reasons] = name; reason[name] = text(f[2]) }
	else if (kind == "PROVIDER") items["BROKER"] = items["BROKER"] ".It Sy " name "\n" sentences(text(f[2]))
	else if (kind == "DESCRIBED") add(ignored, f[4], name)
	else if (kind == "IGNORED") add(ignored, f[2], name)
	else if (kind == "IGNORED_TOPIC") add(ignored_topic, f[2], name)
	else if (kind == "REFUSED") add(refused, f[3], name " (" text(f[2]) ")")
	else if (kind == "PLUGIN") items[kind] = items[kind] ".It Sy " name "\n" (f[2] == "\"\"" ? "Any class" : "Any class but " text(f[2])) ".\n"
	else items[kind] = items[kind] typed_item(kind ~ /TOPIC/)
}
END {
	print ".\\\" made from proto/settings.def"
	print ".Dd November 24, 2026\n.Dt MOLDAU-BROKER.CONF 5\n.Os\n.Sh NAME\n.Nm moldau-broker.conf\n.Nd settings of a broker"
	print ".Sh DESCRIPTION\nA Java properties file, such as the server.properties of Apache Kafka."
	print "A name and its value are separated by =, : or white space, and comments begin with # or !."
	print "A backslash at the end of a line continues it; elsewhere it begins an escape such as \\e\\e, \\en or \\eu00e9."
	print "The last value of a name counts.\nThe file may be UTF-8, ISO 8859-1, or UTF-16 with a byte order mark.\n.Pp"
	print "Every setting of Kafka works, has no effect, or is refused.\nAny other name is an error."
	section("BROKER SETTINGS", "", items["BROKER"])
	section("TOPIC SETTINGS", "Set for a topic when it is created or altered. Without it the broker settings named count, in their order.", items["TOPIC"])
	section("BROKER SETTINGS WITHOUT EFFECT", "In the file, each of these is accepted with a warning.", items["BROKER_NO_EFFECT"] by_reason(ignored))
	section("TOPIC SETTINGS WITHOUT EFFECT", "These are accepted when a topic is created or altered.", items["TOPIC_NO_EFFECT"] by_reason(ignored_topic))
	section("REFUSED JAVA CLASSES", "A broker with TLS, SASL or ACLs does not start if one of these names a plugin. Any other broker logs the class and runs without it.", items["PLUGIN"])
	section("REFUSED SETTINGS", "These belong to resources that cannot be configured.", by_reason(refused))
	print ".Sh SEE ALSO\n.Xr moldau 1 ,\n.Xr moldau-broker 8"
	exit failed
}
