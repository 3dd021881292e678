AC_INIT([rookery], [0.9.0], [], [rookery])
AC_CONFIG_SRCDIR([base/std.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects -Wall -Wno-portability])
AM_SILENT_RULES([yes])
AC_PROG_CC
AC_USE_SYSTEM_EXTENSIONS
AC_SYS_LARGEFILE
AC_PROG_RANLIB
AM_PROG_AR
AC_PROG_AWK
AC_PROG_LN_S
PKG_CHECK_MODULES([EVENT], [libevent_core >= 2.1 libevent_extra >= 2.1 libevent_openssl >= 2.1])
PKG_CHECK_MODULES([CHECK], [check])
PKG_CHECK_MODULES([ZSTD], [libzstd])
PKG_CHECK_MODULES([LZ4], [liblz4])
PKG_CHECK_MODULES([ZLIB], [zlib])
PKG_CHECK_MODULES([PCRE2], [libpcre2-8])
PKG_CHECK_MODULES([XXHASH], [libxxhash])
PKG_CHECK_MODULES([EXPAT], [expat >= 2.4])
PKG_CHECK_MODULES([YAML], [yaml-0.1 >= 0.2])
PKG_CHECK_MODULES([RDKAFKA], [rdkafka])
# Only the Connect worker links libpq, whose pipeline mode came with version 14.
PKG_CHECK_MODULES([PQ], [libpq >= 14])
# libcurl is loaded when it is first needed, so its headers are enough.
PKG_CHECK_MODULES([CURL], [libcurl >= 7.85])
PKG_CHECK_MODULES([CRYPTO], [openssl >= 3])
# Kerberos: its library is looked up when a login wants it, so its headers are enough.
AC_ARG_WITH([gssapi], AS_HELP_STRING([--with-gssapi], [logins by Kerberos; default: where MIT's headers are]), [], [with_gssapi=auto])
AS_IF([test "x$with_gssapi" != xno],
  [PKG_CHECK_MODULES([GSSAPI], [krb5-gssapi], [AC_DEFINE([HAVE_GSSAPI], [1], [Logins by Kerberos.])],
    [AS_IF([test "x$with_gssapi" != xauto], [AC_MSG_ERROR([--with-gssapi wants MIT's Kerberos: libkrb5-dev])])])])
AC_ARG_WITH([liburing], AS_HELP_STRING([--with-liburing], [has no effect]))
AC_CHECK_HEADER([snappy-c.h], [], [AC_MSG_ERROR([libsnappy-dev is needed])])
AC_CHECK_HEADER([lmdb.h], [], [AC_MSG_ERROR([liblmdb-dev is needed])])
# storage/metadata/mdb.c checks LMDB's files page by page, and knows the format of 0.9 only.
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <lmdb.h>
#if MDB_VERSION_MAJOR != 0 || MDB_VERSION_MINOR != 9
#error
#endif]])], [], [AC_MSG_ERROR([LMDB 0.9 is needed: other versions, such as 1.0, use a different file format])])
AC_SUBST([SNAPPY_LIBS], [-lsnappy])
AC_SUBST([LMDB_LIBS], [-llmdb])
AC_SEARCH_LIBS([pthread_create], [pthread])
AC_SEARCH_LIBS([dlopen], [dl])
AC_ARG_ENABLE([werror], AS_HELP_STRING([--enable-werror], [warnings are errors]))
AS_IF([test "x$enable_werror" = xyes], [AC_SUBST([WERROR_CFLAGS], [-Werror])])
AC_ARG_ENABLE([san], AS_HELP_STRING([--enable-san], [AddressSanitizer and UBSan]))
AS_IF([test "x$enable_san" = xyes],
  [AC_SUBST([SAN_CFLAGS], ["-fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer"])])
AC_ARG_ENABLE([tsan], AS_HELP_STRING([--enable-tsan], [ThreadSanitizer, for tests/interop/faults/test_soak.py]))
AS_IF([test "x$enable_tsan" = xyes], [AC_SUBST([SAN_CFLAGS], [-fsanitize=thread])])
# The program prints its own man pages and shell completions, so a cross build has them only if it can run it.
AC_ARG_VAR([EMULATOR], [command that runs the programs of a cross build, such as "qemu-aarch64 -L SYSROOT"])
AM_CONDITIONAL([PROGRAM_RUNS], [test "x$cross_compiling" != xyes || test -n "$EMULATOR"])
AM_COND_IF([PROGRAM_RUNS], [],
  [AC_MSG_WARN([this cross build leaves out the commands' man pages and the shell completions; set EMULATOR to build them])])
AC_CONFIG_FILES([Makefile])
AC_OUTPUT
