/* Opens the store module, and keeps its file stores.json. */
#include "store/module.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "store/stores.h"

constexpr int PASS_PERIOD_S = 2;

static Atoll__Datastore__V1__StoresFile *copy_file(const Atoll__Datastore__V1__StoresFile *file,
                                                   struct atl_arena *arena)
{
    ATL_FREE_AT_EXIT uint8_t *bytes = atl_alloc0(protobuf_c_message_get_packed_size(&file->base) + 1);
    size_t size = protobuf_c_message_pack(&file->base, bytes);
    Atoll__Datastore__V1__StoresFile *copy =
        (void *)atl_unpack(&atl_msg_datastore_v1_StoresFile, bytes, size, arena);
    atl_assert(copy != NULL);
    backup_fill_stores(copy, arena);
    return copy;
}

Atoll__Datastore__V1__StoresFile *backup_stores_draft(const struct backup_stores *stores,
                                                      struct atl_arena *arena)
{
    return copy_file(stores->file, arena);
}

/* A node without a store has no scheduler, and wakes up for nothing. */
static void adopt_file(struct backup_stores *stores, const Atoll__Datastore__V1__StoresFile *file)
{
    struct atl_arena arena = {0};
    stores->file = copy_file(file, &arena);
    atl_arena_done(&stores->arena);
    stores->arena = arena;
    if (stores->file->n_stores == 0)
        atl_scheduler_free(&stores->scheduler);
    else if (stores->scheduler == NULL)
        stores->scheduler =
            atl_scheduler_new(stores->agent->loop, PASS_PERIOD_S, backup_schedule_pass, stores);
}

static enum atl_code write_file(const struct backup_stores *stores,
                                const Atoll__Datastore__V1__StoresFile *file, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format(BACKUP_STORES_FILE, stores->agent->program->state_dir);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct atl_fs_replace_options options = {.sync = true, .sync_folder = true};
    if (stores->file_error.code != ATL_OK)
        return atl_fail_as(err, ATL_E_STATE, NULL, stores->file_error.text, stores->file_error.coding);
    atl_json_encode(&atl_msg_datastore_v1_StoresFile, &file->base, &text, NULL);
    atl_buf_char(&text, '\n');
    return atl_fs_replace(path, text.data, text.length, &options, err);
}

enum atl_code backup_stores_save(struct backup_stores *stores, const Atoll__Datastore__V1__StoresFile *draft,
                                 struct atl_error *err)
{
    ATL_TRY(write_file(stores, draft, err));
    adopt_file(stores, draft);
    return ATL_OK;
}

void backup_stores_answer(struct backup_stores *stores, struct atl_request *request,
                          const Atoll__Datastore__V1__StoresFile *draft, struct atl_error *error)
{
    auto nothing = pb_task_nothing();
    bool is_saved = error->code == ATL_OK && backup_stores_save(stores, draft, error) == ATL_OK;
    backup_listener_follow(stores);
    if (is_saved)
        (void)atl_request_reply(request, &nothing.base);
    else
        atl_request_fail(request, error, NULL);
}

Atoll__Datastore__V1__Store *backup_stores_need(const Atoll__Datastore__V1__StoresFile *file,
                                                struct atl_request *request, const char *name)
{
    Atoll__Datastore__V1__Store *store = backup_find_store(file, name);
    if (store == NULL) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_ABSENT, "store", "backup store '%s' does not exist on this node", name);
        atl_request_fail(request, &error, NULL);
    }
    return store;
}

/* A damaged file must not stop the other modules, and must not be overwritten. */
static void load_file(struct backup_stores *stores)
{
    ATL_FREE_AT_EXIT char *path = atl_format(BACKUP_STORES_FILE, stores->agent->program->state_dir);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Datastore__V1__StoresFile *file = NULL;
    struct atl_error why = {0};
    enum atl_code code = atl_fs_read(path, BACKUP_STORES_BYTES_MAX, NULL, &text, &why);
    if (code == ATL_OK)
        code = backup_decode_stores(text.data, text.length, &arena, &file, &why);
    adopt_file(stores, code == ATL_OK ? file : pb_datastore_stores_file_new(&arena));
    if (code == ATL_OK || code == ATL_E_ABSENT)
        return;
    (void)atl_fail(&stores->file_error, ATL_E_STATE, NULL,
                   "cannot read '%s' (%s); repair it and restart backup-agent", path, why.text);
    atl_log(ATL_ERROR, "stores-unreadable", "%s", stores->file_error.text);
}

static enum atl_code store_open(struct backup_agent *agent, void **ret_self, struct atl_error *)
{
    struct backup_stores *stores = atl_new0(struct backup_stores);
    stores->agent = agent;
    stores->program = atl_process_sibling_dup("atoll-backup-store");
    load_file(stores);
    backup_listener_follow(stores);
    backup_serve_stores(stores);
    backup_serve_endpoints(stores);
    backup_serve_store_server(stores);
    *ret_self = stores;
    return ATL_OK;
}

static void store_close(void *self)
{
    struct backup_stores *stores = self;
    atl_scheduler_free(&stores->scheduler);
    backup_queries_done(stores);
    backup_schedule_done(stores);
    backup_listener_free(stores->listener);
    atl_arena_done(&stores->arena);
    free(stores->program);
    free(stores);
}

static const char *store_task_program(void *self, const char *type)
{
    const struct backup_stores *stores = self;
    return atl_text_begins(type, BACKUP_TASK_PREFIX) ? stores->program : NULL;
}

const struct backup_module backup_store_module = {.open = store_open,
                                                  .close = store_close,
                                                  .task_changed = backup_report_task,
                                                  .task_program = store_task_program};
