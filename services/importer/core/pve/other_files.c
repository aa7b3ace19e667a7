/* Imports the settings of the cluster, and copies or reports every file that no other part has taken. */
#include <fnmatch.h>

#include "core/pve/planner.h"
#include "pure/guest/mount_paths.h"

#define CPU_MODELS "virtual-guest/cpu-models.conf"

static const struct {
    const char *patterns;
    const char *reason;
} unused[] = {
    {"corosync.conf* authkey.pub* priv/authkey.key priv/csrf.key pve-www.key pve-root-ca.pem "
     "priv/pve-root-ca.*",
     "this cluster has its own members and keys"},
    {"priv/authorized_keys priv/known_hosts nodes/*/ssh_known_hosts",
     "Atoll does not manage the keys of SSH"},
    {"nodes/*/pve-ssl.* nodes/*/pveproxy-ssl.* nodes/*/priv/* priv/ha/*", "it belongs to the old host"},
    {"ceph.conf ceph/* priv/ceph.*", "Atoll does not take over the daemons of Ceph"},
    {".version .members .vmlist .clusterlog .rrd .debug .state/* priv/lock/* ha/manager_status "
     "ha/crm_commands "
     "nodes/*/lrm_status* sdn/.* sdn/running/* sdn/mac-cache.json priv/macs.db priv/ipam.db import/* "
     "retired/* bin/* *.tmp.*",
     "it is a state of the running source"},
    {"local qemu-server lxc openvz local/* qemu-server/* lxc/* openvz/*",
     "it is a link to the folder of a node"},
    {"priv/tfa/*", "its user is not imported"},
};

static const char *why_unused(const char *path)
{
    for (size_t i = 0; i < ATL_COUNT(unused); i++) {
        ATL_FREE_AT_EXIT char *patterns = atl_strdup(unused[i].patterns);
        for (char *rest = patterns; rest != NULL;)
            if (fnmatch(strsep(&rest, " "), path, 0) == 0)
                return unused[i].reason;
    }
    return NULL;
}

static const char *adapt_cpu_model(struct importer_import *import, struct config_entry *entry)
{
    const char *old = config_entry_get(entry, "reported-model");
    const struct atl_list *known =
        old != NULL ? importer_pve_fact(import, (struct importer_fact_query){.fact = IMPORTER_CPUS,
                                                                             .node = import->in.node})
                    : NULL;
    if (known == NULL || atl_list_has(known, old))
        return NULL;

    const char *model = importer_nearest_cpu(old, known, import->arena);
    config_entry_set(entry, "reported-model", atl_text_after(model, "x86-64-") != NULL ? "qemu64" : model);
    importer_note(import, IMPORTER_CHANGE, config_entry_number(entry, "reported-model"),
                  "processor model %s becomes %s, because node '%s' lacks it", old,
                  config_entry_get(entry, "reported-model"), import->in.node);
    return NULL;
}

static void merge_options(struct importer_import *import, const struct importer_source_file *file)
{
    const struct config_doc *theirs = importer_read(import, file);
    if (theirs == NULL)
        return;
    struct config_doc *ours = config_doc_load(import->in.tree, file->path, import->arena);
    ours->is_changed = importer_merge_keys(import, ours->entries[0], theirs->entries[0]);
    importer_put_doc(import, ours);
}

void importer_settings(struct importer_import *import)
{
    static const char *const paths[] = {"mapping/pci.cfg",
                                        "mapping/usb.cfg",
                                        "mapping/directory.cfg",
                                        "priv/notifications.cfg",
                                        "notifications.cfg",
                                        "status.cfg",
                                        "images.cfg",
                                        "priv/acme/plugins.cfg"};
    merge_options(import, importer_take(import, "datacenter.cfg"));
    for (size_t i = 0; i < ATL_COUNT(paths); i++)
        (void)importer_merge(import, paths[i], NULL);
    (void)importer_merge(import, CPU_MODELS, adapt_cpu_model);
    import->cpu_models = config_doc_load(import->in.tree, CPU_MODELS, import->arena);
    for (size_t i = 0; i < import->in.nodes.count; i++)
        merge_options(import, importer_take(import, atl_arena_format(import->arena, "nodes/%s/config",
                                                                     import->in.nodes.items[i])));
}

static void copy_file(struct importer_import *import, const struct importer_source_file *file)
{
    const char *path = atl_mount_path_to_stored(file->path, import->arena);
    const char *node = atl_text_after(file->path, "nodes/");
    const char *rest = node != NULL ? strchr(node, '/') : NULL;
    if (rest == NULL || importer_has(import, path, file->bytes, file->size)) {
        importer_copy(import, file, path);
        return;
    }
    if (strcmp(rest, "/config") == 0) {
        importer_note(
            import, IMPORTER_WARNING, 0,
            "the file is left out: it describes the old host, so only a node with its name takes it");
        return;
    }

    node = importer_node(import, atl_arena_strndup(import->arena, node, (size_t)(rest - node)));
    importer_copy(
        import, file,
        atl_mount_path_to_stored(atl_arena_format(import->arena, "nodes/%s%s", node, rest), import->arena));
}

static void account_for_file(struct importer_import *import, const struct importer_source_file *file)
{
    const char *reason = why_unused(file->path);
    importer_focus(import, file->path);
    if (importer_skips(import, import->part))
        importer_note(import, IMPORTER_SKIP, 0, "the part %s is not selected", import->part);
    else if (reason != NULL)
        importer_note(import, IMPORTER_SKIP, 0, "%s", reason);
    else if (file->bytes == NULL)
        importer_note(import, IMPORTER_WARNING, 0, "it is left out: it is not a regular file");
    else if (atl_mount_path_check(file->path) != 0)
        importer_note(import, IMPORTER_WARNING, 0,
                      "the file is left out: its name is reserved, too long or unprintable");
    else
        copy_file(import, file);
}

void importer_other_files(struct importer_import *import)
{
    const struct importer_source *source = import->in.source;
    for (size_t i = 0; i < source->files.count; i++) {
        const struct importer_source_file *file = source->files.items[i].value;
        if (!file->is_taken)
            account_for_file(import, file);
    }

    importer_focus(import, NULL);
    if (source->may_be_stale)
        importer_note(import, IMPORTER_WARNING, 0,
                      "config.db came without config.db-wal; if the source has that file, the newest "
                      "changes are missing");
    if (source->outside_count > 0)
        importer_note(import, IMPORTER_WARNING, 0,
                      "%zu files of the source are left out: they are not in /etc/pve",
                      source->outside_count);
}
