#!/bin/sh
# check-deletions.sh SRCDIR - a file that unlinks, truncates or deletes is named in docs/internals/deletion.md, with the
# evidence that it requires, or listed in deletions.allow. Otherwise that page would soon lack some places again.
cd "$1" || exit 2
status=0
calls='\b(unlink|unlinkat|truncate|ftruncate|rmdir|remove|fs_remove_tree|kube_delete)\(|DISK_UNLINK|DISK_TRUNC|STORE_DELETE'
files=$(grep -rlE --include='*.c' "$calls" src tools)
for file in $files; do
	grep -qF "\`${file#src/}\`" docs/internals/deletion.md || grep -qxF "$file" tools/build/deletions.allow || {
		echo "$file deletes or truncates: name it in docs/internals/deletion.md, or in tools/build/deletions.allow"
		status=1
	}
done
exit $status
