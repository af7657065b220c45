# awk -v status=STATUS -v step=NAME -f count-tests.awk allowed-skips.txt LOG - counts the tests in the log of one step
# of ./check. Prints "PASSED FAILED SKIPPED REPEATED", and then a line for each skip and each repeated test.
# A skip that is not allowed counts as failed. -v ci=true allows fewer.
# It knows the summaries of Automake, pytest and the project's own runners. A step without a summary is one test.

function number_before(word) {
	return match($0, "[0-9]+ " word) ? substr($0, RSTART, RLENGTH) + 0 : 0
}

function note_skip(count, what,    i) {
	explained += count
	for (i in allowed)
		if ((step ": " what) ~ allowed[i]) {
			skipped += count
			notes = notes "    skipped: " what "\n"
			return
		}
	failed += count
	notes = notes "    FAILED, because allowed-skips.txt does not allow this skip: " what "\n"
}

FNR == NR {
	if (sub(/^outside CI: /, "") && ci == "true")
		next
	if (/^[^#]/)
		allowed[FNR] = $0
	next
}
NF { last_line = $0 }

# Automake. Under its first summary it repeats the logs of the tests that have not passed.
/^# TOTAL: / { summaries++ }
summaries == 1 && /^# (PASS|XFAIL): / { unit_passed += $3 }
summaries == 1 && /^# (FAIL|XPASS|ERROR): / { unit_failed += $3 }
summaries == 1 && /^# SKIP: / { unit_skipped += $3 }
!summaries && /^SKIP: / { note_skip(1, substr($0, 7)) }

/^REPEATED / { repeated++; notes = notes "    repeated: " substr($0, 10) "\n" }
/^SKIPPED \[[0-9]+\] / { note_skip(substr($2, 2) + 0, substr($0, index($0, "]") + 2)) }
/ \| skipped: / { note_skip(1, $1 ": " substr($0, index($0, " | skipped: ") + 12)) }
# A ./check within the step has judged its own skips. Its summary follows the line "took".
/^    skipped: / { notes = notes $0 "\n" }
follows_took { skipped += number_before("skipped"); explained += number_before("skipped") }
{ follows_took = /^took [0-9]+ s$/ }
/^(=+ )?[0-9]+ (passed|failed|skipped|errors?)(,| in |$)/ {
	passed += number_before("passed")
	reported_failures += number_before("failed") + number_before("error")
	reported_skips += number_before("skipped")
}

END {
	if (summaries) {
		passed = unit_passed
		reported_failures = unit_failed
		reported_skips = unit_skipped
	}
	if (reported_skips > explained)
		note_skip(reported_skips - explained, (reported_skips - explained) " without a reason")
	if (status == 77)
		note_skip(1, last_line)
	else if (status != 0)
		failed += reported_failures ? reported_failures : 1
	else if (passed + explained == 0)
		passed = 1
	printf "%d %d %d %d\n%s", passed, failed, skipped, repeated, notes
}
