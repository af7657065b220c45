AC_PREREQ([2.69])
AC_INIT([moldau], [0.12.0])
AC_CONFIG_SRCDIR([src/part/part.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AC_REQUIRE_AUX_FILE([tap-driver.sh])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects tar-ustar dist-xz no-dist-gzip -Wall -Wno-portability])
AM_SILENT_RULES([yes])

AC_PROG_CC
AC_PROG_CXX
AC_USE_SYSTEM_EXTENSIONS
# Automake's default, cru, makes Debian's ar warn about every library.
AC_SUBST([ARFLAGS], [${ARFLAGS:-cr}])
AM_PROG_AR
AC_PROG_RANLIB
AC_PROG_AWK
PKG_PROG_PKG_CONFIG
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <features.h>
#if (!defined __clang__ && __GNUC__ < 11) || (defined __GLIBC__ && __GLIBC__ == 2 && __GLIBC_MINOR__ < 34)
#error too old
#endif]])], [], [AC_MSG_WARN([gcc 11 and glibc 2.34 are the oldest that are supported. If the build fails, use the bundle.])])

# MOLDAU_REQUIRE(PREFIX, MODULES). All that are missing are named together. tests/fresh/oldest tries the minimums.
# RE2 and snappy have none, since old releases of the former all call themselves 0.0.0, and the latter's C API is fixed.
missing=
AC_DEFUN([MOLDAU_REQUIRE], [PKG_CHECK_MODULES([$1], [$2], [], [missing="$missing${missing:+, }$2"])])
MOLDAU_REQUIRE([EVENT], [libevent >= 2.1])
MOLDAU_REQUIRE([EVENT_PTHREADS], [libevent_pthreads >= 2.1])
MOLDAU_REQUIRE([EVENT_OPENSSL], [libevent_openssl >= 2.1])
MOLDAU_REQUIRE([SSL], [libssl >= 3 libcrypto >= 3])
MOLDAU_REQUIRE([LZ4], [liblz4 >= 1.9.3])
MOLDAU_REQUIRE([ZSTD], [libzstd >= 1.4.8])
MOLDAU_REQUIRE([ZLIB], [zlib >= 1.2.11])
MOLDAU_REQUIRE([PCRE2], [libpcre2-8 >= 10.34])
MOLDAU_REQUIRE([RE2], [re2])
MOLDAU_REQUIRE([JANSSON], [jansson >= 2.13])
PKG_CHECK_EXISTS([jansson < 2.14], [JANSSON_ADDITIONS='-I$(top_srcdir)/tools/build/jansson-2.13'])
AC_SUBST([JANSSON_ADDITIONS])
MOLDAU_REQUIRE([CURL], [libcurl >= 7.74])
AC_CHECK_HEADER([snappy-c.h], [], [missing="$missing${missing:+, }snappy"])
AS_IF([test -n "$missing"], [AC_MSG_ERROR([these libraries, or their headers, are missing or too old: $missing.
"sh $srcdir/tools/build/install-packages.sh build" installs them, or names their packages.])])
# libcurl is called through dlopen(). moldau-control is linked with it all the same, and so packages depend on it.
CURL_LIBS="-Wl,--push-state,--no-as-needed $CURL_LIBS -Wl,--pop-state"

# MOLDAU_OPTIONAL(NAME, PREFIX, TEST, FEATURE, WHAT-TO-INSTALL). TEST sets have_NAME, unless --without-NAME is given.
left_out=
AC_DEFUN([MOLDAU_OPTIONAL], [
	AC_ARG_WITH([$1], AS_HELP_STRING([--without-$1], [leave out $4]))
	have_$1=no
	AS_IF([test "x$with_$1" != xno], [$3])
	AS_IF([test "$with_$1:$have_$1" = yes:no], [AC_MSG_ERROR([--with-$1 needs $5])])
	AS_IF([test $have_$1 = no], [left_out="$left_out
  * $4, for which it needs $5"])
	AM_CONDITIONAL([HAVE_$2], [test $have_$1 = yes])])
MOLDAU_OPTIONAL([yaml], [YAML], [PKG_CHECK_MODULES([YAML], [yaml-0.1 >= 0.2.2], [have_yaml=yes], [:])],
	[moldau apply and kubeconfig files], [libyaml (libyaml-dev)])
# Amazon Linux 2023 has no package of it. Its module was renamed in version 6.
MOLDAU_OPTIONAL([msgpack], [MSGPACK], [
	PKG_CHECK_MODULES([MSGPACK], [msgpack >= 3.1], [have_msgpack=yes],
		[PKG_CHECK_MODULES([MSGPACK], [msgpack-c >= 3.1], [have_msgpack=yes], [:])])],
	[decoded values in moldau quorum get], [msgpack-c 3.1 or later (libmsgpack-dev)])
test $have_msgpack = yes || MSGPACK_CFLAGS=-DWITHOUT_MSGPACK MSGPACK_LIBS=
# The parser of .proto files is in libprotobuf, but Debian has its header in another package.
MOLDAU_OPTIONAL([protobuf], [PROTOBUF], [
	PKG_CHECK_MODULES([PROTOBUF], [protobuf >= 3.12], [
		saved_cppflags=$CPPFLAGS
		CPPFLAGS="$PROTOBUF_CFLAGS $CPPFLAGS"
		AC_LANG_PUSH([C++])
		AC_CHECK_HEADER([google/protobuf/compiler/parser.h], [have_protobuf=yes])
		AC_LANG_POP([C++])
		CPPFLAGS=$saved_cppflags], [:])
	test $have_protobuf = yes || PROTOBUF_CFLAGS= PROTOBUF_LIBS=],
	[Protobuf records], [protobuf 3.12 or later (libprotobuf-dev and libprotoc-dev)])
# The console's two libraries are built into moldau-control. They may come from Debian, or from npm.
AC_ARG_VAR([MITHRIL_JS], [path of mithril.js, version 1])
AC_ARG_VAR([CHART_JS], [path of chart.min.js, version 3])
MOLDAU_OPTIONAL([console], [CONSOLE], [
	for dir in "$srcdir/node_modules" /usr/lib/nodejs /usr/share/nodejs /usr/share/javascript; do
		test -n "$MITHRIL_JS" || test ! -f "$dir/mithril/mithril.js" || MITHRIL_JS=$dir/mithril/mithril.js
		for file in "$dir/chart.js/chart.min.js" "$dir/chart.js/dist/chart.min.js"; do
			test -n "$CHART_JS" || test ! -f "$file" || CHART_JS=$file
		done
	done
	test -f "$MITHRIL_JS" && test -f "$CHART_JS" && have_console=yes],
	[the web console], [node-mithril and libjs-chart.js, or npm install mithril@1 chart.js@3])
PKG_CHECK_MODULES([CRITERION], [criterion >= 2.4], [have_criterion=yes], [have_criterion=no])
CRITERION_CFLAGS="-I\$(top_srcdir)/tests/lib/with-values $CRITERION_CFLAGS"
AM_CONDITIONAL([HAVE_CRITERION], [test "x$have_criterion" = xyes])
PKG_CHECK_MODULES([NGHTTP2], [libnghttp2], [have_nghttp2=yes], [have_nghttp2=no])
AM_CONDITIONAL([HAVE_NGHTTP2], [test "x$have_nghttp2" = xyes])
# Statically where it can be had: of the dynamic loader's work at the start of each process of a broker, half was for
# libsnappy and the C++ library behind it.
SNAPPY_LIBS="-Wl,-Bstatic -lsnappy -lstdc++ -Wl,-Bdynamic -lm -static-libgcc"
saved_libs=$LIBS
LIBS="$SNAPPY_LIBS $LIBS"
AC_LINK_IFELSE([AC_LANG_PROGRAM([[#include <snappy-c.h>]],
	[[size_t n; return (int)snappy_uncompressed_length("", 0, &n);]])], [], [SNAPPY_LIBS=-lsnappy])
LIBS=$saved_libs
AC_SUBST([SNAPPY_LIBS])
# RE2 likewise. Its releases since 2023 need Abseil, and are linked dynamically.
static_re2="-Wl,-Bstatic -lre2 -lstdc++ -Wl,-Bdynamic -lm -static-libgcc"
LIBS="$static_re2 -pthread $LIBS"
AC_LANG_PUSH([C++])
AC_LINK_IFELSE([AC_LANG_PROGRAM([[#include <re2/re2.h>]], [[return RE2::FullMatch("", RE2(""));]])],
	[RE2_LIBS=$static_re2], [RE2_LIBS="$RE2_LIBS -lstdc++"])
AC_LANG_POP([C++])
LIBS=$saved_libs
CODEC_CFLAGS="$LZ4_CFLAGS $ZSTD_CFLAGS $ZLIB_CFLAGS"
CODEC_LIBS="$LZ4_LIBS $ZSTD_LIBS $ZLIB_LIBS $SNAPPY_LIBS"
AC_SUBST([CODEC_CFLAGS])
AC_SUBST([CODEC_LIBS])

AC_ARG_ENABLE([sanitize], AS_HELP_STRING([--enable-sanitize@<:@=thread@:>@],
	[build with ASan and UBSan, or with TSan]))
AC_ARG_ENABLE([werror], AS_HELP_STRING([--enable-werror], [warnings are errors (CI)]))
AC_ARG_ENABLE([fuzz], AS_HELP_STRING([--enable-fuzz], [link the fuzz targets with libFuzzer (needs clang)]))
WARN="-Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes"
WARN="$WARN -Wundef -Wvla -Wimplicit-fallthrough -Wformat=2"
HARDEN="-fno-omit-frame-pointer -fstack-protector-strong -fno-common"
AS_IF([test "x$enable_werror" = xyes], [WARN="$WARN -Werror"])
AS_CASE([`$CC -dumpmachine`],
	[x86_64*], [branch_protection=-fcf-protection],
	[aarch64*], [branch_protection=-mbranch-protection=standard])
AS_CASE([$enable_sanitize],
	[thread], [HARDEN="$HARDEN -fsanitize=thread"],
	[yes], [HARDEN="$HARDEN -fsanitize=address,undefined -fno-sanitize-recover=undefined"],
	[HARDEN="$HARDEN -fstack-clash-protection $branch_protection -D_FORTIFY_SOURCE=2"
	 LDHARDEN="-Wl,-z,relro -Wl,-z,now -Wl,-z,noexecstack"])
AS_IF([test "x$enable_fuzz" = xyes], [
	HARDEN="$HARDEN -fsanitize=fuzzer-no-link"
	libfuzzer=`$CC -print-file-name=libclang_rt.fuzzer_no_main-\`uname -m\`.a`
	AS_IF([test -f "$libfuzzer"], [], [AC_MSG_ERROR([libFuzzer not found: set CC=clang, and install libclang-rt-dev])])
	LINK_FUZZ="-Wl,--whole-archive $libfuzzer -Wl,--no-whole-archive -lstdc++"])
AC_SUBST([LINK_FUZZ])
AC_SUBST([WARN])
AC_SUBST([HARDEN])
AC_SUBST([BRANCH_PROTECTION], [$branch_protection])
AC_SUBST([LDHARDEN])

AC_ARG_WITH([systemdsystemunitdir],
            AS_HELP_STRING([--with-systemdsystemunitdir=DIR], [where to put systemd units]),
            [], [with_systemdsystemunitdir='${prefix}/lib/systemd/system'])
AC_SUBST([systemdsystemunitdir], [$with_systemdsystemunitdir])

AC_CONFIG_LINKS([tools/build/schema-diff:tools/build/schema-diff])
AC_CONFIG_FILES([Makefile])
AC_OUTPUT
AS_IF([test -z "$left_out"], [AC_MSG_NOTICE([nothing is left out])],
	[AS_ECHO(["Moldau will be built without:$left_out"]) >&2])
