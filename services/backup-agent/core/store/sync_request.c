/* Turns the calls pull and push into a sync job; see sync_request.h. */
#include "core/store/sync_request.h"

#include <string.h>
#include <strings.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "core/store/settings.h"
#include "pure/base/number.h"

bool backup_rate_from_text(const char *text, struct atl_arena *arena, uint32_t *ret_kib_s)
{
    static const char letters[] = "KMGT";
    size_t digits = strspn(text, "0123456789.");
    const char *unit = text + digits + (text[digits] == ' ');
    const char *letter = unit[0] != '\0' ? strchr(letters, unit[0] & ~0x20) : NULL;
    size_t power = letter != NULL && *letter != '\0' ? (size_t)(letter - letters) + 1 : 0;
    bool is_binary = power > 0 && (unit[1] | 0x20) == 'i';
    uint64_t scaled = 0; /* the number times 1024 */
    unit += (power > 0) + is_binary;
    if ((unit[0] != '\0' && strcasecmp(unit, "B") != 0) ||
        !atl_size_from_text(atl_arena_format(arena, "%.*sK", (int)digits, text), &scaled))
        return false;
    double kib_s = (double)scaled / (1024.0 * 1024.0);
    for (size_t i = 0; i < power; i++)
        kib_s *= is_binary ? 1024 : 1000;
    *ret_kib_s = kib_s >= UINT32_MAX ? UINT32_MAX : (uint32_t)kib_s;
    if (*ret_kib_s == 0 && scaled > 0)
        *ret_kib_s = 1; /* 0 would mean no limit */
    return true;
}

static Atoll__Datastore__V1__SyncSettings *read_settings(struct backup_request *request)
{
    auto settings = pb_datastore_sync_settings_new(&request->arena);
    const char *remote_ns = backup_param_namespace(request, "remote-ns");
    uint64_t last = backup_param_number(request, "transfer-last", 0);
    pb_datastore_sync_settings_set_ns(settings, backup_param_namespace(request, "ns"));
    pb_datastore_sync_settings_set_remote_ns(settings, remote_ns[0] != '\0' ? remote_ns : "/");
    pb_datastore_sync_settings_set_max_depth(settings, backup_param_depth(request));
    pb_datastore_sync_settings_set_group_filter(settings, backup_param_words(request, "group-filter"));
    pb_datastore_sync_settings_set_remove_vanished(settings,
                                                   backup_param_flag(request, "remove-vanished", false));
    pb_datastore_sync_settings_set_verified_only(settings,
                                                 backup_param_flag(request, "verified-only", false));
    pb_datastore_sync_settings_set_encrypted_only(settings,
                                                  backup_param_flag(request, "encrypted-only", false));
    pb_datastore_sync_settings_set_resync_corrupt(settings,
                                                  backup_param_flag(request, "resync-corrupt", false));
    if (last > 0 && last <= UINT32_MAX)
        pb_datastore_sync_settings_set_transfer_last(settings, (uint32_t)last);
    return settings;
}

static const char *find_unbuilt_option(struct backup_request *request)
{
    if (backup_param_words(request, "decryption-keys") != NULL)
        return "decryption-keys";
    return backup_param_text(request, "encryption-key", NULL) != NULL ? "encryption-key" : NULL;
}

enum atl_code backup_sync_from_request(struct backup_request *request, const char *direction,
                                       Atoll__Datastore__V1__Sync **ret_sync, struct atl_error *err)
{
    auto sync = pb_datastore_sync_new(&request->arena);
    const char *rate_name = strcmp(direction, "pull") == 0 ? "rate-in" : "rate-out";
    const char *rate = backup_param_text(request, rate_name, "0");
    const char *unbuilt = find_unbuilt_option(request);
    uint32_t kib_s = 0;
    pb_datastore_sync_set_id(sync, direction);
    pb_datastore_sync_set_direction(sync, direction);
    pb_datastore_sync_set_store(sync, backup_param_need_text(request, "store"));
    pb_datastore_sync_set_remote(sync, backup_param_need_text(request, "remote"));
    sync->settings = read_settings(request);
    ATL_TRY(backup_params_check(request, err));
    if (unbuilt != NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, unbuilt, "the option '%s' is not implemented", unbuilt);
    if (!backup_rate_from_text(rate, &request->arena, &kib_s))
        return atl_fail(err, ATL_E_INVALID, rate_name, "%s must be a size such as 10MiB", rate_name);
    pb_datastore_sync_settings_set_rate(sync->settings, kib_s);
    ATL_TRY(backup_check_sync(sync->settings, direction, err));
    *ret_sync = sync;
    return ATL_OK;
}
