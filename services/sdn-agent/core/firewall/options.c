/* The options that act outside the rules, and those that cannot act; see options.h. */
#include "core/firewall/options.h"

#include <string.h>

#include "pure/base/number.h"
#include "pure/base/text.h"

#define ESTABLISHED_OPTION "nf_conntrack_tcp_timeout_established"
/* The kernel counts the time in ticks, in 31 bits. */
#define ESTABLISHED_MAX_TEXT "2000000"
constexpr int ESTABLISHED_MAX_S = 2000000;

static bool exceeds_kernel(const char *name, const char *value)
{
    uint64_t seconds = 0;
    return strcmp(name, ESTABLISHED_OPTION) == 0 && atl_uint_from_text(value, &seconds) &&
           seconds > ESTABLISHED_MAX_S;
}

static struct sdn_fw_sysctl read_sysctl(const struct atl_fw_file *node, const char *name)
{
    const char *value = atl_fw_option(node, name);
    return (struct sdn_fw_sysctl){
        .name = name,
        .value = exceeds_kernel(name, value) ? ESTABLISHED_MAX_TEXT : value,
        .is_given = atl_fw_entry_find(atl_fw_section_find(node, ATL_FW_OPTIONS, NULL), name) != NULL};
}

struct sdn_fw_kernel sdn_fw_kernel_of(const struct atl_fw_file *node)
{
    return (struct sdn_fw_kernel){.sysctls = {read_sysctl(node, "nf_conntrack_max"),
                                              read_sysctl(node, ESTABLISHED_OPTION),
                                              read_sysctl(node, "nf_conntrack_tcp_timeout_syn_recv")},
                                  .helpers = atl_fw_option(node, "nf_conntrack_helpers"),
                                  .logs_connections = atl_fw_is_on(node, "log_nf_conntrack")};
}

/* Returns the option that must be on for this one to act, or NULL. */
static const char *find_switch(const char *name)
{
    if (strcmp(name, "smurf_log_level") == 0)
        return "nosmurfs";
    if (strcmp(name, "tcp_flags_log_level") == 0)
        return "tcpflags";
    return atl_text_begins(name, "protection_synflood_") ? "protection_synflood" : NULL;
}

/* Clients send all defaults, so those get no warning. */
static const char *find_idleness(const struct atl_fw_file *cluster, const struct atl_fw_file *file,
                                 const struct atl_fw_entry *entry, struct atl_arena *arena)
{
    const char *name = entry->name;
    if (atl_text_is(atl_message_field(atl_fw_options_table(file->scope), name)->fallback, entry->value) ||
        strcmp(entry->value, "nolog") == 0)
        return NULL;
    if (exceeds_kernel(name, entry->value))
        return "the kernel takes at most " ESTABLISHED_MAX_TEXT " seconds, so that value applies";
    if (strcmp(name, "ebtables") == 0)
        return "has no effect; turn the option macfilter of a guest off instead";
    if (strcmp(name, "nftables") == 0)
        return "has no effect, because Atoll always uses nftables";

    const char *needed = find_switch(name);
    if (needed != NULL && !atl_fw_is_on(file, needed))
        return atl_arena_format(arena, "has no effect while %s is off", needed);

    const char *direction = atl_text_after(name, "log_level_");
    if (direction == NULL)
        return NULL;
    const char *policy = atl_arena_format(arena, "policy_%s", direction);
    return strcmp(atl_fw_option(file->scope == ATL_FW_NODE ? cluster : file, policy), "ACCEPT") == 0
               ? atl_arena_format(arena, "has no effect while %s is ACCEPT", policy)
               : NULL;
}

void sdn_fw_options_check(const struct atl_fw_file *cluster, const struct atl_fw_file *file,
                          struct atl_warnings *warnings)
{
    const struct atl_fw_section *section = atl_fw_section_find(file, ATL_FW_OPTIONS, NULL);
    warnings->file = file->path;
    for (size_t i = 0; section != NULL && i < section->count; i++) {
        const struct atl_fw_entry *entry = &section->entries[i];
        if (entry->fault.text != NULL || entry->value == NULL)
            continue;
        const char *text = atl_fw_entry_find(section, entry->name) == entry
                               ? find_idleness(cluster, file, entry, warnings->arena)
                               : "has no effect, because a later line sets the option";
        if (text != NULL)
            atl_warnings_add(warnings, entry->line, entry->name, "%s", text);
    }
}
