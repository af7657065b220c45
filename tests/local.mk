AM_TESTS_ENVIRONMENT = CRITERION_OUTPUTS=tap:- ; export CRITERION_OUTPUTS ; \
	LSAN_OPTIONS="suppressions='$(abs_srcdir)/%D%/lsan.supp':print_suppressions=0" ; \
	export LSAN_OPTIONS ;
EXTRA_DIST += %D%/lsan.supp
include tests/lib/local.mk
include tests/unit/local.mk
include tests/unit/txn.mk
include tests/unit/share.mk
include tests/unit/registry.mk
include tests/unit/storage.mk
include tests/unit/fetcher.mk
include tests/unit/tier_reads.mk
include tests/sim/local.mk
include tests/qsim/local.mk
include tests/csim/local.mk
include tests/opsim/local.mk
include tests/chansim/local.mk
include tests/torture/local.mk
include tests/fuzz/local.mk
include tests/unit/settings.mk
include tests/unit/control.mk
include tests/unit/security.mk
include tests/unit/store.mk
include tests/unit/lake.mk
include tests/system/local.mk
include tests/fresh/local.mk
EXTRA_DIST += tests/upgrade tests/drill
include tests/interop/local.mk
include tests/scenario/local.mk
include tests/jepsen/local.mk
include tests/soak/local.mk
