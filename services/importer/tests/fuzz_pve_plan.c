/* Fuzzes the import: a text of files (import_rig.h), or a JSON object with the answer to each path. */
#include "atoll/import/v1/pve.msg.h"
#include "core/import/document.h"
#include "core/pve/remote.h"
#include "import_rig.h"
#include "pure/config/files.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum atl_code answer(void *user, const char *path, json_object **ret_data, struct atl_error *)
{
    *ret_data = json_object_get(atl_json_get(user, path));
    return ATL_OK;
}

/* The services must see the lock, whatever else the file has. */
static void check_locks(const struct config_tree *tree)
{
    for (size_t i = 0; i < tree->guest_count; i++) {
        const struct config_file *file = tree->guests[i].file;
        ATL_FREE_AT_EXIT char *plain = atl_file_plain(file->path, file->bytes, file->size);
        atl_assert(strstr(plain, "lock: import\n") != NULL);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    IMPORT_RIG_AT_EXIT struct import_rig rig;
    import_rig_init(&rig, "==> storage.cfg\ndir: local\n\tpath /a\n\nnfs: nas\n\tserver s\n\texport /e\n");
    const char *text = atl_arena_strndup(&rig.arena, (const char *)data, size);
    ATL_JSON_AT_EXIT json_object *answers = atl_json_parse(text, strlen(text));
    struct importer_source *source = import_rig_source(&rig, text);
    struct importer_source *exported = import_rig_source(&rig, "");
    if (answers != NULL) {
        pb_import_import_request_set_token(&rig.request, "a@pve!b=c");
        importer_remote_read(&(struct importer_remote){.get = answer, .user = answers, .source = source},
                             &rig.request);
    }
    if (atl_text_after(import_rig_plan(&rig, source), "error") != NULL)
        return 0;
    check_locks(&rig.tree);
    if ((size % 2 == 0 ? importer_release : importer_cancel)(&rig.tree, &rig.changes, NULL) == ATL_OK &&
        importer_export_files(&rig.tree, exported, &(struct atl_list){0}, NULL) == ATL_OK)
        (void)import_rig_plan(&rig, exported);
    return 0;
}
