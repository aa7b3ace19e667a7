/* The options of a backup: /etc/vzdump.conf, defaults, checks, and the request for one guest. Pure. */
#ifndef BACKUP_CORE_JOBS_SETTINGS_H
#define BACKUP_CORE_JOBS_SETTINGS_H

#include "atoll/backup/v1/guest.pb-c.h"
#include "atoll/backup/v1/vzdump.pb-c.h"
#include "pure/codec/codec.h"
#include "pure/formats/warnings.h"

/* Returns a message of the table `to`, which has no required field, with the parameters that it accepts. */
void *backup_message_convert(const struct atl_message *from, const void *message,
                             const struct atl_message *to, struct atl_arena *arena);

/* Returns a deep copy that always has `options`. settings may be NULL. */
Atoll__Backup__V1__VzdumpSettings *backup_settings_copy(const Atoll__Backup__V1__VzdumpSettings *settings,
                                                        struct atl_arena *arena);

/*
 * Reads vzdump.conf. An unusable line is ignored with a warning. If the line may have been meant to keep
 * backups, the result has `remove: 0`.
 */
Atoll__Backup__V1__VzdumpSettings *backup_settings_parse(const void *bytes, size_t size,
                                                         struct atl_arena *arena,
                                                         struct atl_warnings *warnings);

/* Returns the node's settings overridden by the given ones (may be NULL). Without a target it is `local`. */
Atoll__Backup__V1__VzdumpSettings *backup_settings_merge(const Atoll__Backup__V1__VzdumpSettings *node,
                                                         const Atoll__Backup__V1__VzdumpSettings *given,
                                                         struct atl_arena *arena);

/* Adds the documented default of each option that is absent. */
Atoll__Backup__V1__VzdumpSettings *backup_settings_complete(const Atoll__Backup__V1__VzdumpSettings *settings,
                                                            struct atl_arena *arena);

/* Checks the rules between the options of one request or job. Errors: ATL_E_INVALID. */
enum atl_code backup_settings_check(const Atoll__Backup__V1__VzdumpSettings *settings, struct atl_error *err);

/* Returns prune-backups as text, or NULL. */
char *backup_settings_retention(const Atoll__Backup__V1__VzdumpSettings *settings, struct atl_arena *arena);

/* Returns the request for one guest, without vmid, user, time and hook. It borrows from the settings. */
Atoll__Backup__V1__GuestBackup *backup_settings_request(const Atoll__Backup__V1__VzdumpSettings *settings,
                                                        uint32_t cores, struct atl_arena *arena);

/* Expands a notes template. Errors: ATL_E_INVALID it has a variable that is not among the `count` given. */
enum atl_code backup_notes_expand(const char *template, const struct atl_param *variables, size_t count,
                                  struct atl_buf *out, struct atl_error *err);

#endif
