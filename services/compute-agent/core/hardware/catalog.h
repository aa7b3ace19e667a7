/*
 * Catalogs are the cluster's files of named definitions: the three kinds of mappings, and custom CPU models.
 * An entry is a line with its name, followed by indented `key value` lines. Pure; all results live in the
 * catalog's arena.
 */
#ifndef COMPUTE_CORE_HARDWARE_CATALOG_H
#define COMPUTE_CORE_HARDWARE_CATALOG_H

#include "atoll/qemu/v1/qemu.pb-c.h"
#include "pure/codec/codec.h"

enum compute_catalog_kind { COMPUTE_PCI, COMPUTE_USB, COMPUTE_DIR, COMPUTE_CPU_MODELS, COMPUTE_CATALOGS };

struct compute_catalog_type {
    const char *name;  /* in permission paths: "pci" */
    const char *path;  /* of the file in the tree */
    const char *title; /* in messages: "PCI mapping" */
};
const struct compute_catalog_type *compute_catalog_type(enum compute_catalog_kind kind);

struct compute_catalog_entry {
    const char *id;
    struct atl_param *params; /* `map` may repeat */
    size_t count, capacity;
};

struct compute_catalog {
    enum compute_catalog_kind kind;
    struct atl_arena *arena;
    struct compute_catalog_entry *entries;
    size_t count, capacity;
};

/* Never fails. It keeps unknown keys and drops comments. */
struct compute_catalog compute_catalog_read(enum compute_catalog_kind kind, const char *text,
                                            struct atl_arena *arena);
void compute_catalog_write(const struct compute_catalog *catalog, struct atl_buf *out);

/* Removes the prefix "custom-" from the name of a CPU model. */
const char *compute_catalog_id(enum compute_catalog_kind kind, const char *name);
/* Returns NULL and sets ATL_E_ABSENT if there is no such entry. */
struct compute_catalog_entry *compute_catalog_find(const struct compute_catalog *catalog, const char *name,
                                                   struct atl_error *err);
/* Sets the valid settings of the entry that the message has. Leaves `map` out. */
void compute_catalog_fill(const struct compute_catalog *catalog, const struct compute_catalog_entry *entry,
                          const struct atl_message *table, ProtobufCMessage *message);

/*
 * Applies the parameters of a request: `id` or `cputype`, `delete`, and the settings. It ignores `digest`.
 * Errors: ATL_E_INVALID; ATL_E_EXISTS; ATL_E_ABSENT. The catalog must then be discarded.
 */
enum atl_code compute_catalog_change(struct compute_catalog *catalog, enum atl_verb verb,
                                     const struct atl_param *params, size_t count, struct atl_error *err);

/* One `map` line of a mapping. The kind determines which texts may be NULL. */
struct compute_place {
    const char *node;
    const char *path;
    const char *id;
    const char *subsystem_id;
    int64_t iommu_group; /* -1: not given */
};
/* Lists the valid `map` lines for a node. */
const struct compute_place *compute_catalog_places(const struct compute_catalog *catalog,
                                                   const struct compute_catalog_entry *entry,
                                                   const char *node, size_t *ret_count);

bool compute_cpu_is_custom(const Atoll__Qemu__V1__Cpu *cpu); /* cpu may be NULL */
/* Combines a custom model with the `cpu` setting of a VM, which takes precedence. Errors: ATL_E_ABSENT. */
enum atl_code compute_cpu_resolve(const struct compute_catalog *models, const Atoll__Qemu__V1__Cpu *cpu,
                                  const Atoll__Qemu__V1__Cpu **ret_cpu, struct atl_error *err);

#endif
