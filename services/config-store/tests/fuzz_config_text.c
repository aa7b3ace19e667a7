/* Any bytes as a path, a guest's file, a file of secrets, a lock, a UPID: no crash, and the rules hold. */
#include <stdlib.h>
#include <string.h>

#include "core/identity/realms.h"
#include "core/identity/secrets.h"
#include "core/tree/lock.h"
#include "core/tree/options.h"
#include "core/tree/tree.h"
#include "core/view/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_tree(const char *text, size_t size, struct atl_arena *arena)
{
    struct config_tree tree;
    struct config_batch batch = {0};
    config_tree_init(&tree, 1);
    const struct config_op ops[] = {
        {.kind = CONFIG_PUT, .path = text, .bytes = (const uint8_t *)text, .size = size},
        {.kind = CONFIG_PUT, .path = ".state/lock/x", .bytes = (const uint8_t *)text, .size = size},
        {.kind = CONFIG_PUT, .path = "datacenter.cfg", .bytes = (const uint8_t *)text, .size = size},
    };
    for (size_t i = 0; i < ATL_COUNT(ops); i++) {
        const struct config_txn txn = {.ops = &ops[i], .op_count = 1};
        enum atl_code code = config_tree_apply(&tree, &txn, &batch, NULL);
        atl_assert(i > 0 || (code == ATL_OK) == (config_path_check(text, NULL) == ATL_OK));
    }
    uint32_t vmid = 0;
    (void)config_lock_acquire(&tree, "x", "me", 1000, 5000, arena);
    if (config_next_id(&tree, 0, &vmid, NULL) == ATL_OK)
        atl_assert(vmid >= CONFIG_VMID_MIN);
    config_batch_commit(&batch);
    config_batch_done(&batch);
    config_tree_done(&tree);
}

static void try_status(char *text)
{
    struct config_status *status = config_status_new();
    const struct config_guest_path guest = {.type = CONFIG_LXC, .vmid = 100, .node = "n"};
    config_status_guest(status, &guest, text);
    char node[] = "n";
    Atoll__Store__V1__TaskStatus task = ATOLL__STORE__V1__TASK_STATUS__INIT;
    task.upid = text;
    Atoll__Store__V1__TaskStatus *tasks[] = {&task};
    Atoll__Store__V1__PushRequest push = ATOLL__STORE__V1__PUSH_REQUEST__INIT;
    push.node = node;
    push.epoch = push.sequence = 1;
    push.has_full = push.full = 1;
    push.n_task = 1;
    push.task = tasks;
    atl_assert(config_status_push(status, "compute-agent", &push, 0));
    config_status_free(&status);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 4096)
        return 0;
    struct atl_arena arena = {0};
    char *text = atl_arena_strndup(&arena, (const char *)data, size);
    struct atl_buf out = {0};
    try_tree(text, strlen(text), &arena);
    try_status(text);
    const struct atl_objects realms = config_realms_read(text, strlen(text), &arena, NULL);
    atl_assert(config_realms_find(&realms, "pam") != NULL);
    config_secret_set(text, "name", ':', "value", &out);
    const char *found = config_secret_get(out.data, "name", ':', &arena);
    atl_assert(found != NULL);
    atl_assert(strcmp(found, "value") == 0);
    atl_buf_done(&out);
    atl_arena_done(&arena);
    return 0;
}
