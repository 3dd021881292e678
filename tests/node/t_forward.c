/* t_forward.c - what a client hears when the active controller gave no answer to what was sent on for it. */
#include <check.h>
#include "protocol/gen/envelope.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

START_TEST(a_request_that_the_controller_does_not_know_is_of_an_unsupported_version)
{
	static const struct {
		enum rk_err envelope;
		const char *answer;
		enum rk_err client;
	} rows[] = {
		{ RK_OK, "an answer", RK_OK },
		{ RK_INVALID_REQUEST, NULL, RK_UNSUPPORTED_VERSION }, /* no request of this kind is sent on to it */
		{ RK_UNSUPPORTED_VERSION, NULL, RK_UNSUPPORTED_VERSION },
		{ RK_CLUSTER_AUTHORIZATION_FAILED, NULL, RK_UNKNOWN_SERVER_ERROR },
		{ RK_OK, NULL, RK_UNKNOWN_SERVER_ERROR },
		{ RK_OK, "abc", RK_UNKNOWN_SERVER_ERROR }, /* it has no correlation id */
	};

	for (size_t i = 0; i < rk_countof(rows); i++) {
		struct kp_envelope_res res = { .response_data = rk_str_of(rows[i].answer),
			.error_code = rk_err_wire(rows[i].envelope) };
		ck_assert_int_eq(node_forward_error(&res), rows[i].client);
	}
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("node_forward");
	TCase *t = tcase_create("node_forward");

	tcase_add_test(t, a_request_that_the_controller_does_not_know_is_of_an_unsupported_version);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
