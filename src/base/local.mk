noinst_LIBRARIES += src/base/libbase.a src/base/libmem.a src/base/libmutant.a
src_base_libbase_a_SOURCES = %D%/arena.c %D%/assert.c %D%/assert.h %D%/err.c %D%/err.h %D%/mutant.h %D%/rng.h \
	%D%/str.c %D%/str.h %D%/sip.c %D%/sip.h %D%/buf.c %D%/buf.h %D%/be.h %D%/array.h %D%/properties.c %D%/properties.h \
	%D%/crc32c.c %D%/crc32c.h %D%/crc_table.h %D%/iso_time.c %D%/iso_time.h %D%/varint.h
src_base_libbase_a_SOURCES += %D%/poison.h %D%/receive_budget.c %D%/receive_budget.h
src_base_libbase_a_SOURCES += %D%/problem.c %D%/problem.h %D%/strings.c %D%/strings.h %D%/clocks.c %D%/clocks.h
src_base_libbase_a_SOURCES += %D%/stalls.c %D%/stalls.h %D%/properties_edit.c %D%/properties_edit.h
src_base_libbase_a_SOURCES += %D%/pacer.c %D%/pacer.h %D%/utf8.c %D%/utf8.h %D%/minmax.h %D%/search.h %D%/vector.h
src_base_libbase_a_SOURCES += %D%/memory_budget.c %D%/memory_budget.h
src_base_libbase_a_SOURCES += %D%/urgency.c %D%/urgency.h %D%/plural.h
src_base_libbase_a_SOURCES += %D%/address.c %D%/address.h %D%/text_file.c %D%/text_file.h
EXTRA_DIST += proto/problems.def
# The one folder's part with state of its own: malloc and the live count.
src_base_libmem_a_SOURCES = %D%/mem.c %D%/mem.h
PURE_LIBS += src/base/libbase.a
BASE_LIBS = src/base/libbase.a src/base/libmem.a src/base/libbase.a $(ZLIB_LIBS)
# Switches of planted bugs and crash points: test programs only.
src_base_libmutant_a_SOURCES = %D%/mutant.c
src_base_libmutant_a_CPPFLAGS = $(AM_CPPFLAGS) -DMUTANTS
# Settings: pure too; proto/settings.def is its table.
noinst_LIBRARIES += src/base/libconf.a
src_base_libconf_a_SOURCES = %D%/conf.c %D%/conf.h %D%/conf_table.c %D%/conf_registry.h %D%/conf_rules.h %D%/text.h
EXTRA_DIST += proto/settings.def
PURE_LIBS += src/base/libconf.a
CONF_LIBS = src/base/libconf.a
