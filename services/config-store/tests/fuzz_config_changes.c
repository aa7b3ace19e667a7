/* Fuzzes the readers of the record of changes. The first byte chooses the file; a '^' parts its two versions.
 */
#include <string.h>

#include "core/changes/compare.h"
#include "core/changes/undo.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void plan_undo(const Atoll__Changes__V1__Stored *stored, const struct config_changed_file *file,
                      struct atl_arena *arena)
{
    struct config_undo undo = {.stored = stored, .arena = arena};
    struct config_tree tree;
    config_tree_init(&tree, 1);
    if (config_tree_load(&tree, file->path, file->at[CONFIG_AFTER].bytes, file->at[CONFIG_AFTER].size, 1,
                         NULL) == ATL_OK &&
        config_undo_plan(&undo, &tree, NULL) == ATL_OK)
        atl_assert(undo.rpc != NULL);
    config_tree_done(&tree);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const paths[] = {"nodes/a/qemu-server/100.conf",
                                        "nodes/a/lxc/100.conf",
                                        "firewall/cluster.fw",
                                        "nodes/a/host.fw",
                                        "user.cfg",
                                        "priv/shadow.cfg",
                                        "priv/token.cfg",
                                        "storage.cfg",
                                        "jobs.cfg",
                                        "datacenter.cfg",
                                        "mapping/pci.cfg",
                                        "ceph.conf",
                                        "priv/notifications.cfg",
                                        "sdn/subnets.cfg",
                                        "pools.cfg",
                                        "status.cfg"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *bytes = (const char *)data + 1;
    const char *mark = size > 1 ? memchr(bytes, '^', size - 1) : NULL;
    if (mark == NULL)
        return 0;

    const size_t length = (size_t)(mark - bytes);
    const struct config_changed_file file = {paths[data[0] % ATL_COUNT(paths)],
                                             {{bytes, length}, {mark + 1, size - length - 2}}};
    const struct config_commit commit = {
        .author = config_author_from_note(atl_arena_strndup(&arena, bytes, length), &arena),
        .files = &file,
        .count = 1};
    const struct config_entries entries = config_changes_compare(&commit, &arena);
    for (size_t i = 0; i < entries.count; i++) {
        struct config_change_id id;
        const bool is_id = config_change_id_from_text(entries.items[i]->entry->id, &id);
        atl_assert(is_id && id.index == i);
        (void)config_change_summary(entries.items[i]->entry, &arena);
        plan_undo(entries.items[i], &file, &arena);
    }
    return 0;
}
