/*
 * Ends the sessions of a user of the realm pam when another program, such as passwd, changes or locks the
 * password in /etc/shadow, or removes the account. It also notices a change from while config-store was down.
 */
#ifndef CONFIG_IDENTITY_SHADOW_H
#define CONFIG_IDENTITY_SHADOW_H

#include "config.h"

struct config_shadow;

/* pam_helper: the path of atoll-pam-helper; copied. Never returns NULL. */
struct config_shadow *config_shadow_new(struct config_service *config, const char *pam_helper);
/* Calls no more callbacks. */
void config_shadow_free(struct config_shadow **shadow);

/*
 * Returns false unless a comparison is under way. Otherwise it calls fn after that comparison, so that a
 * login with the new password does not lose its session. The waiter lives in the arena.
 */
bool config_shadow_defer(struct config_shadow *shadow, struct atl_arena *arena, void (*fn)(void *user),
                         void *user);

#endif
