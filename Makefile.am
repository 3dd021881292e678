# One Makefile, grouped by layer: each folder's list of files stands beside its files in FOLDER.am.
AUTOMAKE_OPTIONS = foreign subdir-objects
AM_CPPFLAGS = -I$(srcdir) -I$(builddir) -include $(srcdir)/base/std.h -D_GNU_SOURCE
AM_CFLAGS = $(DEP_CFLAGS) -std=gnu2x -Wall -Wextra -Wshadow -Wmissing-prototypes -Wstrict-prototypes $(WERROR_CFLAGS) $(SAN_CFLAGS)
DEP_CFLAGS = $(EVENT_CFLAGS) $(CRYPTO_CFLAGS) $(GSSAPI_CFLAGS) $(PQ_CFLAGS) $(YAML_CFLAGS) $(CHECK_CFLAGS)
AM_LDFLAGS = $(SAN_CFLAGS) -Wl,--wrap=_tcase_add_test
PURE = -DRK_PURE

noinst_LIBRARIES =
bin_PROGRAMS =
check_PROGRAMS =
EXTRA_PROGRAMS =
BUILT_SOURCES =
CLEANFILES =
EXTRA_DIST =
dist_man_MANS =
nodist_man_MANS =
TESTS = $(check_PROGRAMS) tools/tidy tools/pure tools/cycles tests/tools/checks
AM_TESTS_ENVIRONMENT = srcdir=$(srcdir) AWK=$(AWK) NM=$(NM); export srcdir AWK NM;
# The tarball has all that the repository has (tests/e2e/test_dist.py holds it to that): folders go whole.
EXTRA_DIST += dev .ci LICENSE README NEWS CONTRIBUTING .clang-format .gitattributes doc tools tests/e2e tests/compat tests/interop tests/bench
EXTRA_DIST += tests/tools tests/sim/modes tests/sim/rare pytest.ini tests/conftest.py tests/run
dist-hook:
	rm -f $(distdir)/base/version/commit.txt && $(srcdir)/tools/version --commit > $(distdir)/base/version/commit.txt
	find $(distdir) -name __pycache__ -prune -exec rm -rf {} +
	(cd $(srcdir) && find base protocol raft storage src tests -name README.md | tar cf - -T -) | tar xf - -C $(distdir)

include base/base.am
include protocol/protocol.am
include raft/raft.am
include storage/storage.am
include src/config/config.am
include src/access/access.am
include src/policy/policy.am
include src/tenant/tenant.am
include src/meta/meta.am
include src/core/core.am
include src/coord/coord.am
include src/tier/tier.am
include src/mirror/mirror.am
include src/api/api.am
include src/node/node.am
include src/console/console.am
include src/host/host.am
include src/cmd/cmd.am
include src/connect/connect.am
include tests/connect/tests.am
include tests/tests.am
include tests/sim/sim.am
include tests/fuzz/fuzz.am
include tests/bench/bench.am
include man/man.am
include pack/pack.am

# Which lines the tests reach, by folder; gcov's files are left in cover-build.
COVER = cover-build
.PHONY: cover
cover:
	@mkdir -p $(COVER)
	@test -e $(COVER)/Makefile || { cd $(COVER) && $(abs_srcdir)/configure -q CFLAGS='-O0 -g --coverage'; }
	$(MAKE) -C $(COVER) check TESTS='$(check_PROGRAMS)'
	@cd $(COVER) && find . -name '*.gcda' | xargs gcov -n 2>/dev/null | $(AWK) -v top=$(abs_srcdir)/ -f $(abs_srcdir)/tools/cover

# The same tests with every sanitizer, in a build folder of its own below this one.
SAN = san-build
.PHONY: san san-built
san-built:
	@mkdir -p $(SAN)
	@test -e $(SAN)/Makefile || { cd $(SAN) && $(abs_srcdir)/configure -q --enable-san CFLAGS='-O1 -g'; }
san: san-built
	$(MAKE) -C $(SAN) check
mostlyclean-local:
	rm -rf $(SAN) $(COVER) deb dist pack/installed
