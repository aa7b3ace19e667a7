/* The table of all migrations, and their order. */
#include "core/migrations/migrations.h"

#include "core/tree/guest_identities.h"
#include "pure/formats/stored_format.h"

#define BEGUN_FILE ".state/migrating"

/* Sorted by format. A new format also needs ATL_STORED_FORMAT, and a state in tests/formats. */
static const struct {
    uint32_t format; /* the migration leads to it */
    const char *name;
    config_migration_fn *plan;
} migrations[] = {
    {6, "encodings of files", config_migrate_encodings}, /* the others read only UTF-8 */
    {6, "identities of guests", config_migrate_identities},
    {6, "defaults of realms", config_migrate_realms},
    {6, "switches of the firewall", config_migrate_firewall_switches},
    {6, "routes between zones", config_migrate_zone_routes},
    {6, "exemptions of guests", config_migrate_exemptions},
    {6, "members of fleets", config_migrate_fleets}, /* needs the identities */
    {6, "histories of recovery plans", config_migrate_plan_histories},
};

uint32_t config_format_of(const struct config_tree *tree)
{
    const struct config_file *file = config_tree_get(tree, ATL_STORED_FORMAT_FILE);
    return atl_stored_format_read(file != NULL ? file->bytes : NULL, file != NULL ? file->size : 0);
}

enum atl_code config_format_check(const struct config_tree *tree, uint32_t known, const char *subject,
                                  struct atl_error *err)
{
    const uint32_t format = config_format_of(tree);
    if (format == UINT32_MAX)
        return atl_fail(err, ATL_E_STATE, NULL, "%s has no valid number in " ATL_STORED_FORMAT_FILE, subject);
    if (format > known)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s has the stored format %" PRIu32 ", which is newer than format %" PRIu32
                        "; install the newer release of Atoll on all nodes first",
                        subject, format, known);
    return ATL_OK;
}

void config_format_put(struct config_ops *ops, uint32_t format)
{
    config_ops_put_text(ops, ATL_STORED_FORMAT_FILE, atl_arena_format(ops->arena, "%" PRIu32 "\n", format));
}

bool config_migration_has_begun(const struct config_tree *tree)
{
    return config_tree_get(tree, BEGUN_FILE) != NULL;
}

const char *config_migration_plan(const struct config_tree *tree, uint32_t target, struct config_ops *ops)
{
    const uint32_t format = config_format_of(tree);
    if (format >= target)
        return NULL;
    if (!config_migration_has_begun(tree)) {
        config_ops_put_text(ops, BEGUN_FILE, "");
        return "mark of the migration";
    }
    for (size_t i = 0; i < ATL_COUNT(migrations); i++) {
        if (migrations[i].format == format + 1)
            migrations[i].plan(tree, ops);
        if (ops->count > 0)
            return migrations[i].name;
    }
    config_format_put(ops, format + 1);
    if (format + 1 == target)
        config_ops_delete(ops, BEGUN_FILE);
    return "number of the format";
}

enum atl_code config_migrate_tree(struct config_tree *tree, uint32_t target,
                                  void (*fill_random)(void *bytes, size_t size), struct atl_error *err)
{
    for (size_t step = 0; step < CONFIG_MIGRATION_STEPS_MAX; step++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct config_ops ops = {.arena = &arena};
        if (config_migration_plan(tree, target, &ops) == NULL)
            return ATL_OK;
        const struct config_identity_source source = {tree, fill_random, &arena};
        const struct config_txn planned = config_ops_txn(&ops, 0);
        const struct config_txn txn = config_txn_with_identities(&planned, &source);
        struct config_batch batch = {0};
        const enum atl_code code = config_tree_apply(tree, &txn, &batch, err);
        config_batch_commit(&batch);
        config_batch_done(&batch);
        ATL_TRY(code);
    }
    return atl_fail(err, ATL_E_STATE, NULL, "the migration to format %" PRIu32 " does not end", target);
}
