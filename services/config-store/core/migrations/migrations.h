/*
 * Converts the tree to a newer stored format (pure/formats/stored_format.h). Pure.
 *
 * This folder is the only code that knows earlier forms of the tree. A migration returns the changes that the
 * tree still lacks, so it can be interrupted and repeated. Services keep running between its transactions, so
 * each single change must leave a tree that is valid in both formats.
 */
#ifndef CONFIG_CORE_MIGRATIONS_MIGRATIONS_H
#define CONFIG_CORE_MIGRATIONS_MIGRATIONS_H

#include "core/tree/ops.h"

/* Returns the format of a tree. */
uint32_t config_format_of(const struct config_tree *tree);

/* Errors: ATL_E_STATE the format of the tree is newer than `known`; the text begins with `subject`. */
enum atl_code config_format_check(const struct config_tree *tree, uint32_t known, const char *subject,
                                  struct atl_error *err);

/* Adds the write that marks a tree with a format. */
void config_format_put(struct config_ops *ops, uint32_t format);

/* Returns whether a migration has begun and not ended. Its first step marks the tree, and its last one
 * unmarks it. */
bool config_migration_has_begun(const struct config_tree *tree);

/*
 * Adds the changes of the first migration that the tree still needs on its way to the format `target`. If the
 * migrations of the next format have nothing left to do, it adds the write that raises the number. Returns
 * the name of the step, or NULL if the tree has reached `target`.
 */
const char *config_migration_plan(const struct config_tree *tree, uint32_t target, struct config_ops *ops);

/* More steps than these mean that a migration does not recognise its own result. */
constexpr int CONFIG_MIGRATION_STEPS_MAX = 100000;

/* Migrates a tree that no backend holds. Errors: ATL_E_STATE, and those of config_tree_apply(). */
enum atl_code config_migrate_tree(struct config_tree *tree, uint32_t target,
                                  void (*fill_random)(void *bytes, size_t size), struct atl_error *err);

/* The migrations. Each one may stop after CONFIG_TXN_OPS_MAX changes, because it is called again. */
typedef void config_migration_fn(const struct config_tree *tree, struct config_ops *ops);
config_migration_fn config_migrate_encodings; /* its result is valid in every format, so it need not wait */
config_migration_fn config_migrate_identities;
config_migration_fn config_migrate_realms;
config_migration_fn config_migrate_firewall_switches;
config_migration_fn config_migrate_zone_routes;
config_migration_fn config_migrate_exemptions; /* it needs the identities */
config_migration_fn config_migrate_fleets;
config_migration_fn config_migrate_plan_histories;

#endif
