/* Runs atoll-auth-helper. Each realm has its own limit, so that a dead server delays no other realm. */
#ifndef CONFIG_IDENTITY_HELPER_H
#define CONFIG_IDENTITY_HELPER_H

#include "atoll/access/v1/realms.pb-c.h"
#include "config.h"
#include "core/identity/realms.h"

struct config_helpers;

struct config_helpers *config_helpers_new(struct atl_loop *loop);
/* Kills the helpers, and calls no more callbacks. */
void config_helpers_free(struct config_helpers **helpers);

/* reply is NULL after an error (auth-helper/helper.h). Otherwise it lives in the request's arena. */
typedef void config_helper_fn(const Atoll__Access__V1__HelperReply *reply, const struct atl_error *error,
                              void *user);
/* Calls fn once, possibly before it returns. The helper ends before the deadline of the request. */
void config_helper_call(struct config_service *config, struct atl_request *request,
                        const Atoll__Access__V1__HelperRequest *input, config_helper_fn *fn, void *user);

/* For tasks: blocks until the helper has ended. */
enum atl_code config_helper_wait(const Atoll__Access__V1__HelperRequest *input, atl_ns timeout,
                                 struct atl_arena *arena, const Atoll__Access__V1__HelperReply **ret_reply,
                                 struct atl_error *err);

/* Reads domains.cfg with the queued changes. */
struct atl_objects config_current_realms(const struct config_service *config, struct atl_arena *arena);
/* Returns a request for a job on a realm, with the realm's stored secret. */
Atoll__Access__V1__HelperRequest *config_helper_request(const struct config_service *config, const char *job,
                                                        Atoll__Access__V1__Realm *realm,
                                                        struct atl_arena *arena);

#endif
