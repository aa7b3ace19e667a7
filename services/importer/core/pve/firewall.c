/*
 * Imports the firewall. The rules of the old hosts could lock the administrator out, so they are stored only
 * while the nodes' firewall is off. The confirmation switches it on, with the usual check against a lockout.
 */
#include "core/import/routed_zones.h"
#include "core/migrations/migrations.h"
#include "core/pve/planner.h"
#include "pure/config/firewall_switches.h"
#include "pure/storage/pve_limits.h"

#define IS_ON_HERE "the firewall of this cluster is on, and rules for the old hosts could lock you out"

const struct atl_list *importer_firewall_files(const struct importer_import *import)
{
    return &import->firewall_files;
}

static void check_later(struct importer_import *import, const struct importer_source_file *file)
{
    atl_list_append(&import->firewall_files, file->path, import->arena);
}

/* Adds the lines of a repeated section to the first section of that name. */
static void join_sections(struct config_doc *doc)
{
    for (size_t i = 0; i < doc->count; i++) {
        struct config_entry *first = config_doc_find(doc, doc->entries[i]->id);
        for (size_t k = 0; first != doc->entries[i] && k < doc->entries[i]->count; k++)
            config_entry_add(first, doc->entries[i]->lines[k].text);
    }
}

static void merge_keys(struct importer_import *import, struct config_doc *ours,
                       const struct config_entry *entry)
{
    if (config_doc_find(ours, entry->id) == NULL) {
        struct config_entry *empty = config_entry_copy(entry);
        empty->count = 0;
        config_doc_add(ours, empty);
    }
    ours->is_changed |= importer_merge_keys(import, config_doc_find(ours, entry->id), entry);
}

static void merge_options(struct importer_import *import, struct config_doc *ours, struct config_entry *entry)
{
    const uint32_t line = config_entry_number(entry, "enable");
    config_entry_set(entry, "enable", NULL);
    merge_keys(import, ours, entry);
    if (!import->lacks_firewall || config_holds_find(&import->holds, ours->path, entry->id, NULL))
        return;

    /* `enable: 0` would end the protection of the guests that this cluster already has. */
    config_holds_add(&import->holds, ours->path, entry->id, "1");
    importer_note(import, IMPORTER_CHANGE, line,
                  "the firewall of the nodes stays off until the confirmation");
}

static void merge_section(struct importer_import *import, struct config_doc *ours, struct config_entry *entry,
                          bool is_on)
{
    const struct config_entry *old = config_doc_find(ours, entry->id);
    const bool is_for_hosts = config_words_have("options rules", entry->id);
    if (old != NULL && config_entry_same(old, entry)) {
        importer_note(import, IMPORTER_KEEP, entry->number, "'%s'", entry->id);
    } else if (entry->header == NULL) {
        importer_note(import, IMPORTER_SKIP, 1, "the lines before the first section are left out");
    } else if (is_for_hosts && import->is_remote) {
        importer_note(import, IMPORTER_SKIP, entry->number, "the options and the rules for the hosts");
    } else if (is_for_hosts && is_on) {
        importer_note(import, IMPORTER_WARNING, entry->number, "'%s' is left out: " IS_ON_HERE, entry->id);
    } else if (strcmp(entry->id, "options") == 0) {
        merge_options(import, ours, entry);
    } else if (strcmp(entry->id, "aliases") == 0) {
        merge_keys(import, ours, entry);
    } else {
        (void)importer_merge_entry(import, ours, entry);
    }
}

static void merge_cluster_file(struct importer_import *import, struct config_doc *ours, bool is_on)
{
    const struct importer_source_file *file = importer_take(import, CONFIG_CLUSTER_FIREWALL);
    struct config_doc *theirs = importer_read(import, file);
    if (theirs == NULL)
        return;

    check_later(import, file);
    join_sections(theirs);
    import->lacks_firewall = !is_on && config_entry_is_on(config_doc_find(theirs, "options"), "enable");
    struct config_entry *aliases = config_doc_find(theirs, "aliases");
    if (is_on && config_entry_get(aliases, "local_network") != NULL &&
        config_entry_get(config_doc_find(ours, "aliases"), "local_network") == NULL) {
        importer_note(import, IMPORTER_WARNING, config_entry_number(aliases, "local_network"),
                      "'local_network' is left out: " IS_ON_HERE);
        config_entry_set(aliases, "local_network", NULL);
    }

    for (size_t i = 0; i < theirs->by_id.count; i++)
        merge_section(import, ours, theirs->by_id.items[i].value, is_on);
    if (!importer_has(import, file->path, file->bytes, file->size))
        importer_put_doc(import, ours);
}

static void copy_host_file(struct importer_import *import, const struct importer_source_file *file,
                           bool is_on)
{
    const char *old = file->path + strlen("nodes/");
    const char *path = file->path;
    if (!importer_has(import, path, file->bytes, file->size))
        path =
            atl_arena_format(import->arena, "nodes/%s/host.fw",
                             importer_node(import, atl_arena_strndup(import->arena, old, strcspn(old, "/"))));
    if (is_on && config_tree_get(import->in.tree, path) == NULL) {
        importer_note(import, IMPORTER_WARNING, 0, "the file is left out: " IS_ON_HERE);
        return;
    }
    check_later(import, file);
    const struct config_file *ours = config_tree_get(import->in.tree, path);
    if (ours != NULL &&
        atl_text_is(atl_pve_firewall(atl_arena_strndup(import->arena, (const char *)ours->bytes, ours->size),
                                     import->arena),
                    file->bytes))
        importer_note(import, IMPORTER_KEEP, 0, "the file");
    else
        importer_copy(import, file, path);
}

/* The switches of the two clusters. */
struct cluster_switches {
    const struct atl_fw_file *here;
    bool is_on_at_source;
};

static bool filtered_alone(const struct importer_source_file *file)
{
    return file->bytes != NULL && atl_text_begins(file->bytes, IMPORTER_FILTERS_ALONE);
}

/* Returns the file of a guest or vnet, changed so that it filters no more than at the source. */
static struct importer_source_file keep_switches(struct importer_import *import,
                                                 const struct importer_source_file *file,
                                                 const struct importer_guest *guest, bool is_on_at_source)
{
    struct importer_source_file kept = *file;
    const char *ours = config_tree_text(import->in.tree, file->path);
    if (file->bytes == NULL || strcmp(ours, file->bytes) == 0)
        return kept;
    if (filtered_alone(file)) {
        kept.bytes += strlen(IMPORTER_FILTERS_ALONE);
        kept.size -= strlen(IMPORTER_FILTERS_ALONE);
    }
    if (strcmp(atl_pve_firewall(ours, import->arena), kept.bytes) == 0) { /* an export of this cluster */
        kept.bytes = atl_arena_strdup(import->arena, ours);
        kept.size = strlen(ours);
        return kept;
    }
    if (filtered_alone(file))
        return kept;
    const struct atl_fw_arrival arrival = {
        .own = atl_fw_file_read(file->path, file->bytes, file->size, import->arena),
        .has_cluster_switch = is_on_at_source,
        .guest_path = guest != NULL ? guest->file->path : NULL,
        .guest_bytes = guest != NULL ? guest->file->bytes : NULL,
        .guest_size = guest != NULL ? guest->file->size : 0};
    const char *text = atl_fw_keep_switches(&arrival, import->arena);
    if (text == NULL)
        return kept;
    importer_note(import, IMPORTER_CHANGE, 0,
                  "the option " ATL_FW_NEEDS_SWITCHES
                  " keeps the rules from filtering more than on the source");
    kept.bytes = text;
    kept.size = strlen(text);
    return kept;
}

/* Refuses the rules from an export of Atoll if `enable: 0` of this cluster would keep them from acting. */
static void check_switch_here(struct importer_import *import, const struct importer_source_file *file,
                              const struct cluster_switches *switches)
{
    if (filtered_alone(file) && atl_fw_has_switch(switches->here) && !atl_fw_is_on(switches->here, "enable"))
        importer_note(
            import, IMPORTER_ERROR, 0,
            "these rules filter on the source, but the firewall of this cluster has enable=0; delete "
            "that option, or skip the part firewall");
}

static void copy_guest_file(struct importer_import *import, const struct importer_source_file *file,
                            const struct cluster_switches *switches)
{
    const char *name = file->path + strlen("firewall/");
    struct importer_guest *guest =
        atl_map_get(&import->guests, atl_arena_strndup(import->arena, name, strlen(name) - strlen(".fw")));
    if (guest == NULL || (guest->fate != IMPORTER_GUEST_NEW && guest->fate != IMPORTER_GUEST_HERE)) {
        importer_note(import, IMPORTER_SKIP, 0, "its guest is not imported");
        return;
    }

    import->vmid = guest->old.vmid;
    if (guest->fate == IMPORTER_GUEST_HERE) {
        importer_note(import, IMPORTER_KEEP, 0, "the guest keeps the rules that it has here");
        return;
    }

    check_later(import, file);
    check_switch_here(import, file, switches);
    const struct importer_source_file kept = keep_switches(import, file, guest, switches->is_on_at_source);
    const struct atl_fw_file *rules =
        atl_fw_file_read(kept.path, kept.bytes ?: "", kept.bytes != NULL ? kept.size : 0, import->arena);
    guest->rules = kept.bytes;
    guest->loses_firewall = switches->is_on_at_source && atl_fw_is_on(rules, "enable") &&
                            !atl_fw_cluster_allows(switches->here, rules, config_format_of(import->in.tree));
    importer_note(import,
                  importer_has(import, kept.path, kept.bytes, kept.size) ? IMPORTER_KEEP : IMPORTER_ADD, 0,
                  "the rules of %s", guest->label);
    if (!import->is_remote)
        importer_put(import, kept.path, kept.bytes, kept.size);
}

static void keep_zones_routed(struct importer_import *import, bool is_on_at_source)
{
    const struct config_entry *options =
        config_doc_find(importer_peek(import, CONFIG_CLUSTER_FIREWALL), "options");
    if (importer_skips(import, "sdn") ||
        (is_on_at_source && atl_text_is(config_entry_get(options, "policy_forward"), "DROP")))
        return;
    const char *text =
        config_keep_zones_routed(import->in.tree, importer_peek(import, "sdn/zones.cfg"),
                                 importer_peek(import, "sdn/subnets.cfg"), ATL_FW_IMPORTED_ZONES);
    if (text == NULL)
        return;
    importer_focus(import, "sdn/zones.cfg");
    importer_note(import, IMPORTER_CHANGE, 0,
                  "a forward rule for the set " ATL_FW_IMPORTED_ZONES
                  " keeps the zones routed to each other");
    importer_put_text(import, CONFIG_CLUSTER_FIREWALL, text);
}

void importer_firewall(struct importer_import *import)
{
    struct config_doc *ours = config_doc_load(import->in.tree, CONFIG_CLUSTER_FIREWALL, import->arena);
    const bool is_on = config_entry_is_on(config_doc_find(ours, "options"), "enable");
    const struct importer_source_file *file = NULL;
    const char *text = config_tree_text(import->in.tree, CONFIG_CLUSTER_FIREWALL);
    const struct cluster_switches switches = {
        .here = atl_fw_file_read(CONFIG_CLUSTER_FIREWALL, text, strlen(text), import->arena),
        .is_on_at_source = config_entry_is_on(
            config_doc_find(importer_peek(import, CONFIG_CLUSTER_FIREWALL), "options"), "enable")};
    merge_cluster_file(import, ours, is_on);
    keep_zones_routed(import, switches.is_on_at_source);
    for (size_t at = 0; (file = importer_take_next(import, "nodes/*/host.fw", &at)) != NULL;)
        copy_host_file(import, file, is_on);
    for (size_t at = 0; (file = importer_take_next(import, "firewall/*.fw", &at)) != NULL;)
        copy_guest_file(import, file, &switches);
    for (size_t at = 0; (file = importer_take_next(import, "sdn/firewall/*.fw", &at)) != NULL;) {
        check_later(import, file);
        check_switch_here(import, file, &switches);
        const struct importer_source_file kept = keep_switches(import, file, NULL, switches.is_on_at_source);
        importer_copy(import, &kept, file->path);
    }
}
