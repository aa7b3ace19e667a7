/* The options of the cluster; see cluster_options.h. */
#include "pure/config/cluster_options.h"

#include <string.h>

#include "atoll/cluster/v1/options.atl.h"
#include "pure/base/text.h"

static const Atoll__Cluster__V1__Datacenter *decode_options(const char *text, struct atl_arena *arena)
{
    static const Atoll__Cluster__V1__Datacenter none = ATOLL__CLUSTER__V1__DATACENTER__INIT;
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (text == NULL || atl_guest_decode(&atl_msg_cluster_v1_Datacenter, text, strlen(text), arena, &sections,
                                         &count, NULL) != ATL_OK)
        return &none;
    return (const void *)sections[0].message;
}

uint64_t atl_cluster_limit_kib_s(const char *text, enum atl_transfer transfer)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Cluster__V1__BandwidthLimits *limits = decode_options(text, &arena)->bwlimit;
    if (limits == NULL)
        return 0;
    const struct {
        bool is_set;
        uint64_t kib_s;
    } own[] = {[ATL_TRANSFER_CLONE] = {limits->has_clone, limits->clone},
               [ATL_TRANSFER_MOVE] = {limits->has_move, limits->move},
               [ATL_TRANSFER_RESTORE] = {limits->has_restore, limits->restore},
               [ATL_TRANSFER_MIGRATION] = {limits->has_migration, limits->migration}};
    const uint64_t kib_s = own[transfer].is_set ? own[transfer].kib_s : limits->default_;
    return kib_s <= UINT32_MAX ? kib_s : 0; /* no disk is that fast, and callers multiply the limit */
}

uint32_t atl_cluster_bin_days(const char *text)
{
    constexpr int USUAL_DAYS = 3;
    constexpr int DAYS_MAX = 365;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Cluster__V1__Datacenter *options = decode_options(text, &arena);
    const uint32_t days = options->has_bin ? options->bin : USUAL_DAYS;
    return days < DAYS_MAX ? days : DAYS_MAX;
}

char *atl_cluster_migration_network(const char *text, struct atl_arena *arena)
{
    const Atoll__Cluster__V1__MigrationOptions *migration = decode_options(text, arena)->migration;
    return migration != NULL ? migration->network : NULL;
}

/* The option has the parts of `migration`, but is a text in the contract. *ret_network may become NULL. */
static enum atl_code read_replication(const char *value, struct atl_arena *arena, char **ret_network)
{
    const struct atl_message *table = &atl_msg_cluster_v1_MigrationOptions;
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    ProtobufCMessage *message = NULL;
    if (value == NULL)
        return ATL_OK;
    ATL_TRY(atl_property_decode(table, value, "replication", arena, &message, errors));
    const enum atl_code code = atl_validate(table, message, errors);
    if (code != ATL_E_INVALID)
        *ret_network = ((Atoll__Cluster__V1__MigrationOptions *)message)->network;
    return code;
}

char *atl_cluster_replication_network(const char *text, struct atl_arena *arena)
{
    char *network = NULL;
    (void)read_replication(decode_options(text, arena)->replication, arena, &network);
    return network ?: atl_cluster_migration_network(text, arena);
}

enum atl_code atl_cluster_options_check(const Atoll__Cluster__V1__Datacenter *options,
                                        struct atl_errors *errors)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *network = NULL;
    const enum atl_code code = read_replication(options->replication, &arena, &network);
    if (code == ATL_E_UNIMPLEMENTED)
        atl_errors_add(errors, "replication", "type=insecure is not implemented");
    else if (code != ATL_OK)
        atl_errors_add(errors, "replication", "expected a value such as network=10.1.0.0/24");
    if (!atl_text_is(options->fencing, "hardware"))
        return code;
    atl_errors_add(errors, "fencing", "fencing without watchdogs is not implemented");
    return code == ATL_OK ? ATL_E_UNIMPLEMENTED : code;
}

void atl_cluster_options_warn_refused(const Atoll__Cluster__V1__Datacenter *options,
                                      struct atl_warnings *warnings)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_errors *errors = atl_arena_new(&arena, struct atl_errors);
    (void)atl_validate(&atl_msg_cluster_v1_Datacenter, &options->base, errors);
    (void)atl_cluster_options_check(options, errors);
    for (size_t i = 0; i < errors->count; i++)
        atl_warnings_add(warnings, 0, errors->items[i].field, "%s; the value has no effect",
                         errors->items[i].text);
}

static void warn_if_unused(struct atl_warnings *warnings, bool applies, const char *name, const char *reason)
{
    if (applies)
        atl_warnings_add(warnings, 0, name, "has no effect: %s", reason);
}

void atl_cluster_options_warn_unused(const Atoll__Cluster__V1__Datacenter *options,
                                     struct atl_warnings *warnings)
{
    static const char for_clients[] = "Atoll only passes it on to other clients";
    static const char by_matchers[] = "matchers choose the targets of notifications";
    static const Atoll__Cluster__V1__NotifyOptions no_notify = ATOLL__CLUSTER__V1__NOTIFY_OPTIONS__INIT;
    const Atoll__Cluster__V1__NotifyOptions *notify = options->notify ?: &no_notify;
    const char *language = options->language ?: "en";
    const char *scheduler = options->crs != NULL ? options->crs->ha : NULL;
    warn_if_unused(warnings, options->console != NULL, "console", for_clients);
    warn_if_unused(warnings, options->keyboard != NULL, "keyboard", for_clients);
    warn_if_unused(warnings, !atl_text_is(language, "en") && !atl_text_is(language, "kr"), "language",
                   "the web page has only the languages en and kr");
    warn_if_unused(warnings, scheduler != NULL, "crs.ha", "Atoll has one method for choosing a node");
    warn_if_unused(warnings, notify->target_fencing != NULL, "notify.target-fencing", by_matchers);
    warn_if_unused(warnings, notify->target_package_updates != NULL, "notify.target-package-updates",
                   by_matchers);
    warn_if_unused(warnings, notify->target_replication != NULL, "notify.target-replication", by_matchers);
}
