/* Translates a transaction into compares and puts. */
#include "core/tree/plan.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"

/* The file at a path before and after the transaction. */
struct touched {
    const char *path;
    const struct config_file *before;
    const struct config_file *after;
};

static size_t collect_touched(const struct config_batch *batch, struct touched *touched)
{
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        const struct config_change *change = &batch->changes[i];
        const char *path = change->new != NULL ? change->new->path : change->old->path;
        size_t at = 0;
        while (at < count && strcmp(touched[at].path, path) != 0)
            at++;
        if (at == count)
            touched[count++] = (struct touched){.path = path, .before = change->old};
        touched[at].after = change->new;
    }
    return count;
}

static void add_compare(struct config_plan *plan, struct atl_arena *arena, const char *path, uint64_t number)
{
    for (size_t i = 0; i < plan->compare_count; i++)
        if (strcmp(plan->compares[i].path, path) == 0 && plan->compares[i].number == number)
            return;
    plan->compares[plan->compare_count++] =
        (struct config_plan_compare){.path = atl_arena_strdup(arena, path), .number = number};
}

/*
 * Returns whether the transaction touches an existing file at the path, or with `below`, under it. Such files
 * have their own compares.
 */
static bool frees_path(const struct touched *touched, size_t count, const char *path, bool below)
{
    size_t length = strlen(path);
    for (size_t i = 0; i < count; i++) {
        if (touched[i].before == NULL || strncmp(touched[i].path, path, length) != 0)
            continue;
        if (touched[i].path[length] == (below ? '/' : '\0'))
            return true;
    }
    return false;
}

static void add_parents(struct config_plan *plan, struct atl_arena *arena, size_t *capacity, const char *path)
{
    for (const char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        char *folder = atl_arena_strndup(arena, path, (size_t)(slash - path));
        size_t at = 0;
        while (at < plan->no_file_count && strcmp(plan->no_files[at], folder) != 0)
            at++;
        if (at < plan->no_file_count)
            continue;
        ATL_APPEND(arena, plan->no_files, plan->no_file_count, capacity, folder);
    }
}

static bool has_guest(const struct touched *touched, size_t count, uint32_t vmid, bool before)
{
    for (size_t i = 0; i < count; i++) {
        const struct config_file *file = before ? touched[i].before : touched[i].after;
        struct config_guest_path guest = config_guest_path(touched[i].path);
        if (file != NULL && guest.type != CONFIG_NO_GUEST && guest.vmid == vmid)
            return true;
    }
    return false;
}

static void add_guest(struct config_plan *plan, const struct touched *touched, size_t count, size_t at)
{
    const struct touched *one = &touched[at];
    struct config_guest_path guest = config_guest_path(one->path);
    if (guest.type == CONFIG_NO_GUEST || (one->before != NULL) == (one->after != NULL))
        return;
    struct config_plan_guest entry = {.vmid = guest.vmid};
    if (one->after != NULL) {
        entry.path = plan->changes[plan->change_count - 1].path;
        entry.fresh = !has_guest(touched, count, guest.vmid, true);
    } else if (has_guest(touched, count, guest.vmid, false)) {
        return; /* it has moved */
    }
    plan->guests[plan->guest_count++] = entry;
}

static void add_change(struct config_plan *plan, struct atl_arena *arena, const struct touched *one)
{
    struct config_plan_change change = {.path = atl_arena_strdup(arena, one->path)};
    if (one->after != NULL) {
        change.size = one->after->size;
        change.bytes = atl_arena_copy(arena, one->after->bytes, one->after->size + 1);
        plan->only_state = plan->only_state && atl_text_begins(one->path, ".state/");
    }
    plan->changes[plan->change_count++] = change;
}

static void add_caller_compares(struct config_plan *plan, struct atl_arena *arena,
                                const struct config_txn *txn, const struct config_tree *tree)
{
    for (size_t i = 0; i < txn->compare_count; i++) {
        const struct config_compare *compare = &txn->compares[i];
        const struct config_file *file = config_tree_get(tree, compare->path);
        struct config_guest_path guest = config_guest_path(compare->path);
        /*
         * The creation of a guest compares its id instead. Without a creation, the plan has no key to
         * compare.
         */
        if (compare->kind == CONFIG_ABSENT && guest.type != CONFIG_NO_GUEST)
            continue;
        add_compare(plan, arena, compare->path, file != NULL ? file->number : 0);
    }
}

static void fill_plan(struct config_plan *plan, struct atl_arena *arena, const struct touched *touched,
                      size_t count)
{
    size_t capacity = 0;
    plan->changes = atl_arena_array(arena, struct config_plan_change, count + 1);
    plan->guests = atl_arena_array(arena, struct config_plan_guest, count + 1);
    plan->no_folders = atl_arena_array(arena, const char *, count + 1);
    plan->only_state = true;
    for (size_t i = 0; i < count; i++) {
        const struct touched *one = &touched[i];
        if (one->before == NULL && one->after == NULL)
            continue;
        add_compare(plan, arena, one->path, one->before != NULL ? one->before->number : 0);
        add_change(plan, arena, one);
        add_guest(plan, touched, count, i);
        if (one->before != NULL || one->after == NULL)
            continue;
        add_parents(plan, arena, &capacity, one->path);
        if (!frees_path(touched, count, one->path, true))
            plan->no_folders[plan->no_folder_count++] = plan->changes[plan->change_count - 1].path;
    }
    size_t kept = 0;
    for (size_t i = 0; i < plan->no_file_count; i++)
        if (!frees_path(touched, count, plan->no_files[i], false))
            plan->no_files[kept++] = plan->no_files[i];
    plan->no_file_count = kept;
}

enum atl_code config_plan_build(struct config_tree *tree, const struct config_txn *txn,
                                struct atl_arena *arena, struct config_plan *ret_plan, struct atl_error *err)
{
    struct config_batch batch = {0};
    uint64_t number = tree->number;
    struct config_plan plan = {.epoch = tree->epoch};
    enum atl_code code = config_tree_apply(tree, txn, &batch, err);
    if (code == ATL_OK) {
        struct touched *touched = atl_arena_array(arena, struct touched, batch.count + 1);
        size_t count = collect_touched(&batch, touched);
        plan.compares = atl_arena_array(arena, struct config_plan_compare, count + txn->compare_count + 1);
        fill_plan(&plan, arena, touched, count);
    }
    config_batch_undo(&batch, tree, number);
    config_batch_done(&batch);
    if (code != ATL_OK)
        return code;
    add_caller_compares(&plan, arena, txn, tree);
    *ret_plan = plan;
    return ATL_OK;
}

void config_txn_copy(const struct config_txn *txn, struct atl_arena *arena, struct config_txn *ret_txn)
{
    struct config_compare *compares = atl_arena_array(arena, struct config_compare, txn->compare_count + 1);
    struct config_op *ops = atl_arena_array(arena, struct config_op, txn->op_count + 1);
    for (size_t i = 0; i < txn->compare_count; i++) {
        compares[i] = txn->compares[i];
        compares[i].path = atl_arena_copy_text(arena, txn->compares[i].path);
    }
    for (size_t i = 0; i < txn->op_count; i++) {
        ops[i] = txn->ops[i];
        ops[i].path = atl_arena_copy_text(arena, txn->ops[i].path);
        ops[i].to = atl_arena_copy_text(arena, txn->ops[i].to);
        ops[i].bytes = ops[i].size > 0 ? atl_arena_copy(arena, txn->ops[i].bytes, ops[i].size) : NULL;
    }
    *ret_txn = (struct config_txn){
        .compares = compares, .compare_count = txn->compare_count, .ops = ops, .op_count = txn->op_count};
}
