/* Plans imports in memory; see import_rig.h. */
#include "import_rig.h"

#include <string.h>

#include "atoll/import/v1/pve.msg.h"

struct importer_source *import_rig_source(struct import_rig *rig, const char *files)
{
    struct importer_source *source = atl_arena_new(&rig->arena, struct importer_source);
    source->arena = &rig->arena;
    for (const char *at = strstr(files, "==> "); at != NULL;) {
        const char *path = atl_arena_strndup(&rig->arena, at + 4, strcspn(at + 4, "\n"));
        const char *text = at + 4 + strlen(path);
        text += *text == '\n';
        at = strstr(text, "==> ");
        atl_assert(importer_source_add(source, path, text, at != NULL ? (size_t)(at - text) : strlen(text),
                                       NULL) == ATL_OK);
    }
    return source;
}

void import_rig_init(struct import_rig *rig, const char *files)
{
    *rig = (struct import_rig){.request = pb_import_import_request()};
    config_tree_init(&rig->tree, 1);
    const struct importer_source *ours = import_rig_source(rig, files);
    for (size_t i = 0; i < ours->files.count; i++) {
        const struct importer_source_file *file = ours->files.items[i].value;
        atl_assert(config_tree_load(&rig->tree, file->path, file->bytes, file->size, 0, NULL) == ATL_OK);
    }
}

void import_rig_done(struct import_rig *rig)
{
    config_batch_commit(&rig->changes);
    config_batch_done(&rig->changes);
    config_tree_done(&rig->tree);
    atl_arena_done(&rig->arena);
}

static enum atl_code list_fact(void *user, const struct importer_fact_query *query, struct atl_list *names,
                               struct atl_error *)
{
    static const char *const facts[] = {
        [IMPORTER_CPUS] = "host qemu64 EPYC-Milan EPYC-Milan-v1 x86-64-v2-AES",
        [IMPORTER_MACHINES] = "pc-i440fx-2.12 pc-i440fx-5.1 pc-i440fx-7.2 pc-q35-2.12 pc-q35-5.1 pc-q35-7.2",
        [IMPORTER_BRIDGES] = "vmbr0",
        [IMPORTER_STORES] = "main",
        [IMPORTER_STORAGES] = "local",
        [IMPORTER_VOLUMES] = "nas:100/vm-100-disk-0.raw"};
    *names = atl_list_from_text(facts[query->fact], user);
    return ATL_OK;
}

const char *import_rig_plan(struct import_rig *rig, struct importer_source *source)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct importer_input input = {.request = &rig->request,
                                         .source = source,
                                         .tree = &rig->tree,
                                         .changes = &rig->changes,
                                         .node = "n1",
                                         .nodes = atl_list_from_text("n1 n2", &rig->arena),
                                         .list = list_fact,
                                         .user = &rig->arena};
    config_batch_commit(&rig->changes);
    struct importer_import *import = importer_plan(&input, &rig->arena);
    rig->plan = import;
    importer_check_volumes(import, false);
    const Atoll__Import__V1__Report *report = importer_report(import, "");
    atl_buf_text(&text, "");
    for (size_t i = 0; i < report->n_entries; i++) {
        const Atoll__Import__V1__Entry *entry = report->entries[i];
        atl_buf_printf(&text, "%s %s:%u: %s\n", entry->level, entry->file != NULL ? entry->file : "",
                       entry->line, entry->text);
    }
    return atl_arena_strdup(&rig->arena, text.data);
}
