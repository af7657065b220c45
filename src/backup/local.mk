# The formats of a backup, and reading and restoring one. Link before $(TIER_FORMAT_LIBS).
noinst_LIBRARIES += src/backup/libbackup.a
src_backup_libbackup_a_SOURCES = %D%/format.c %D%/format.h %D%/cursor.c %D%/cursor.h %D%/source.c %D%/source.h \
	%D%/offsets.c %D%/offsets.h %D%/restore.c %D%/restore.h %D%/steps.h %D%/requests.c %D%/access.c \
	%D%/differences.c %D%/resume.c %D%/until.c %D%/quality.c %D%/quality.h %D%/lane.h %D%/runs.c \
	%D%/locks.c %D%/locks.h %D%/plan.c %D%/result.c %D%/report.c %D%/operation.c %D%/operation.h \
	%D%/present.c %D%/users.c %D%/clients.c %D%/retries.c %D%/retries.h %D%/follow_up.c %D%/gaps.c \
	%D%/positions.c %D%/positions.h %D%/writes.c %D%/writes.h
BACKUP_LIBS = src/backup/libbackup.a
