/*
 * The layout of the tree in etcd. EPOCH has 16 hexadecimal digits.
 *
 *   /atoll/root            the current tree: "EPOCH SHA256", with the digest from its initial load
 *   /atoll/t/EPOCH/f/PATH  a file, encrypted below priv/ (seal.h); its revision is etcd's mod_revision
 *   /atoll/t/EPOCH/i/VMID  a guest id in use; the value is the path of the guest's file
 *   /atoll/t/EPOCH/r/ID    a completed request: "done", and a blank and the note of its author if it has one;
 *                          or "never" if late attempts must fail
 *
 * Only Atoll may write to this etcd. Otherwise readers wait for revisions that they never see.
 */
#ifndef CONFIG_TREE_DRIVERS_ETCD_KEYS_H
#define CONFIG_TREE_DRIVERS_ETCD_KEYS_H

#include "core/tree/plan.h"
#include "etcd/core.h"
#include "tree/drivers/backend.h"
#include "tree/drivers/seal.h"

#define CONFIG_ETCD_ROOT  "/atoll/root"
#define CONFIG_ETCD_NEVER "never"
#define CONFIG_ETCD_DONE  "done"
constexpr int CONFIG_ETCD_PREFIX_MAX = 32;
constexpr int CONFIG_ETCD_KEY_MAX = CONFIG_ETCD_PREFIX_MAX + CONFIG_PATH_MAX + 4;
constexpr int CONFIG_ETCD_DIGEST = 64;

/* "/atoll/t/EPOCH/" */
void config_etcd_prefix(uint64_t epoch, char ret_prefix[CONFIG_ETCD_PREFIX_MAX]);
ProtobufCBinaryData config_etcd_text(const char *text);
ProtobufCBinaryData config_etcd_file_key(struct atl_arena *arena, uint64_t epoch, const char *path);
ProtobufCBinaryData config_etcd_guest_key(struct atl_arena *arena, uint64_t epoch, uint32_t vmid);
ProtobufCBinaryData config_etcd_request_key(struct atl_arena *arena, uint64_t epoch, const uint8_t *id);

struct config_etcd_root {
    uint64_t epoch;
    char digest[CONFIG_ETCD_DIGEST + 1]; /* SHA-256 in lowercase hexadecimal */
};
/* Errors: ATL_E_INVALID. */
enum atl_code config_etcd_root_parse(const ProtobufCBinaryData *value, struct config_etcd_root *ret_root,
                                     struct atl_error *err);

/* The kinds of keys below a tree's prefix. */
enum config_etcd_kind { CONFIG_ETCD_OTHER, CONFIG_ETCD_FILE, CONFIG_ETCD_GUEST, CONFIG_ETCD_REQUEST };
struct config_etcd_key {
    enum config_etcd_kind kind;
    char path[CONFIG_PATH_MAX + 1]; /* CONFIG_ETCD_FILE: a valid path */
    uint8_t id[CONFIG_REQUEST_ID_SIZE];
};
void config_etcd_key_parse(const char *prefix, const ProtobufCBinaryData *key,
                           struct config_etcd_key *ret_key);

/* Builds compares and operations of one transaction in an arena. */
struct config_etcd_txn {
    struct atl_arena *arena;
    Etcd__TxnRequest request;
    size_t compare_capacity;
    size_t success_capacity;
    size_t failure_capacity;
};
void config_etcd_txn_init(struct config_etcd_txn *txn, struct atl_arena *arena);
/* Requires that the key was last changed at this revision; 0: that it does not exist. */
Etcd__Compare *config_etcd_txn_compare(struct config_etcd_txn *txn, ProtobufCBinaryData key,
                                       int64_t revision);
void config_etcd_txn_put(struct config_etcd_txn *txn, ProtobufCBinaryData key, ProtobufCBinaryData value,
                         int64_t lease);
void config_etcd_txn_delete(struct config_etcd_txn *txn, ProtobufCBinaryData key);
/* Reads the key if a compare fails. */
void config_etcd_txn_else_read(struct config_etcd_txn *txn, ProtobufCBinaryData key);

struct config_etcd_request {
    const struct config_plan *plan;
    const struct config_seal *seal;
    const uint8_t *id;
    int64_t barred;        /* revision of the request's key if it holds CONFIG_ETCD_NEVER; 0: no key */
    int64_t root_revision; /* expected revision of CONFIG_ETCD_ROOT */
    int64_t lease;         /* for the request record */
};
/* Builds the complete transaction for a plan. If a compare fails, it reads the request's key. */
void config_etcd_txn_plan(struct config_etcd_txn *txn, const struct config_etcd_request *write);

#endif
