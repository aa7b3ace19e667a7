/* Many accounts in a real config-store, for tests and benchmarks. */
#ifndef CONFIG_TESTS_ACCOUNTS_H
#define CONFIG_TESTS_ACCOUNTS_H

#include "config_fixture.h"

/* Replaces user.cfg with that many users of about 115 bytes each, in groups of 100 with one rule each. */
enum atl_code config_accounts_fill(struct config_fixture *fixture, unsigned int users, struct atl_error *err);

/* Calls a method as root, with parameters as in a form: "userid=a@pve&enable=0". */
enum atl_code config_accounts_call(struct config_fixture *fixture, const struct atl_rpc *rpc,
                                   const char *form, struct atl_error *err);

#endif
